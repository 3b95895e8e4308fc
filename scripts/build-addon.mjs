// Builds build/pacioli.node with the C++ compiler of the system, when its inputs changed. No
// node-gyp: the headers come from npm packages, so neither Python nor a download is needed, and
// nothing compiles on every install. A system without a compiler gets one warning and the
// portable backend. The addon is for the system that the compiler targets, so $CXX may name a cross-compiler.
// Usage: node scripts/build-addon.mjs [--quiet] [--progress] [--sanitize] [--objects LIST] [--out FILE] [--zig-target TRIPLE]
//        node scripts/build-addon.mjs --digest, which only prints a digest of the sources
//   --progress    show the progress despite --quiet, which then hides only what the compiler says
//   --objects     the sources that need no Node, compiled already, separated by commas
//   --zig-target  compile for this system with the clang of Zig, whose program $CXX names (scripts/prebuild.mjs)
import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
process.chdir(root);

const quiet = process.argv.includes("--quiet");
const showsProgress = !quiet || process.argv.includes("--progress");
const sanitize = process.argv.includes("--sanitize");
const option = (name) => process.argv.find((_, at) => process.argv[at - 1] === name);
const out = option("--out") ?? join("build", "pacioli.node");
const givenObjects = option("--objects")?.split(",") ?? [];
const zigTarget = option("--zig-target");
// The oldest processor of its kind. `evex512` only allows the functions that ask for AVX-512 to have it.
const zigProcessor = zigTarget?.startsWith("x86_64") ? "x86_64+evex512" : "baseline";
/** The first arguments of every call of the compiler. */
const driver = zigTarget ? ["c++", "-target", zigTarget, `-mcpu=${zigProcessor}`] : [];

/** Ends the script successfully, because the product works without the addon. */
function giveUp(why) {
  console.error(
    `pacioli: the native addon was not built (${why}); the portable backend and checksum will be used.`,
  );
  process.exit(0);
}

function version(compiler) {
  const result = spawnSync(compiler, [...driver.slice(0, 1), "--version"], { encoding: "utf8" });
  return result.status === 0 ? result.stdout.split("\n")[0] : null;
}

/** The first compiler that works: $CXX, then the usual names. */
function findCompiler() {
  const wanted = process.env["CXX"];
  for (const name of wanted ? [wanted] : ["c++", "g++", "clang++"]) {
    const found = version(name);
    if (found !== null) return { name, version: found };
  }
  giveUp(wanted ? `$CXX is '${wanted}', which does not run` : "no C++ compiler is on the PATH");
}

function listSources(folder) {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".cc"))
    .sort()
    .map((name) => join(folder, name));
}

function headerFolder(packageName, inside) {
  try {
    const require = createRequire(import.meta.url);
    const folder = dirname(require.resolve(`${packageName}/package.json`));
    return relative(root, join(folder, inside));
  } catch {
    giveUp(`the npm package ${packageName} is not installed`);
  }
}

/** What the compiler prints for a question such as `-dumpmachine`. */
function ask(question) {
  return (spawnSync(compiler.name, [question], { encoding: "utf8" }).stdout ?? "").trim();
}

/** Covers the sources of all systems, this script, and the versions of the headers. */
function digestOfSources() {
  const ours = readdirSync("native", { recursive: true })
    .map((name) => `native/${name.replaceAll("\\", "/")}`)
    .filter((path) => /\.(cc|h)$/.test(path) && !path.startsWith("native/test/"));
  const hash = createHash("sha256");
  for (const path of ["scripts/build-addon.mjs", ...ours.sort()])
    hash.update(path).update(readFileSync(path));
  for (const name of ["node-addon-api", "node-api-headers"])
    hash.update(JSON.parse(readFileSync(headerFolder(name, "package.json"), "utf8")).version);
  return hash.digest("hex");
}

const sourcesDigest = digestOfSources();
if (process.argv.includes("--digest")) {
  writeFileSync(1, sourcesDigest);
  process.exit(0);
}

const compiler = findCompiler();
const target = zigTarget ?? ask("-dumpmachine");
if (/msvc|cygwin|msys/.test(target)) giveUp("on Windows it needs the g++ of MinGW-w64; set CXX");
const linux = target.includes("linux");
const windows = /mingw|windows/.test(target);
const macOs = /darwin|macos/.test(target);
const folders = [
  "native",
  join("native", windows ? "windows" : "posix"),
  ...["sorted_runs", "rows", "ledger", "tls"].map((name) => join("native", name)),
];
if (linux) folders.push(join("native", "uring"));
const sources = folders.flatMap((folder) => listSources(folder));
// Files that use Node-API are compiled as one unit, because its headers take longer to compile than their code.
const speaksToNode = /^(addon|guest_wake|owned_loop)/;
const together = sources.filter((file) => speaksToNode.test(basename(file)));
const alone = givenObjects.length === 0 ? sources.filter((file) => !together.includes(file)) : [];

/** The path of a file that ships with the compiler, or null. */
function fileOfCompiler(name) {
  const path = ask(`-print-file-name=${name}`);
  return path.includes("/") && existsSync(path) ? path : null;
}

// A static libstdc++ would tie the addon to this machine's glibc, so it uses the shared one, as Node.js does.
// test/package/libraries.test.ts checks the symbol versions. libgcc stays static, because kernels call its popcount.
const ownRuntime =
  linux && !sanitize && !zigTarget && fileOfCompiler("libgcc.a") !== null ? ["-static-libgcc"] : [];

