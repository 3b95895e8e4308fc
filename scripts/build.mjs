// Makes the working copy runnable: installs dependencies, compiles TypeScript and builds the addon. The compilers
// redo only what has changed. Needs Node and npm, and the registry only if dependencies are missing.
// Usage: node scripts/build.mjs [--quiet] [--product | --simulator]
//        node scripts/build.mjs --prepare
//   --quiet      names only the steps that have work to do, and starts no compiler whose sources are unchanged
//   --product    leaves out the simulator, which `pacioli simulate` then compiles on first use
//   --simulator  compiles only that
//   --prepare    for npm, which has installed the dependencies and runs this before it takes the package out of a clone,
//                as it does for one that is installed from git: compiles what the package needs, and nothing else
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

/** Ends the build with a sentence that says what to do. */
class BuildError extends Error {}

/** Runs a program in the project's folder; its output is shown when it fails, or when asked for. */
function run(command, args, { show, whatToDo, env = {} }) {
  const result = spawnSync(command, args, {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: show ? ["ignore", "inherit", "inherit"] : ["ignore", "pipe", "inherit"],
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024,
    // npm is a command file on Windows.
    shell: process.platform === "win32" && command === "npm",
  });
  if (result.status === 0) return;
  if (result.stdout) process.stderr.write(result.stdout);
  if (result.error) process.stderr.write(`${result.error.message}\n`);
  throw new BuildError(whatToDo);
}

function checkNode() {
  const wanted = readJson("package.json").engines.node.replace(/[^0-9.]/g, "");
  const [major, minor] = process.versions.node.split(".").map(Number);
  const [wantedMajor, wantedMinor] = wanted.split(".").map(Number);
  if (major < wantedMajor || (major === wantedMajor && minor < wantedMinor)) {
    throw new BuildError(
      `Node.js ${wanted} or newer is needed, and this is ${process.versions.node}; install a newer one.`,
    );
  }
}

function readJson(path) {
  return JSON.parse(readFileSync(join(root, path), "utf8"));
}

/**
 * True when node_modules holds what package-lock.json asks for. npm writes its own copy of the
 * lock file there as the last step of an install, so an interrupted one is seen as well. Optional
 * packages are those of single platforms; one for this platform must be there.
 */
function installed() {
  const copy = join("node_modules", ".package-lock.json");
  if (!existsSync(join(root, copy))) return false;
  const present = readJson(copy).packages;
  for (const [path, wanted] of Object.entries(readJson("package-lock.json").packages)) {
    if (path === "" || present[path]?.version === wanted.version) continue;
    if (!wanted.optional) return false;
    const forHere = wanted.os?.includes(process.platform) && wanted.cpu?.includes(process.arch);
    // Only npm can tell which C library a package is for.
    if (forHere && wanted.libc === undefined) return false;
  }
  return true;
}

/** Compiled files whose source is gone would still be imported. */
function removeStale(outputFolder, sourceFolder) {
  const output = join(root, outputFolder);
  for (const entry of readdirSync(output, { recursive: true })) {
    // These folders hold bundles, which have no source of the same name.
    if (/^(command|console)[\\/]/.test(entry)) continue;
    const match = /^(.*?)(\.d\.ts|\.js|\.js\.map)$/.exec(entry);
    if (match !== null && !existsSync(join(root, sourceFolder, `${match[1]}.ts`))) {
      rmSync(join(output, entry));
    }
  }
}

/** A failed compilation must not replace working output. */
function compile(project, whatToDo) {
  const compiler = join("node_modules", "typescript", "bin", "tsc");
  run(process.execPath, [compiler, "-p", project, "--noEmitOnError"], { show: false, whatToDo });
}

function runScript(name, args, whatFailed) {
  const whatToDo = `${whatFailed}, see above.`;
  run(process.execPath, [join("scripts", name), ...args], { show: true, whatToDo });
}

const say = (text) => process.stderr.write(`${text}\n`);

/**
 * A part's stamp holds digests of its sources and of its output. It exists only while the part is whole, and no
 * build leaves an outdated one behind.
 */
