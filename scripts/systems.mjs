// Tries the packed package, with its cross-compiled addons, on every system that Linux on x64 can stand in for. Each
// runs smoke.mjs, and then they pass data files around (systems/relay.mjs). The project must be built, and
// CONTRIBUTING.md lists the programs that this needs. The logs stay in build/systems/.
// Usage: node scripts/systems.mjs [SYSTEM…]
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { unpackInto } from "../test/releases/modules.ts";
import { build } from "./debian-packages.mjs";
import { prepareArm64 } from "./systems/arm64.mjs";
import { prepareMusl } from "./systems/musl.mjs";
import { run, startOn } from "./systems/programs.mjs";
import { relay } from "./systems/relay.mjs";
import { prepareWine } from "./systems/wine.mjs";

process.chdir(join(build, ".."));
const folder = join(build, "systems");

/** Each returns the command of its Node.js, the environment for it, and the I/O backend that it must choose. */
const preparations = {
  "linux-x64": () => ({ command: [process.execPath], env: process.env, backend: "io_uring" }),
  "linux-x64-musl": prepareMusl,
  "linux-arm64": prepareArm64,
  "win32-x64"() {
    const { node, env } = prepareWine();
    return { command: ["wine", node], env, backend: "portable" };
  },
};

function installPackage(systems) {
  run(process.execPath, ["scripts/prebuild.mjs", ...systems]);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  // Some versions of npm run `prepare` despite --ignore-scripts.
  const built = { ...process.env, PACIOLI_BUILDING: "1" };
  run("npm", ["pack", "--ignore-scripts", "--silent", `--pack-destination=${folder}`], built);
  const tarball = join(folder, readdirSync(folder)[0]);
  console.log(
    `${(statSync(tarball).size / 1e6).toFixed(1)} MB, with addons for ${readdirSync("prebuilt").join(" ")}`,
  );
  writeFileSync(join(folder, "package.json"), '{ "private": true }');
  run("npm", ["install", "--ignore-scripts", "--no-audit", `--prefix=${folder}`, tarball]);
  // The last release, in a folder named "package".
  unpackInto(folder, "test/releases/965224d0.tgz");
  copyFileSync("scripts/smoke.mjs", join(folder, "smoke.mjs"));
}

async function smoke(name, system) {
  console.log(`\n${name}`);
  const { ended, output } = startOn(
    system,
    ["smoke.mjs", "node_modules/pacioli", "package"],
    join(folder, `${name}.log`),
  );
  if ((await ended) !== 0) process.exitCode = 1;
  process.stdout.write(output());
}

/** All other tests use the local compiler's addon. These compare kernels with their twins, and use the ring and TLS. */
function testShippedAddon() {
  console.log("\nthe tests of the addon, with the prebuilt one");
  const files = [
    "src/native/",
    "test/io/uring.test",
    "test/io/tls/",
    "test/ledger/kernels",
    "test/books/kernel",
  ];
  const env = { ...process.env, PACIOLI_ADDON_PATH: resolve("prebuilt/linux-x64/pacioli.node") };
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--reporter=dot", ...files];
  if (spawnSync(process.execPath, vitest, { env, stdio: "inherit" }).status !== 0)
    process.exitCode = 1;
}

async function main(chosen) {
  const known = Object.keys(preparations);
  const unknown = chosen.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`there is no system '${unknown}'; they are: ${known.join(" ")}.`);
  const systems = new Map(
    (chosen.length > 0 ? chosen : known).map((name) => [name, preparations[name]()]),
  );
  console.log("compiling and packing, which takes minutes for each addon the first time");
  installPackage(chosen.length > 0 ? chosen : ["--all"]);

  for (const [name, system] of systems) {
    await smoke(name, system);
    // The tests of CI cover the fallbacks of Linux.
    if (name === "win32-x64")
      await smoke(`${name} without the addon`, {
        ...system,
        env: { ...system.env, PACIOLI_NO_ADDON: "1" },
      });
  }
  if (systems.has("linux-x64")) testShippedAddon();
  if (systems.size > 1) {
    console.log("\none cluster of all");
    await relay(folder, [...systems.values()]);
  }
  if (process.exitCode) throw new Error("a test failed; see above.");
}

await main(process.argv.slice(2)).catch((error) => {
  console.error(`pacioli: ${error.message}`);
  process.exit(1);
});
