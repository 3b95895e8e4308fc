// Does under Wine what a developer on Windows does first: clones the last commit with core.autocrlf=true, runs
// `npm start`, books a transfer, presses Ctrl-C, and runs `npm test`. The clone and the logs stay in build/wine/.
// Usage: node scripts/systems/wine-clone.mjs [--addon] [TEST_FILE...]
//   --addon  puts the cross-compiled addon into the clone, which otherwise has none
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { prepareTar, prepareWine, run } from "./wine.mjs";

const { values: options, positionals: testFiles } = parseArgs({
  options: { addon: { type: "boolean" } },
  allowPositionals: true,
});
const root = join(import.meta.dirname, "..", "..");
// The settings of an npm that runs this script name paths of Linux.
const env = Object.fromEntries(
  Object.entries(prepareWine().env).filter(([name]) => !/^npm_/i.test(name)),
);
env.WINEPATH += `;${prepareTar()}`;
// On drive Z:, programs would find /proc and /dev. The space is there because many users' folders have one.
const clone = join(env.WINEPREFIX, "drive_c", "my projects", "pacioli");
/** For the build and the stop: only for one that hangs. */
const waitMsMax = 900_000;

/** Starts a line of cmd.exe in the clone, in a process group of its own. */
function start(name, line) {
  const log = join(root, "build", "wine", `${name}.log`);
  console.log(`${line} > ${log}`);
  const fd = openSync(log, "w");
  const child = spawn("wine", ["cmd", "/c", line], {
    cwd: clone,
    env: { ...env, NO_COLOR: "1", npm_config_update_notifier: "false" },
    stdio: ["ignore", fd, fd],
    detached: true,
  });
  closeSync(fd);
  return { child, output: () => readFileSync(log, "utf8") };
}

async function expectOutput({ child, output }, pattern) {
  const [code] = await once(child, "exit");
  process.stdout.write(output());
  if (code !== 0) throw new Error(`the command exited with ${code}; see above.`);
  if (!pattern.test(output())) throw new Error(`the output above lacks ${pattern}.`);
}

async function until(isDone) {
  for (let waitedMs = 0; waitedMs < waitMsMax && !isDone(); waitedMs += 500) await sleep(500);
}

function makeClone() {
  rmSync(clone, { recursive: true, force: true });
  run("git", ["clone", "--quiet", "--config=core.autocrlf=true", root, clone]);
  run("npm", [
    "ci",
    `--prefix=${clone}`,
    "--os=win32",
    "--cpu=x64",
    "--ignore-scripts",
    "--no-audit",
  ]);
  if (!options.addon) return;
  const compiler = { ...process.env, CXX: "x86_64-w64-mingw32-g++-posix" };
  run(process.execPath, [join(clone, "scripts", "build-addon.mjs")], compiler);
  if (!existsSync(join(clone, "build", "pacioli.node")))
    throw new Error("the addon was not built.");
}

async function checkStart() {
  const { child, output } = start("start", "npm start -- --port=0");
  const hint = () => /node examples\S+ \d+/.exec(output())?.[0];
  await until(() => hint() !== undefined || child.exitCode !== null);
  if (hint() === undefined) throw new Error(`the server did not start:\n${output()}`);
  await expectOutput(start("example", hint()), /^account 2: debits 0, credits 10$/m);
  process.kill(-child.pid, "SIGINT"); // Wine turns it into Ctrl-C.
  const hasStopped = () => !existsSync(join(clone, "data", "development.pacioli.lock"));
  await until(hasStopped);
  process.stdout.write(output());
  if (!hasStopped()) throw new Error("the server did not stop cleanly; see above.");
}

// Ends every program of this Wine prefix.
process.on("exit", () => spawnSync("wineserver", ["--kill"], { env }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

makeClone();
await checkStart();
await expectOutput(start("test", ["npm test --", ...testFiles].join(" ")), /Tests +\d+ passed/);
