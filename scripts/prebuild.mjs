// Fills prebuilt/, the package's folder of addons. npm runs this before packing. The project must be built.
// Usage: node scripts/prebuild.mjs [--all | SYSTEM…]
//
// Without arguments, it adds the addon that the local compiler has built. With them, it cross-compiles with Zig, which
// it takes from $PACIOLI_ZIG, or else from conda-forge with micromamba.
//
// Invariant: afterwards, every addon there is built from the present sources. The loader would not notice every old one.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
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
import { prebuiltNames } from "../dist/native/addon-places.js";

process.chdir(join(import.meta.dirname, ".."));

/** The oldest versions of glibc and macOS are those that Node.js 20 supports. */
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
/** Only a cross-compiled addon has this file. */
const digestFileOf = (system) => join("prebuilt", system, "sources.sha256");

function digestOfSources() {
  const sources = readdirSync("native", { recursive: true })
    .map((name) => `native/${name.replaceAll("\\", "/")}`)
    .filter((path) => /\.(cc|h)$/.test(path) && !path.startsWith("native/test/"));
  const hash = createHash("sha256").update(JSON.stringify([zigVersion, zigTargets]));
  for (const path of ["scripts/build-addon.mjs", ...sources.sort()])
    hash.update(path).update(readFileSync(path));
  return hash.digest("hex");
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

function crossCompile(system, digest) {
  console.log(`the addon for ${system}`);
  const zig = findZig();
  const out = addonOf(system);
  const args = ["scripts/build-addon.mjs", "--zig-target", zigTargets[system], "--out", out];
  spawnSync(process.execPath, args, { env: { ...process.env, CXX: zig }, stdio: "inherit" });
  // That script succeeds without an addon too.
  if (!existsSync(out)) fail(`the addon for ${system} does not compile; see above.`);
  rmSync(`${out}.stamp`);
  if (system === "win32-x64") writeFileSync(join(dirname(out), "NOTICES.txt"), mingwNotices(zig));
  writeFileSync(digestFileOf(system), digest);
}

const known = Object.keys(zigTargets);
const wanted = process.argv.slice(2).flatMap((word) => (word === "--all" ? known : word));
const unknown = wanted.find((system) => !known.includes(system));
if (unknown !== undefined)
  fail(`there is no system '${unknown}'; use --all, or some of ${known.join(" ")}.`);

const digest = digestOfSources();
mkdirSync("prebuilt", { recursive: true });
for (const system of readdirSync("prebuilt")) {
  const file = digestFileOf(system);
  if (existsSync(file) && readFileSync(file, "utf8") === digest) continue;
  if (existsSync(file) && !wanted.includes(system))
    console.error(
      `pacioli: removed the outdated addon for ${system}; 'node scripts/prebuild.mjs --all' builds it again.`,
    );
  rmSync(dirname(file), { recursive: true });
}
for (const system of wanted) if (!existsSync(addonOf(system))) crossCompile(system, digest);

// A cross-compiled one stays, because it also runs on older systems than this.
const [built, local] = [join("build", "pacioli.node"), addonOf(prebuiltNames().at(-1))];
if (existsSync(built) && !existsSync(local)) cpSync(built, local);
