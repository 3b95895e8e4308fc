// Runs the stages of a nightly or release run, each as a program. They take hours, so a failure stops no other stage,
// and a record lets the next run leave out those that have passed.
//
// Invariants:
// - A result counts only for its inputs: the files of its commit that the stage reads (stage-inputs.mjs), the version
//   of Node.js and the PACIOLI_ variables.
// - While a file that a stage reads differs from the commit, its result is neither read nor written.
// - A result is recorded only if the inputs were the same before the build, before the stage and after it.
// - A stage loses its old result before it starts, so a failed or interrupted repeat leaves none.
import { spawn } from "node:child_process";
import { hash } from "node:crypto";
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
import { git, isAsIn, readersOf } from "./stage-inputs.mjs";

const failureLinesMax = 40;

/** The report may be published, so it holds only a digest of the variables. */
function settingsNow() {
  const settings = Object.entries(process.env).filter(([name]) => name.startsWith("PACIOLI_"));
  return hash("sha256", JSON.stringify(settings.sort()));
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
function resume(record, reads, recorded) {
  const passed = new Map();
  for (const [name, result] of Object.entries(readResults(record))) {
    if (name in reads && !recorded.has(name)) continue;
    const isSameSetUp = result.node === process.version && result.settings === settingsNow();
    if (name in reads && isSameSetUp && isAsIn(result.commit, reads[name]))
      passed.set(name, result);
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
 * @param stages - `{ command, readsManual, testFiles, alone }` by name, in starting order. Stages with `alone`
 *   would disturb others, so they run last and one at a time.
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
  const reads = readersOf(stages);
  const recorded = new Set(names.filter((name) => record && isAsIn(commit, reads[name])));
  const results = record ? resume(record, reads, recorded) : new Map();
  const chosen = names.filter((name) =>
    only.length > 0 ? only.includes(name) : !results.has(name),
  );
  const unrecorded = chosen.filter((name) => !recorded.has(name));
  if (record && unrecorded.length > 0)
    console.log(
      `these stages read uncommitted files, and will not be recorded: ${unrecorded.join(" ")}`,
    );
  if (!build()) return false;
  mkdirSync(logs, { recursive: true });

  function changeOf(name) {
    const hasChanged = recorded.has(name) && !isAsIn(commit, reads[name]);
    return hasChanged ? "its files changed during the run" : null;
  }

  async function run(name) {
    const isRecorded = recorded.has(name);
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
      writeResult(record, name, { commit, node, seconds, settings: settingsNow() });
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
