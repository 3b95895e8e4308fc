// Tests the C++ under AddressSanitizer and UndefinedBehaviorSanitizer: the parts that need no Node
// as a program (native/test/*.cc), the whole addon from Node (native/test/smoke.mjs and the test of the
// kernel for entries). Both are linked from the same objects, which build/sanitized/ keeps by what they
// were compiled from.
// Usage: node scripts/test-native.mjs
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

process.chdir(join(dirname(fileURLToPath(import.meta.url)), ".."));

const compiler = process.env["CXX"] ?? "c++";
const folder = join("build", "sanitized");
const sanitizerOptions = {
  // Node keeps much memory until the process ends, and this test does not check Node's memory.
  ASAN_OPTIONS: "detect_leaks=0:abort_on_error=0:exitcode=1",
  UBSAN_OPTIONS: "print_stacktrace=1:halt_on_error=1",
};

function run(command, args, env = {}) {
  const result = spawnSync(command, args, {
    stdio: ["ignore", "inherit", "inherit"],
    env: { ...process.env, ...env },
  });
  if (result.status === 0) return;
  console.error(`'${command} ${args.join(" ")}' failed (${result.status ?? result.signal})`);
  process.exit(1);
}

/** The compiler's own copy of a runtime library. */
function runtimeLibrary(name) {
  const result = spawnSync(compiler, [`-print-file-name=${name}`], { encoding: "utf8" });
  const path = (result.stdout ?? "").trim();
  return path.includes("/") && existsSync(path) ? path : null;
}

function files(folderName, extension, exclude = /^$/) {
  return readdirSync(folderName)
    .filter((name) => name.endsWith(extension) && !exclude.test(name))
    .sort()
    .map((name) => join(folderName, name));
}

const native = "native";
const posix = join(native, "posix");
const uring = join(native, "uring");
const sortedRuns = join(native, "sorted_runs");
const rows = join(native, "rows");
const ledger = join(native, "ledger");
const tls = join(native, "tls");
const tests = join(native, "test");
// Files that use Node-API are tested from Node.
const needsNode = /^(addon|guest_wake|owned_loop)/;
const sources = [native, posix, sortedRuns, rows, ledger, tls, uring].flatMap((name) =>
  files(name, ".cc", needsNode),
);
const headers = [native, sortedRuns, rows, ledger, tls, uring, tests].flatMap((name) =>
  files(name, ".h"),
);
const sanitizers = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-pthread"];
// Traces need lines, not types.
const flags = ["-std=c++20", "-g1", "-Wall", "-Wextra", "-Werror", "-fno-omit-frame-pointer"];
// The same flags as the addon's build.
flags.push("-fPIC", "-fvisibility=hidden", "-fno-exceptions", "-fno-rtti", ...sanitizers);

const objects = join(folder, "objects");
mkdirSync(objects, { recursive: true });
const common = createHash("sha256").update(JSON.stringify([compiler, compilerVersion(), flags]));
for (const file of headers) common.update(file).update(readFileSync(file));

function compilerVersion() {
  return spawnSync(compiler, ["--version"], { encoding: "utf8" }).stdout;
}

/** Where the object of a source is, or will be. */
function objectOf(source) {
  const digest = common
    .copy()
    .update(`${source} ${optimization(source)}`)
    .update(readFileSync(source))
    .digest("hex");
  return join(objects, `${basename(source, ".cc")}-${digest.slice(0, 16)}.o`);
}

/** Tests are compiled more often than they run. */
const optimization = (source) => (dirname(source) === tests ? "-O0" : "-O1");

function compile(source, object) {
  // Write under a temporary name and rename, because another run may need the same object.
  const partial = `${object}.${process.pid}`;
  const args = [...flags, optimization(source), "-c", "-o", partial, source];
  return new Promise((resolve) => {
    spawn(compiler, args, { stdio: ["ignore", "inherit", "inherit"] }).on("close", (status) => {
      if (status !== 0) {
        console.error(`'${compiler} ${args.join(" ")}' failed (${status})`);
        process.exit(1);
      }
      renameSync(partial, object);
      resolve();
    });
  });
}

const own = sources.map(objectOf);
const all = new Map(
  [...sources, ...files(tests, ".cc")].map((source) => [source, objectOf(source)]),
);
const missing = [...all].filter(([, object]) => !existsSync(object));
async function compileMissing() {
  for (let next = missing.pop(); next !== undefined; next = missing.pop()) await compile(...next);
}
await Promise.all(Array.from({ length: availableParallelism() }, compileMissing));

const program = join(folder, "native-test");
const stamp = `${program}.stamp`;
const digest = [...all.values()].join();
if (!existsSync(program) || !existsSync(stamp) || readFileSync(stamp, "utf8") !== digest) {
  const partial = `${program}.${process.pid}`;
  run(compiler, [...sanitizers, "-o", partial, ...all.values(), "-ldl"]);
  renameSync(partial, program);
  writeFileSync(stamp, digest);
  const current = new Set([...all.values()].map((object) => basename(object)));
  for (const name of readdirSync(objects)) {
    if (name.endsWith(".o") && !current.has(name)) rmSync(join(objects, name), { force: true });
  }
}
run(program, [], { ...sanitizerOptions, ASAN_OPTIONS: "detect_leaks=1" });

const addon = join(folder, "pacioli.node");
run(process.execPath, [
  join("scripts", "build-addon.mjs"),
  "--quiet",
  "--sanitize",
  "--objects",
  own.join(),
  "--out",
  addon,
]);
const preload = ["libasan.so", "libubsan.so"].map(runtimeLibrary);
if (!existsSync(addon) || preload.includes(null)) {
  console.error("the sanitized addon cannot be loaded: its runtime libraries are missing");
  process.exit(1);
}
const sanitized = { ...sanitizerOptions, LD_PRELOAD: preload.join(" ") };
const addonPath = join(process.cwd(), addon);
run(process.execPath, ["--expose-gc", join(tests, "smoke.mjs"), addonPath], sanitized);

const vitest = join("node_modules", "vitest", "vitest.mjs");
const twinTests = [join("test", "books", "kernel.test.ts"), "-t", "damaged requests|at level 5"];
run(process.execPath, [vitest, "run", ...twinTests], {
  ...sanitized,
  PACIOLI_ADDON_PATH: addonPath,
  PACIOLI_TIER: "",
});
