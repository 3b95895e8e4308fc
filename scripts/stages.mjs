// Runs the stages of a nightly or release run. They take hours, so a failure does not stop the later ones.
//
// A record lets the next run resume: it leaves out the stages that have passed. A stage counts only for what it has
// tested, so the record names the commit, the version of Node.js and the PACIOLI_ variables. It is neither read nor
// written while the working copy differs from that commit.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/** What a stage would test now, or null if no commit describes that. */
function subject() {
  const git = (...args) => spawnSync("git", args, { encoding: "utf8" });
  const head = git("rev-parse", "HEAD");
  const changes = git("status", "--porcelain", "--untracked-files=normal");
  if (head.status !== 0 || changes.status !== 0 || changes.stdout !== "") return null;
  const settings = Object.entries(process.env)
    .filter(([name]) => name.startsWith("PACIOLI_"))
    .map((setting) => setting.join("="));
  return [head.stdout.trim(), process.version, ...settings.sort()].join(" ");
}

function readPassed(record, tested) {
  if (!existsSync(record)) return {};
  const stored = JSON.parse(readFileSync(record, "utf8"));
  return stored.tested === tested ? stored.passed : {};
}

/** The run may be killed at any moment, so the file is replaced whole. */
function writePassed(record, tested, passed) {
  mkdirSync(dirname(record), { recursive: true });
  writeFileSync(`${record}.draft`, JSON.stringify({ tested, passed }, null, 2));
  renameSync(`${record}.draft`, record);
}

/**
 * Returns whether all chosen stages have passed.
 * @param stages - Functions by name. Each returns whether it passed.
 * @param only - Names of the stages to run, even if they have passed before. Without any, all are chosen.
 * @param record - Path of the record, which git must ignore. Without it every run starts anew.
 */
export function runStages(stages, { only = [], record } = {}) {
  const unknown = only.find((name) => !Object.hasOwn(stages, name));
  if (unknown !== undefined) {
    console.error(`there is no stage '${unknown}'; they are: ${Object.keys(stages).join(" ")}`);
    return false;
  }
  let tested = record === undefined ? null : subject();
  if (record !== undefined && tested === null) {
    console.log("the working copy is not a clean commit, so this run cannot be resumed");
  }
  const passed = tested === null ? {} : readPassed(record, tested);
  const save = () => tested === null || writePassed(record, tested, passed);
  const chosen = only.length > 0 ? only : Object.keys(stages);
  const lines = [];
  let failed = 0;
  let changed = false;
  const report = (seconds, text) => {
    lines.push(`${String(seconds).padStart(6)} s  ${text}`);
    console.log(lines.at(-1));
  };
  for (const name of chosen) {
    if (only.length === 0 && name in passed) {
      report(passed[name], `${name}: passed in an earlier run on this commit`);
      continue;
    }
    delete passed[name];
    save();
    console.log(`stage ${name}`);
    const startedMs = performance.now();
    const ok = stages[name]();
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    if (tested !== null && subject() !== tested) [tested, changed] = [null, true];
    if (ok) passed[name] = seconds;
    else failed += 1;
    save();
    report(seconds, `${name}: ${ok ? "passed" : "FAILED"}`);
    if (changed) break;
  }
  console.log(`\n${lines.join("\n")}`);
  if (changed) console.log("the working copy changed during the last stage, which does not count");
  else console.log(`${chosen.length - failed} of ${Object.keys(stages).length} stages passed`);
  return failed === 0 && !changed;
}
