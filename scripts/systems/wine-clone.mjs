// Does under Wine what a developer on Windows without a compiler does first: clones the last commit with
// core.autocrlf=true, runs `npm start`, books a transfer, presses Ctrl-C, and runs `npm test`. The clone and the logs
// stay in build/wine/.
// Usage: node scripts/systems/wine-clone.mjs [TEST_FILE...]
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "./programs.mjs";
import { prepareTar, prepareWine } from "./wine.mjs";

const testFiles = process.argv.slice(2);
const root = join(import.meta.dirname, "..", "..");
// The settings of an npm that runs this script name paths of Linux, and a release run demands all features of Linux.
const env = Object.fromEntries(
  Object.entries(prepareWine().env).filter(([name]) => !/^(npm_|PACIOLI_MAY_LACK$)/i.test(name)),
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

makeClone();
await checkStart();
await expectOutput(start("test", ["npm test --", ...testFiles].join(" ")), /Tests +\d+ passed/);
