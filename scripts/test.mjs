// Runs one tier of the tests (CONTRIBUTING.md): the quick one, or the one that a first --long or --release names.
// Other arguments go to vitest. Paths before any option select files whatever their tier: `npm test -- test/cli`.
import { spawnSync } from "node:child_process";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const modules = join(root, "node_modules");

function run(what, args, environment = {}, program = process.execPath) {
  const result = spawnSync(program, args, {
    cwd: root,
    env: { ...process.env, ...environment },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (result.status === 0) return;
  const how = result.signal === null ? "" : ` (ended by ${result.signal})`;
  process.stderr.write(`pacioli: ${what} failed${how}; see above.\n`);
  // A release run takes hours, so it reports every part that fails.
  if (tier === "release") process.exitCode = 1;
  else process.exit(result.status || 1);
}

const vitest = [join(modules, "vitest", "vitest.mjs"), "run"];
const given = process.argv.slice(2);
const tier = ["--long", "--release"].includes(given[0]) ? given.shift().slice(2) : "quick";
const selectsFiles = given.length > 0 && !given[0].startsWith("-");

if (tier !== "long") {
  run("the type check", [
    join(modules, "typescript", "bin", "tsc"),
    "--noEmit",
    "-p",
    "tsconfig.json",
  ]);
  run("the console's type check", [join(modules, "typescript", "bin", "tsc"), "-p", "console"]);
  run("lint ('npm run format' repairs most of it)", [
    join(modules, "@biomejs", "biome", "bin", "biome"),
    "check",
    "--error-on-warnings",
    ".",
  ]);
}
const environment = { PACIOLI_TIER: selectsFiles || tier === "release" ? "" : tier };
if (tier === "release") environment.PACIOLI_WHOLE_SWEEPS = "1";
run("a test", [...vitest, ...given], environment);
if (tier === "release" && !selectsFiles) {
  run("the package matrix", ["scripts/matrix.mjs"]);
  run("an exhaustive search", ["scripts/exhaustive.mjs"]);
  run("the search for a canary", ["scripts/exhaustive.mjs", "--canaries"]);
  run("the simulator", [".ci/simulate", "--release"], {}, "bash");
  run("the formal model", ["scripts/model.mjs"]);
  run("the power cuts", ["scripts/power-cuts.mjs"]);
}