const sanitizers = sanitize
  ? ["-fsanitize=address,undefined", "-fno-sanitize-recover=undefined"]
  : [];
const flags = [
  ...driver,
  "-std=c++20",
  sanitize ? "-O0" : "-O2",
  // Stack traces need lines; types and variables slow the compiler down. In the package, size matters more.
  zigTarget ? "-g0" : "-g1",
  "-fPIC",
  "-pthread",
  "-fvisibility=hidden",
  "-fno-exceptions",
  "-fno-rtti",
  "-Wall",
  "-Wextra",
  "-DNAPI_VERSION=8",
  "-DNAPI_DISABLE_CPP_EXCEPTIONS",
  // A worker thread may end while work for it is in progress. The addon then cannot throw to it.
  "-DNODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS",
  "-DNODE_GYP_MODULE_NAME=pacioli",
  "-isystem",
  headerFolder("node-addon-api", "."),
  "-isystem",
  headerFolder("node-api-headers", "include"),
  ...sanitizers,
];
// GCC does not align the stack for AVX on Windows (its bug 54412), so aligned moves would crash.
if (windows && !zigTarget) flags.push("-Wa,-muse-unaligned-vector-move");
const linkFlags = [...driver, "-pthread", ...sanitizers, ...systemLinkFlags()];
// Zig compiles its libc++ while it links, and links it statically.
if (zigTarget) linkFlags.push("-O2", "-s");

function systemLinkFlags() {
  // Its own name would otherwise be that of a temporary file.
  if (macOs) return ["-shared", "-undefined", "dynamic_lookup", "-Wl,-install_name,pacioli.node"];
  // Users have none of MinGW's libraries, and Windows cannot read its debug information.
  if (windows) return zigTarget ? ["-shared"] : ["-shared", "-static", "-s"];
  // `nodelete` keeps the addon mapped after the last worker thread that uses it has ended: libuv still closes its
  // handles then.
  return ["-shared", "-Wl,-z,relro", "-Wl,-z,now", "-Wl,-z,nodelete", ...ownRuntime];
}

const settings = JSON.stringify([compiler, flags, linkFlags, target]);
const digest = `${sourcesDigest} ${createHash("sha256").update(settings).digest("hex")}`;
const stamp = `${out}.stamp`;
if (existsSync(out) && existsSync(stamp) && readFileSync(stamp, "utf8") === digest) process.exit(0);

if (showsProgress) console.error(`compiling the addon with ${compiler.version}`);
try {
  mkdirSync(dirname(out), { recursive: true });
  accessSync(dirname(out), constants.W_OK);
} catch (error) {
  giveUp(`this user may not write to '${join(root, dirname(out))}': ${error.code}`);
}

let failed = false;

function run(program, args) {
  return new Promise((resolve) => {
    execFile(program, args, (error, _, stderr) => {
      if (!quiet) process.stderr.write(stderr);
      if (error !== null) failed = true;
      resolve();
    });
  });
}

// Build under a temporary name and rename, so that no process loads a partial file.
const scratch = mkdtempSync(`${out}.`);
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
const partial = join(scratch, "pacioli.node");
const empty = join(scratch, "addon.cc");
writeFileSync(empty, "");
const included = together.flatMap((file) => ["-include", file]);
// The largest unit starts first.
const units = [[...included, empty], ...alone.map((file) => [file])];
const objects = units.map((_, index) => join(scratch, `${index}.o`));
const waiting = units.map((unit, index) => [...flags, "-c", "-o", objects[index], ...unit]);

let compiled = 0;

async function compileWaiting() {
  while (waiting.length > 0 && !failed) {
    await run(compiler.name, waiting.shift());
    compiled += 1;
    const isDue = compiled % 10 === 0 || compiled === units.length;
    if (showsProgress && isDue && !failed) console.error(`  ${compiled} of ${units.length} parts`);
  }
}

/** A library for Windows must name the program that has each function. */
async function importLibrary() {
  const [list, library] = [join(scratch, "node.def"), join(scratch, "node.a")];
  const nodeApi = readFileSync(headerFolder("node-api-headers", "def/node_api.def"), "utf8");
  writeFileSync(list, `${nodeApi}\nuv_get_osfhandle\nuv_translate_sys_error\n`);
  const files = ["-d", list, "-l", library];
  if (zigTarget) await run(compiler.name, ["dlltool", "-m", "i386:x86-64", ...files]);
  else await run(ask("-print-prog-name=dlltool"), [...files, "-t", list]);
  return library;
}

// Each compiler takes hundreds of megabytes, and more than four only wait for the largest unit.
await Promise.all(Array.from({ length: Math.min(availableParallelism(), 4) }, compileWaiting));
if (!failed && windows) objects.push(await importLibrary());
if (!failed) await run(compiler.name, [...linkFlags, "-o", partial, ...givenObjects, ...objects]);
if (failed) {
  rmSync(out, { force: true }); // The existing addon was built from other sources.
  giveUp(
    `'${compiler.name}' failed${quiet ? "; run node scripts/build-addon.mjs to see why" : ""}`,
  );
}
renameSync(partial, out);
writeFileSync(stamp, digest);
