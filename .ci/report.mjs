// Reports on vitest's JSON results, for .ci/run. Exits with 0 only if every file of results exists and has no failure.
// Usage: node .ci/report.mjs slowest FILE…   the slowest test files
//        node .ci/report.mjs verdict FILE…   what was skipped or failed, and last the line "N passed, M failed"
import { existsSync, readFileSync } from "node:fs";
import { relative } from "node:path";

const slowestShown = 30;

const [what, ...paths] = process.argv.slice(2);
const runs = paths.filter(existsSync).map((path) => JSON.parse(readFileSync(path, "utf8")));
const files = runs.flatMap(({ testResults }) => testResults);

function slowest() {
  if (files.length > 0) console.log("ci: the slowest files, of which up to four run at once:");
  const timed = files.map(({ name, startTime, endTime }) => ({ name, ms: endTime - startTime }));
  for (const { name, ms } of timed.sort((a, b) => b.ms - a.ms).slice(0, slowestShown)) {
    console.log(`ci: ${(ms / 1000).toFixed(0).padStart(4)} s  ${relative(".", name)}`);
  }
}

function verdict() {
  const missing = paths.filter((path) => !existsSync(path));
  for (const path of missing) console.log(`ci: the tests ended without writing ${path}`);
  for (const test of files.flatMap((file) => file.assertionResults)) {
    if (["passed", "failed"].includes(test.status)) continue;
    console.log(`ci: skipped, because ${test.meta.lack ?? "of no known lack"}: ${test.fullName}`);
  }
  for (const file of files.filter(({ status }) => status === "failed")) {
    console.log(`ci: failed: ${file.name} ${file.message}`);
    for (const test of file.assertionResults.filter(({ status }) => status === "failed")) {
      console.log(`  ${test.fullName}: ${test.failureMessages.join("\n").slice(0, 2000)}`);
    }
  }
  const sum = (field) => runs.reduce((total, run) => total + run[field], 0);
  console.log(`${sum("numPassedTests")} passed, ${sum("numFailedTests")} failed`);
  // A file that cannot be loaded fails without a failed test in it.
  if (missing.length > 0 || runs.some(({ success }) => !success)) process.exitCode = 1;
}

({ slowest, verdict })[what]();
