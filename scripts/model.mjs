// Checks the formal model of replication with Spin, and replays its runs on real replicas (docs/testing/README.md).
// Usage: node scripts/model.mjs [OPTIONS] [NAME…]      --help lists them
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { delimiter, join } from "node:path";
import { parseArgs } from "node:util";
import { breaches, fileChecks, proofs, walks } from "../test/model/checks.mjs";
import { build, works } from "./debian-packages.mjs";

const root = join(build, "..");
const stored = join(root, "test", "model", "runs");
const work = join(build, "model");
const runs = join(work, "runs");
const env = { ...process.env, PATH: `${join(build, "spin")}${delimiter}${process.env.PATH}` };

const walkSeeds = 12;
/** A walk ends after so many of Spin's statements, which is about 50 steps. */
const walkStatements = 8000;

const checks = [
  ...breaches.map((check) => ({ name: check.bug.replace(" ", "+"), ...check, make: breach })),
  ...walks.map((check) => ({ ...check, make: walk })),
  ...proofs.map((check) => ({ ...check, make: prove })),
  ...fileChecks.map((check) => ({
    name: check.bug,
    ...check,
    make: check.finds === undefined ? prove : findsHarm,
  })),
].map((check) => ({ model: "replication.pml", ...check }));

const usage = `Usage: npm run model -- [--sample] [--write] [NAME...]

Runs all checks, or those named: ${checks.map(({ name }) => name).join(", ")}.

  --sample  Only the few searches that CI makes. Its tests replay the stored runs.
  --write   Stores the runs that the model gives now, instead of comparing them with the stored ones.`;

const { values: options, positionals: names } = parseCommandLine();

function parseCommandLine() {
  const flag = { type: "boolean" };
  try {
    const parsed = parseArgs({
      options: { sample: flag, write: flag, help: flag },
      allowPositionals: true,
    });
    const unknown = parsed.positionals.find((name) => !checks.some((check) => check.name === name));
    if (unknown !== undefined) throw new Error(`There is no check '${unknown}'`);
    if (!parsed.values.help) return parsed;
    console.log(usage);
  } catch (error) {
    fail(`${error.message.split(". ")[0]}; see --help.`);
  }
  process.exit();
}

function fail(text) {
  console.error(`model: ${text}`);
  process.exitCode = 1;
}

