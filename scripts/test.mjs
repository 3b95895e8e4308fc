// Runs one tier of the tests (CONTRIBUTING.md): the quick one, or the one that a first --long, --nightly or --release
// names. Other arguments go to vitest. Paths before any option select files of any tier: `npm test -- test/cli`.
// Without such arguments, a nightly or release run goes through its stages, or through those that --stage=NAME names.
// --jobs=N runs that many stages at once, and --list prints the stages as JSON.
import { spawnSync } from "node:child_process";
import { existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { crc32 } from "node:zlib";
import { runStages } from "./stages.mjs";

process.chdir(join(dirname(fileURLToPath(import.meta.url)), ".."));

const given = process.argv.slice(2);
const tier = ["--long", "--nightly", "--release"].includes(given[0])
  ? given.shift().slice(2)
  : "quick";

/** Returns whether the program passed. */
function run(what, args, environment = {}) {
  const result = spawnSync(process.execPath, args, {
    env: { ...process.env, ...environment },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (result.status === 0) return true;
  const how = result.signal === null ? "" : ` (ended by ${result.signal})`;
  process.stderr.write(`pacioli: ${what} failed${how}; see above.\n`);
  return false;
}

function check() {
  console.log("checking types and lint");
  const tsc = join("node_modules", "typescript", "bin", "tsc");
  const biome = join("node_modules", "@biomejs", "biome", "bin", "biome");
  return (
    run("the type check", [tsc, "--noEmit", "-p", "tsconfig.json"]) &&
    run("the console's type check", [tsc, "-p", "console"]) &&
    run("lint ('npm run format' repairs most of it)", [biome, "check", "--error-on-warnings", "."])
  );
}

/**
 * The line that says which tests were skipped, and why. Where every feature is demanded (test/support/systems.ts), a
 * test may be skipped only for a feature that is excused.
 * @returns Whether that holds.
 */
function reportSkipped(resultsPath) {
  const skipped = JSON.parse(readFileSync(resultsPath, "utf8"))
    .testResults.flatMap((file) => file.assertionResults)
    .filter(({ status }) => status !== "passed" && status !== "failed");
  const counts = new Map();
  for (const { meta } of skipped) {
    const why = meta.lack ?? "of a filter, a failure or a missing program";
    counts.set(why, (counts.get(why) ?? 0) + 1);
  }
  const reasons = [...counts].map(
    ([why, count]) => `${count} ${count === 1 ? "test" : "tests"} because ${why}`,
  );
  console.log(
    skipped.length === 0
      ? "Left out: nothing."
      : `Left out: ${reasons.join("; ")}. Other tests leave out their cases that need the same.`,
  );
  if (process.env.PACIOLI_MAY_LACK === undefined) return true;
  const unexcused = skipped.filter(({ meta }) => meta.lack === undefined);
  for (const { fullName } of unexcused) console.error(`pacioli: must not be skipped: ${fullName}`);
  return unexcused.length === 0;
}

/** @param filesOf - A tier, or "" for the files of all tiers. */
function vitest(filesOf, args) {
  const option = "--outputFile.json=";
  const chosen = args.find((word) => word.startsWith(option))?.slice(option.length);
  const resultsPath = chosen ?? join("build", `${tier}-results.json`);
  const reporting = [
    ...(args.some((word) => word.startsWith("--reporter")) ? [] : ["--reporter=default"]),
    "--reporter=json",
    ...(chosen === undefined ? [option + resultsPath] : []),
  ];
  rmSync(resultsPath, { force: true });
  const program = join("node_modules", "vitest", "vitest.mjs");
  const passed = run("a test", [program, "run", ...args, ...reporting], {
    PACIOLI_TIER: filesOf,
    ...(tier === "nightly" && { PACIOLI_NIGHTLY: "1" }),
    ...(tier === "release" && { PACIOLI_WHOLE_SWEEPS: "1" }),
  });
  return existsSync(resultsPath) && reportSkipped(resultsPath) && passed;
}

const script = (name, ...args) => [process.execPath, join("scripts", name), ...args];
const simulate = (set) => ["bash", ".ci/simulate", set];
const tests = (stage, ...args) =>
  script("test.mjs", `--${tier}`, ...args, `--outputFile.json=${join(logs, `${stage}.json`)}`);
const tool = (command, ...testFiles) => ({ command, readsManual: false, testFiles });

const logs = join("build", "stages");

/** Each of these files is as long as a shard. */
const [booksModel, life] = ["test/books/model.test.ts", "test/life/life.test.ts"];
const shardCount = 12;

/** Whether a test reads other test files or the manual. test/support/stages.test.ts finds readers of the manual that this misses. */
function inspectsProject(path) {
  const readsPage = /["`][./]*(docs["/]|[A-Z]+\.md)|\/(page|replacement)\.ts"/;
  return (
    /^test\/(docs\/|support\/|simulator\/reach\/|[^/]+$)/.test(path) ||
    readsPage.test(readFileSync(path, "utf8"))
  );
}

/** A file's name decides its shard, so a new or repaired test leaves the results of the other shards alone. */
function shards() {
  const files = globSync("{src,test}/**/*.test.ts")
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) => path !== booksModel && path !== life)
    .sort();
  const { project, ...numbered } = Object.groupBy(files, (path) =>
    inspectsProject(path) ? "project" : (crc32(path) % shardCount) + 1,
  );
  const stages = Object.entries(numbered).map(([shard, own]) => {
    const sanitized = own.includes("test/native/sanitizers.test.ts")
      ? ["test/books/kernel.test.ts"]
      : [];
    const name = `tests-${shard}`;
    return [name, tool(tests(name, ...own), ...own, ...sanitized)];
  });
  return {
    ...Object.fromEntries(stages),
    "tests-project": { command: tests("tests-project", ...project) },
  };
}