const product = {
  stamp: join(root, "dist", ".stamp"),
  folders: ["src", "console", "scripts"],
  build() {
    say("compiling the TypeScript sources");
    compile("tsconfig.build.json", "the TypeScript sources do not compile, see above.");
    removeStale("dist", "src");
    say("bundling the library, the command and the console");
    runScript("package-entries.mjs", [], "the library could not be bundled");
    runScript("bundle-command.mjs", [], "the compiled command could not be bundled");
    runScript("bundle-console.mjs", [], "the console could not be bundled");
  },
};

const simulator = {
  stamp: join(root, "build", "simulator", ".stamp"),
  folders: ["src", "test", "scripts"],
  build() {
    say("compiling the simulator");
    compile("tsconfig.simulator.json", "the simulator does not compile, see above.");
    removeStale(join("build", "simulator"), ".");
    runScript("bundle-simulator.mjs", [], "the simulator could not be bundled");
  },
};

function digestOf({ folders }) {
  const settings = readdirSync(root).filter((name) => /^(package|tsconfig).*\.json$/.test(name));
  const sources = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name)),
  );
  const hash = createHash("sha256");
  for (const path of [...settings, ...sources].sort()) {
    // Editors leave links that lead nowhere.
    const isFile = statSync(join(root, path), { throwIfNoEntry: false })?.isFile();
    if (isFile && !path.endsWith(".test.ts"))
      hash.update(path).update(readFileSync(join(root, path)));
  }
  return hash.digest("hex");
}

/** The build of an older commit, or the compiler alone, replaces the output and leaves the stamp. */
function outputOf({ stamp }) {
  const record = join(dirname(stamp), ".tsbuildinfo");
  return existsSync(record) ? createHash("sha256").update(readFileSync(record)).digest("hex") : "";
}

function isCurrent(part) {
  return (
    existsSync(part.stamp) && readFileSync(part.stamp, "utf8") === digestOf(part) + outputOf(part)
  );
}

function buildPart(part) {
  // Taken first, so that an edit during the build leaves the part outdated.
  const digest = digestOf(part);
  rmSync(part.stamp, { force: true });
  mkdirSync(dirname(part.stamp), { recursive: true });
  part.build();
  writeFileSync(part.stamp, digest + outputOf(part));
}

const buildAddon = (...args) => runScript("build-addon.mjs", args, "the addon could not be built");

/** Set while this script installs dependencies. Otherwise npm would run `prepare`, and the build would run twice. */
const building = "PACIOLI_BUILDING";

function prepare() {
  if (process.env[building] === "1") return;
  const missing = ["typescript", "rolldown"].filter(
    (name) => !existsSync(join(root, "node_modules", name)),
  );
  if (missing.length > 0) {
    process.stderr.write(
      `pacioli: not compiled, since the development dependencies (${missing.join(", ")}) are not installed; 'npm run build' installs and compiles.\n`,
    );
    return;
  }
  checkNode();
  buildPart(product);
  buildAddon("--quiet");
  runScript("prebuild.mjs", [], "the addon could not be put into the package");
  runScript("deploy-copies.mjs", [], "the deployment files could not be put into the package");
}

function build({ quiet, parts = [product, simulator] }) {
  checkNode();
  if (!installed()) {
    say("installing dependencies");
    run("npm", ["ci", "--include=dev", "--no-audit", "--no-fund", "--loglevel=error"], {
      show: !quiet,
      env: { [building]: "1" },
      whatToDo:
        "dependencies could not be installed, see above; the npm registry must be reachable this once " +
        "('npm config get registry' says which one is used).",
    });
  }
  for (const part of parts) {
    if (!quiet || !isCurrent(part)) buildPart(part);
    if (part === product) buildAddon(...(quiet ? ["--quiet", "--progress"] : []));
  }
  if (!parts.includes(simulator) && !isCurrent(simulator)) rmSync(simulator.stamp, { force: true });
}

/** Runs `work`. On a build error, prints the message and exits. */
function orExit(work) {
  try {
    work();
  } catch (error) {
    if (!(error instanceof BuildError)) throw error;
    process.stderr.write(`pacioli: ${error.message}\n`);
    process.exit(1);
  }
}

export function buildOrExit(options) {
  orExit(() => build(options));
}

if (fileURLToPath(import.meta.url) === realpathSync(process.argv[1])) {
  const given = (option) => process.argv.includes(option);
  const parts = given("--product") ? [product] : given("--simulator") ? [simulator] : undefined;
  if (given("--prepare")) orExit(prepare);
  else buildOrExit({ quiet: given("--quiet"), parts });
}
