// Runs the stages of a nightly or release run, each as a program. They take hours, so a failure stops no other stage,
// and a record lets the next run leave out those that have passed.
//
// Invariants:
// - A result counts only for its inputs: the committed files that the stage reads, the version of Node.js and the
//   PACIOLI_ variables. A stage reads every file, unless it declares that it does not read the manual, or which test
//   files it reads.
// - While a file that a stage reads differs from the commit, its result is neither read nor written.
// - A result is recorded only if the inputs were the same before the build, before the stage and after it.
// - A stage loses its old result before it starts, so a failed or interrupted repeat leaves none.
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

const exceptManual = [":(exclude)docs/", ":(exclude,glob)*.md"];
const exceptTests = ":(exclude)*.test.ts";
const failureLinesMax = 40;

/** Returns the output, or null if git fails. It takes no lock that could disturb a commit. */
function git(...args) {
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...args], {
    encoding: "utf8",
  });
  return status === 0 ? stdout.trim() : null;
}

/** Returns a digest of what the stage would test now, or null if no commit describes that. */
function inputsOf(stage) {
  const { readsManual = true, testFiles } = stage;
  // An exclusion wins over a path in the same call, so the stage's own test files need a second one.
  const sets = [[".", ...(readsManual ? [] : exceptManual), ...(testFiles ? [exceptTests] : [])]];
  if (testFiles?.length > 0) sets.push(testFiles);
  const files = sets.map((paths) => git("ls-files", "--stage", "--", ...paths));
  const isClean = (paths) =>
    git("status", "--porcelain", "--untracked-files=normal", "--", ...paths) === "";
  if (!files.every(Boolean) || !sets.every(isClean)) return null;
  const settings = Object.entries(process.env).filter(([name]) => name.startsWith("PACIOLI_"));
  const inputs = JSON.stringify([files, process.version, settings.sort()]);
  return createHash("sha256").update(inputs).digest("hex");
}

function readResults(record) {
  return existsSync(record) ? JSON.parse(readFileSync(record, "utf8")) : {};
}

/** Sets or removes one result. The run may be killed at any moment, so the file is replaced whole. */
function writeResult(record, name, result) {
  mkdirSync(dirname(record), { recursive: true });
  const results = { ...readResults(record), [name]: result };
  writeFileSync(`${record}.draft`, JSON.stringify(results, null, 2));
  renameSync(`${record}.draft`, record);
}

/** Returns the results that still count. The record is also the report, so it loses those of other inputs. */
function resume(record, inputs) {
  const passed = new Map();
  for (const [name, result] of Object.entries(readResults(record))) {
    if (inputs[name] === null) continue;
    if (name in inputs && result.inputs === inputs[name]) passed.set(name, result);
    else writeResult(record, name, undefined);
  }
  return passed;
}

/** Resolves with why the program failed, or with null. Without a log, it writes to this process's output. */
async function execute({ command: [program, ...args] }, log) {
  const output = log ? openSync(log, "w") : "inherit";
  const child = spawn(program, args, { stdio: ["ignore", output, output] });
  if (log) closeSync(output);
  const failure = await new Promise((resolve) => {
    child.on("error", ({ message }) => resolve(message));
    child.on("exit", (code, signal) =>
      resolve(code === 0 ? null : (signal ?? `exit code ${code}`)),
    );
  });
  if (failure !== null && log) {
    const end = readFileSync(log, "utf8").trimEnd().split("\n").slice(-failureLinesMax);
    console.log([`${log} ends with:`, ...end].join("\n  | "));
  }
  return failure;
}

async function inParallel(jobs, names, run) {
  const waiting = [...names];
  const work = async () => {
    while (waiting.length > 0) await run(waiting.shift());
  };
  await Promise.all(names.slice(0, jobs).map(work));
}

const secondsSince = (startedMs) => Math.round((performance.now() - startedMs) / 1000);

function lineOf(name, { seconds, failure, commit }) {
  const earlier = commit ? ` in an earlier run, on ${commit.slice(0, 8)}` : "";
  return `${String(seconds).padStart(6)} s  ${name}: ${failure ? `FAILED (${failure})` : `passed${earlier}`}`;
}

function refuse(why) {
  console.error(why);
  return false;
}

/**
 * Resolves with whether all chosen stages have passed.
 * @param stages - `{ command, readsManual, testFiles, alone }` by name, in starting order. With `testFiles`, a stage
 *   reads no other `*.test.ts`. Stages with `alone` would disturb others, so they run last and one at a time.
 * @param only - Names of the stages to run, even if they have passed before. Without any, all are chosen.
 * @param jobs - How many stages run at once. If several do, each writes to a file in the folder `logs`.
 * @param record - Path of the record, which git must ignore. Without it every run starts anew.
 * @param build - Brings the compiled code up to date, and returns whether it could.
 */
export async function runStages(stages, { only = [], jobs = 1, logs, record, build }) {
  const names = Object.keys(stages);
  const unknown = only.find((name) => !names.includes(name));
  if (unknown !== undefined)
    return refuse(`there is no stage '${unknown}'; they are: ${names.join(" ")}`);
  if (!Number.isInteger(jobs) || jobs < 1)
    return refuse("--jobs must be a whole number, 1 or more");

  const runStartedMs = performance.now();
  const commit = git("rev-parse", "HEAD");
  const inputs = Object.fromEntries(
    names.map((name) => [name, record ? inputsOf(stages[name]) : null]),
  );
  const results = record ? resume(record, inputs) : new Map();
  const chosen = names.filter((name) =>
    only.length > 0 ? only.includes(name) : !results.has(name),
  );
  const unrecorded = chosen.filter((name) => inputs[name] === null);
  if (record && unrecorded.length > 0)
    console.log(
      `these stages read uncommitted files, and will not be recorded: ${unrecorded.join(" ")}`,
    );
  if (!build()) return false;
  mkdirSync(logs, { recursive: true });

  function changeOf(name) {
    const hasChanged = inputs[name] !== null && inputsOf(stages[name]) !== inputs[name];
    return hasChanged ? "its files changed during the run" : null;
  }

  async function run(name) {
    const isRecorded = inputs[name] !== null;
    const startedMs = performance.now();
    let failure = changeOf(name);
    if (failure === null) {
      if (isRecorded) writeResult(record, name, undefined);
      const log = jobs > 1 ? join(logs, `${name}.log`) : null;
      console.log(`stage ${name}${log ? ` > ${log}` : ""}`);
      failure = (await execute(stages[name], log)) ?? changeOf(name);
    }
    const seconds = secondsSince(startedMs);
    const node = process.version;
    if (isRecorded && failure === null)
      writeResult(record, name, { commit, node, seconds, inputs: inputs[name] });
    results.set(name, { seconds, failure });
    console.log(lineOf(name, { seconds, failure }));
  }
  const together = chosen.filter((name) => !stages[name].alone);
  await inParallel(jobs, together, run);
  for (const name of chosen) if (stages[name].alone) await run(name);

  // A file may also have changed after its readers had passed.
  for (const [name, result] of results) result.failure ??= changeOf(name);
  console.log();
  for (const name of names) if (results.has(name)) console.log(lineOf(name, results.get(name)));
  const passed = [...results.values()].filter(({ failure }) => !failure);
  const total = passed.reduce((sum, { seconds }) => sum + seconds, 0);
  console.log(
    `${passed.length} of ${names.length} stages passed, in ${total} s together; this run took ${secondsSince(runStartedMs)} s`,
  );
  return passed.length === results.size;
}
