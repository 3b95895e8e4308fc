// Fills prebuilt/, the package's folder of addons. npm runs this before packing. The project must be built.
// Usage: node scripts/prebuild.mjs [--all | SYSTEM…]
//
// Without arguments, it adds the addon that the local compiler has built. With them, it cross-compiles with Zig, which
// it takes from $PACIOLI_ZIG, or else from conda-forge with micromamba. Zig brings the headers of all systems and of
// old versions of glibc. The addons are small enough to share one package, which then also works when `node_modules` is
// copied to another system. One binary serves every version of Node.js (Node-API 8), and detects AES at load time.
//
// A cross-compiled addon contains its C++ library, and has no symbols: build one locally for a readable stack trace.
// One that is built on Debian 12 needs glibc 2.34 and the libstdc++ of GCC 11.
//
// Invariant: afterwards, every addon there is built from the present sources. The loader would not notice every old one.
import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { loadAddon } from "../dist/native/addon.js";
import { prebuiltNames } from "../dist/native/addon-places.js";

process.chdir(join(import.meta.dirname, ".."));

/** No system that Node.js supports is older than these versions of glibc and macOS. */
const zigTargets = {
  "linux-x64": "x86_64-linux-gnu.2.28",
  "linux-x64-musl": "x86_64-linux-musl",
  "linux-arm64": "aarch64-linux-gnu.2.28",
  "linux-arm64-musl": "aarch64-linux-musl",
  "darwin-x64": "x86_64-macos.11.0",
  "darwin-arm64": "aarch64-macos.11.0",
  "win32-x64": "x86_64-windows-gnu",
};
const zigVersion = "0.15.2";

function fail(sentence) {
  console.error(`pacioli: ${sentence}`);
  process.exit(1);
}

const addonOf = (system) => join("prebuilt", system, "pacioli.node");

/** By the stamp that build-addon.mjs has left beside it. */
function isFrom(digest, addon) {
  const stamp = `${addon}.stamp`;
  return (
    existsSync(addon) && existsSync(stamp) && readFileSync(stamp, "utf8").split(" ")[0] === digest
  );
}

function findZig() {
  const given = process.env["PACIOLI_ZIG"];
  const zig = given || resolve("build", "zig", "bin", "zig");
  const works = () =>
    spawnSync(zig, ["version"], { encoding: "utf8" }).stdout?.trim() === zigVersion;
  if (!given && !works()) {
    const to = ["--yes", "--quiet", `--prefix=${dirname(dirname(zig))}`];
    const from = ["--override-channels", "--channel=conda-forge"];
    spawnSync("micromamba", ["create", ...to, ...from, `zig=${zigVersion}`], { stdio: "inherit" });
  }
  if (!works())
    fail(`Zig ${zigVersion} is missing; install micromamba, or set PACIOLI_ZIG to its program.`);
  return zig;
}

/** The addon for Windows contains parts of MinGW-w64, whose licences must travel with it. */
function mingwNotices(zig) {
  const settings = spawnSync(zig, ["env"], { encoding: "utf8" }).stdout;
  const libc = join(JSON.parse(/lib_dir = (".*")/.exec(settings)[1]), "libc");
  const threads = readFileSync(join(libc, "include", "any-windows-any", "pthread.h"), "utf8");
  return `${readFileSync(join(libc, "mingw", "COPYING"), "utf8")}\nwinpthreads:\n\n${threads.split("#ifndef")[0]}`;
}

function crossCompile(system) {
  console.log(`the addon for ${system}`);
  const zig = findZig();
  const out = addonOf(system);
  const args = ["scripts/build-addon.mjs", "--zig-target", zigTargets[system], "--out", out];
  spawnSync(process.execPath, args, { env: { ...process.env, CXX: zig }, stdio: "inherit" });
  if (system === "win32-x64" && existsSync(out))
    writeFileSync(join(dirname(out), "NOTICES.txt"), mingwNotices(zig));
}

const known = Object.keys(zigTargets);
const wanted = process.argv.slice(2).flatMap((word) => (word === "--all" ? known : word));
const unknown = wanted.find((system) => !known.includes(system));
if (unknown !== undefined)
  fail(`there is no system '${unknown}'; use --all, or some of ${known.join(" ")}.`);

for (const system of wanted) crossCompile(system);

const digest = execFileSync(process.execPath, ["scripts/build-addon.mjs", "--digest"], {
  encoding: "utf8",
});
mkdirSync("prebuilt", { recursive: true });
for (const system of readdirSync("prebuilt")) {
  const addon = addonOf(system);
  if (isFrom(digest, addon)) continue;
  // The copy of a local addon has no stamp, and is made anew below.
  if (existsSync(`${addon}.stamp`))
    console.error(
      `pacioli: removed the outdated addon for ${system}; 'node scripts/prebuild.mjs ${system}' builds it again.`,
    );
  rmSync(dirname(addon), { recursive: true });
}
const missing = wanted.find((system) => !existsSync(addonOf(system)));
if (missing !== undefined) fail(`the addon for ${missing} was not built; see above.`);

// A cross-compiled one stays, because it also runs on older systems than this. Loading the local one shows that $CXX
// has built it for this system.
const [built, local] = [join("build", "pacioli.node"), addonOf(prebuiltNames().at(-1))];
Object.assign(process.env, { PACIOLI_ADDON_PATH: built, PACIOLI_NO_ADDON: "" });
if (!existsSync(local) && isFrom(digest, built) && loadAddon() !== null) cpSync(built, local);
