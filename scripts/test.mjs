// Runs one tier of the tests (CONTRIBUTING.md): the quick one, or the one that a first --long, --nightly or --release
// names. Other arguments go to vitest. Paths before any option select files of any tier: `npm test -- test/cli`.
// Without such arguments, a nightly or release run goes through its stages, or through those that --stage=NAME names.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { runStages } from "./stages.mjs";

process.chdir(join(dirname(fileURLToPath(import.meta.url)), ".."));

const given = process.argv.slice(2);
const tier = ["--long", "--nightly", "--release"].includes(given[0])
  ? given.shift().slice(2)
  : "quick";

/** Returns whether the program passed. */
function run(what, args, environment = {}, program = process.execPath) {
  const result = spawnSync(program, args, {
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

function script(name, ...args) {
  return () => run(name, [join("scripts", name), ...args]);
}

const simulate = (set) => () => run("the simulator", [".ci/simulate", set], {}, "bash");

const searches = {
  matrix: script("matrix.mjs"),
  systems: script("systems.mjs"),
  model: script("model.mjs"),
  "exhaustive-canaries": script("exhaustive.mjs", "--canaries"),
  "simulator-canaries": simulate("canaries"),
  "fresh-seeds": simulate("fresh"),
};

/** Each takes half an hour or more on one core. As stages of their own, they need no repeat when another file fails. */
const longestFiles = { "books-model": "test/books/model.test.ts", life: "test/life/life.test.ts" };
const withoutLongest = Object.values(longestFiles).map((path) => `--exclude=${path}`);

const shards = Array.from({ length: 6 }, (_, index) => index + 1);
const stages = {
  nightly: { tests: () => vitest("", []), ...searches },
  release: {
    checks: check,
    ...Object.fromEntries(
      shards.map((shard) => [
        `tests-${shard}`,
        () => vitest("", [`--shard=${shard}/${shards.length}`, ...withoutLongest]),
      ]),
    ),
    ...Object.fromEntries(
      Object.entries(longestFiles).map(([name, path]) => [name, () => vitest("", [path])]),
    ),
    ...searches,
    "wine-clone": script("systems/wine-clone.mjs"),
    exhaustive: script("exhaustive.mjs"),
    "fixed-seeds": simulate("fixed"),
    coverage: simulate("coverage"),
    "backup-seeds": simulate("backups"),
    "power-cuts": script("power-cuts.mjs"),
  },
}[tier];

function main() {
  if (stages === undefined) {
    const selectsFiles = given.length > 0 && !given[0].startsWith("-");
    return (tier === "long" || check()) && vitest(selectsFiles ? "" : tier, given);
  }
  if (!given.every((word) => word.startsWith("--stage="))) return vitest("", given);
  // No later tier would run a test that is skipped here.
  process.env.PACIOLI_MAY_LACK ??= "";
  return runStages(stages, {
    only: given.map((word) => word.slice("--stage=".length)),
    record: tier === "release" ? join("build", "release-stages.json") : undefined,
  });
}

process.exitCode = main() ? 0 : 1;
