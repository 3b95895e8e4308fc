/** `npm run life`: runs a range of seeds in this process, and says what they have failed or never reached. */
import { parseArgs } from "node:util";
import { goals, runLife } from "./run-life.ts";
import { steps } from "./steps/index.ts";

const names = steps.map(({ name }) => name);
const usage = `Usage: npm run life -- [--seed=FIRST] [--seeds=COUNT] [--steps=NAME,...] [--log]

Runs the lives of COUNT seeds (default 1) from FIRST on (default 1).

  --steps  Takes these steps instead of random ones: ${names.join(", ")}.
  --log    Also prints the steps of the lives that pass.`;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    steps: { type: "string" },
    log: { type: "boolean" },
    help: { type: "boolean" },
  },
});
const [first, count] = [Number(values.seed), Number(values.seeds)];
const given = values.steps?.split(",");
const isRange = Number.isSafeInteger(first) && Number.isSafeInteger(count) && count > 0;
if (values.help || !isRange || given?.some((name) => !names.includes(name))) {
  console.log(usage);
  process.exit(values.help ? 0 : 1);
}

const taken = (reached: ReadonlySet<string>) =>
  names.filter((name) => reached.has(`step: ${name}`));
const missed = new Set(goals);
const failed: number[] = [];
for (let seed = first; seed < first + count; seed += 1) {
  const { reached, trace, failure } = await runLife(seed, given);
  for (const goal of reached) missed.delete(goal);
  if (failure !== null) failed.push(seed);
  if (failure === null && values.log)
    console.log([...trace, `reached: ${[...reached].join("; ")}`].join("\n"));
  console.log(failure ?? `seed ${seed} passed: ${taken(reached).join(", ")}`);
}
const { user, system } = process.cpuUsage();
const cost = `${((user + system) / 1e6 / count).toFixed(2)} s of CPU each`;
if (count > 1 && given === undefined && missed.size > 0)
  console.log(`never reached: ${[...missed].join("; ")}`);
console.log(`${count - failed.length} of ${count} seeds passed, ${cost}`);
if (failed.length > 0) console.log(`failed: ${failed.join(" ")}`);
process.exitCode = failed.length > 0 ? 1 : 0;