/** Runs a command in the work folder. Returns its output and CPU seconds, which only a shell can tell. */
function run(command) {
  const script = `TIMEFORMAT='%U %S'; time { ${command}; } 2>&1`;
  const { status, stdout, stderr } = spawnSync("bash", ["-c", script], {
    cwd: work,
    env,
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`'${command}' failed:\n${stdout}`);
  const [user, system] = stderr.replaceAll(",", ".").split(" ").map(Number);
  return { output: stdout, seconds: user + system };
}

function flagsOf({ bounds, bug = "", finds }) {
  const bugs = bug
    .split(" ")
    .filter(Boolean)
    .map((name, index) => `BUG${index === 0 ? "" : 2}=${name}`);
  const seek = finds === undefined ? [] : [`SEEK=${finds}`];
  return [...bounds.split(" "), ...bugs, ...seek].map((each) => `-D${each}`).join(" ");
}

const isVerdict = (line) => /^(lost|stale|stuck|voted|refused)$/.test(line);

/** The steps in what Spin printed, and the verdict. Spin ends a step that its limit cut short with dashes. */
function stepsIn(output) {
  return output
    .split("\n")
    .filter((line) => isVerdict(line) || (line.includes(" | ") && !line.endsWith("--")));
}

/** Searches all states, and stores each whole: no hash stands in for one. Returns the first bad run, or null. */
function search(check) {
  const { model } = check;
  const flags = flagsOf(check);
  const { output, seconds } = run(
    `rm -f *.trail && spin ${flags} -a ${model} && ` +
      `cc -w -O${check.large ? 1 : 0} -DSAFETY -DNOREDUCE -DNOFAIR -DMEMLIM=4000 -o pan pan.c && ` +
      `./pan -n -E -m20000 -w${check.large ? 23 : 20}`,
  );
  const states = Number(/(\S+) states, stored/.exec(output)[1]).toLocaleString("en-US");
  console.log(
    `${check.name.padEnd(34)} ${check.bounds.padEnd(56)} ${states.padStart(10)} states ${seconds.toFixed(1).padStart(6)} s`,
  );
  if (existsSync(join(work, `${model}.trail`)))
    return stepsIn(run(`spin ${flags} -DTRACE=1 -t -T -B ${model}`).output);
  if (/too small|not completed/.test(output) || !output.includes("errors: 0"))
    fail(`the search ${check.name} is incomplete:\n${output}`);
  return null;
}

/** The stored runs that no check has given so far. */
const unclaimed = new Set(readdirSync(stored));

/** Keeps a run for the replay. One that `isStored` must equal its file in the repository. */
function keep(name, flags, steps, isStored) {
  const text = `# ${flags}\n${steps.join("\n")}\n`;
  writeFileSync(join(runs, `${name}.txt`), text);
  if (!isStored) return;
  unclaimed.delete(`${name}.txt`);
  const path = join(stored, `${name}.txt`);
  if (options.write) writeFileSync(path, text);
  else if (!existsSync(path) || readFileSync(path, "utf8") !== text) {
    fail(
      `the model no longer gives the stored run ${name}; if that is intended, run 'npm run model -- --write'`,
    );
  }
}

function prove(check) {
  const steps = search(check);
  if (steps !== null) fail(`${check.name} has a counterexample:\n${steps.join("\n")}`);
}

/** Returns the run that ends as the check demands, or null after a failure. */
function findsHarm(check) {
  const steps = search(check);
  if (steps?.at(-1) === check.finds) return steps;
  fail(`${check.name} must end as '${check.finds}', but Spin finds ${steps?.at(-1) ?? "nothing"}`);
  return null;
}

function breach(check) {
  const steps = findsHarm(check);
  if (steps !== null) keep(check.name, flagsOf(check), steps, true);
}

function walk(check) {
  const flags = flagsOf(check);
  for (let seed = 1; seed <= walkSeeds; seed += 1) {
    const { output } = run(
      `spin ${flags} -DTRACE=1 -DWALK -n${seed} -u${walkStatements} -T -B ${check.model}`,
    );
    const steps = stepsIn(output).filter((step) => !step.startsWith("heal"));
    if (isVerdict(steps.at(-1))) fail(`${check.name} has a counterexample:\n${steps.join("\n")}`);
    else keep(`${check.name}-${seed}`, `${flags} -n${seed}`, steps, seed === check.stored);
  }
}

if (!works(join(build, "spin"), "spin", "-V")) {
  fail("Spin is missing; run 'node scripts/download.mjs spin'");
  process.exit();
}
rmSync(work, { recursive: true, force: true });
mkdirSync(runs, { recursive: true });
for (const model of new Set(checks.map((check) => check.model)))
  cpSync(join(root, "test", "model", model), join(work, model));

for (const check of checks) {
  if ((check.sample || !options.sample) && (names.length === 0 || names.includes(check.name)))
    check.make(check);
}

if (!options.sample && names.length === 0) {
  for (const file of unclaimed) {
    if (options.write) rmSync(join(stored, file));
    else fail(`no check gives the stored run ${file}`);
  }
}
if (!options.sample && readdirSync(runs).length > 0) {
  const vitest = [
    join(root, "node_modules", "vitest", "vitest.mjs"),
    "run",
    "test/model/replay.test.ts",
  ];
  const replay = spawnSync(process.execPath, vitest, {
    cwd: root,
    env: { ...env, PACIOLI_MODEL_RUNS: runs },
    stdio: "inherit",
  });
  if (replay.status !== 0) fail("the real replicas do not follow the model; see above");
}