/** The longest stages come first: one that began last would leave the other processors idle. */
const release = () => ({
  coverage: tool(simulate("coverage")),
  "simulator-canaries": tool(simulate("canaries")),
  life: tool(tests("life", life), life),
  exhaustive: tool(script("exhaustive.mjs")),
  "books-model": tool(tests("books-model", booksModel), booksModel),
  ...shards(),
  "fresh-seeds": tool(simulate("fresh")),
  "power-cuts": tool(script("power-cuts.mjs")),
  "backup-seeds": tool(simulate("backups")),
  "wine-clone": { command: script("systems/wine-clone.mjs") },
  model: tool(script("model.mjs"), "test/model/replay.test.ts"),
  "exhaustive-canaries": tool(script("exhaustive.mjs", "--canaries")),
  "fixed-seeds": tool(simulate("fixed")),
  checks: { command: ["npm", "run", "check"] },
  // Its `npm pack` rewrites dist/, which the other stages run.
  matrix: { command: script("matrix.mjs"), testFiles: [], alone: true },
  // It rewrites prebuilt/, shares Wine with wine-clone, and does not reserve its ports.
  systems: { command: script("systems.mjs"), alone: true },
});
const alsoNightly = [
  "simulator-canaries",
  "fresh-seeds",
  "model",
  "exhaustive-canaries",
  "matrix",
  "systems",
];
function nightly() {
  const stages = release();
  return {
    tests: { command: tests("tests") },
    ...Object.fromEntries(alsoNightly.map((name) => [name, stages[name]])),
  };
}

function main() {
  const stages = { nightly, release }[tier]?.();
  if (stages === undefined) {
    const selectsFiles = given.length > 0 && !given[0].startsWith("-");
    return (tier === "long" || check()) && vitest(selectsFiles ? "" : tier, given);
  }
  if (given.includes("--list")) {
    console.log(JSON.stringify(stages));
    return true;
  }
  const valuesOf = (option) =>
    given.filter((word) => word.startsWith(option)).map((word) => word.slice(option.length));
  const [only, jobs] = [valuesOf("--stage="), valuesOf("--jobs=")];
  if (only.length + jobs.length < given.length) return vitest("", given);
  // No later tier would run a test that is skipped here.
  process.env.PACIOLI_MAY_LACK ??= "";
  return runStages(stages, {
    only,
    jobs: Number(jobs.at(-1) ?? 1),
    logs,
    record: tier === "release" ? join("build", "release-stages.json") : undefined,
    build: () => run("the build", [join("scripts", "build.mjs"), "--quiet"]),
  });
}

process.exitCode = (await main()) ? 0 : 1;
