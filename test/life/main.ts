/** `npm run life`: runs a range of seeds, and says what they have failed or never reached. */
import { parseArgs } from "node:util";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { goals } from "./run-life.ts";
import { steps } from "./steps/index.ts";
import { serveLives, Worker } from "./workers.ts";

const names = steps.map(({ name }) => name);
const usage = `Usage: npm run life -- [--seed=FIRST] [--seeds=COUNT] [--steps=NAME,...] [--level=LEVEL]
                       [--jobs=COUNT] [--bail] [--log]

Runs the lives of COUNT seeds (default 1) from FIRST on (default 1).

  --steps  Takes these steps instead of random ones: ${names.join(", ")}.
  --level  Begins at this format level, ${levelServed.number} or ${levelLatest.number}, instead of a random one.
  --jobs   Runs so many lives side by side (default 1). A life mostly waits, so three fit on one core.
  --bail   Starts no further seed after a failure.
  --log    Also prints the steps of the lives that pass.`;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    steps: { type: "string" },
    level: { type: "string" },
    jobs: { type: "string", default: "1" },
    bail: { type: "boolean" },
    log: { type: "boolean" },
    help: { type: "boolean" },
  },
});
const [first, count, jobs] = [Number(values.seed), Number(values.seeds), Number(values.jobs)];
const given = values.steps?.split(",");
const level = values.level === undefined ? undefined : Number(values.level);
const isLevel = [undefined, levelServed.number, levelLatest.number].includes(level);
const isRange = [first, count, jobs].every(Number.isSafeInteger) && count > 0 && jobs > 0;
if (values.help || !isRange || !isLevel || given?.some((name) => !names.includes(name))) {
  console.log(usage);
  process.exit(values.help ? 0 : 1);
}

async function runSeeds(): Promise<void> {
  const missed = new Set(goals);
  const failed: number[] = [];
  let [next, cpuS] = [first, 0];
  const runJob = async (): Promise<void> => {
    const worker = new Worker();
    while (next < first + count && !(values.bail && failed.length > 0)) {
      const seed = next;
      next += 1;
      const { reached, trace, failure, ...used } = await worker.live(seed);
      cpuS += used.cpuS;
      for (const goal of reached) missed.delete(goal);
      if (failure !== null) failed.push(seed);
      if (failure === null && values.log)
        console.log([...trace, `reached: ${[...reached].join("; ")}`].join("\n"));
      const taken = names.filter((name) => reached.has(`step: ${name}`));
      console.log(failure ?? `seed ${seed} passed: ${taken.join(", ")}`);
    }
    await worker.stop();
  };
  await Promise.all(Array.from({ length: jobs }, runJob));
  const ran = next - first;
  if (ran > 1 && given === undefined && missed.size > 0)
    console.log(`never reached: ${[...missed].join("; ")}`);
  const cost = `${(cpuS / ran).toFixed(2)} s of CPU each`;
  console.log(`${ran - failed.length} of ${ran} seeds passed, ${cost}`);
  if (failed.length > 0) console.log(`failed: ${failed.sort((a, b) => a - b).join(" ")}`);
  process.exitCode = failed.length > 0 ? 1 : 0;
}

if (process.send === undefined) await runSeeds();
else serveLives({ steps: given, level });
