// Runs one tier of the tests (CONTRIBUTING.md): the quick one, or the one that a first --long, --nightly or --release
// names. Other arguments go to vitest. Paths before any option select files of any tier: `npm test -- test/cli`.
// Without such arguments, a nightly or release run goes through its stages, or through those that --stage=NAME names.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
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
  const tsc = join("node_modules", "typescript", "bin", "tsc");
  const biome = join("node_modules", "@biomejs", "biome", "bin", "biome");
  return (
    run("the type check", [tsc, "--noEmit", "-p", "tsconfig.json"]) &&
    run("the console's type check", [tsc, "-p", "console"]) &&
    run("lint ('npm run format' repairs most of it)", [biome, "check", "--error-on-warnings", "."])
  );
}

/** @param filesOf - A tier, or "" for the files of all tiers. */
function vitest(filesOf, args) {
  return run("a test", [join("node_modules", "vitest", "vitest.mjs"), "run", ...args], {
    PACIOLI_TIER: filesOf,
    ...(tier === "nightly" && { PACIOLI_NIGHTLY: "1" }),
    ...(tier === "release" && { PACIOLI_WHOLE_SWEEPS: "1" }),
  });
}

/** No later tier would run a test that is skipped here, so it fails the stage. */
function everyTest(...args) {
  const path = join("build", `${tier}-results.json`);
  const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${path}`];
  if (!vitest("", [...args, ...reporters])) return false;
  const skipped = JSON.parse(readFileSync(path, "utf8"))
    .testResults.flatMap((file) => file.assertionResults)
    .filter(({ status }) => status !== "passed");
  for (const { fullName } of skipped) process.stderr.write(`pacioli: skipped: ${fullName}\n`);
  return skipped.length === 0;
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

const shards = Array.from({ length: 6 }, (_, index) => index + 1);
const stages = {
  nightly: { tests: () => everyTest(), ...searches },
  release: {
    checks: check,
    ...Object.fromEntries(
      shards.map((shard) => [
        `tests-${shard}`,
        () => everyTest(`--shard=${shard}/${shards.length}`),
      ]),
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
  return runStages(stages, {
    only: given.map((word) => word.slice("--stage=".length)),
    record: tier === "release" ? join("build", "release-stages.json") : undefined,
  });
}

process.exitCode = main() ? 0 : 1;
