// Runs and installs the programs that stand in for other systems.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Runs a program to its end, and shows only its errors. */
export function run(program, args, env = process.env) {
  const { status, error } = spawnSync(program, args, {
    env,
    stdio: ["ignore", "ignore", "inherit"],
  });
  if (error !== undefined) {
    throw new Error(`'${program}' does not run; install it, as CONTRIBUTING.md says.`);
  }
  if (status !== 0) throw new Error(`'${program} ${args.join(" ")}' failed; see above.`);
}

/** Does nothing if the folder has its packages already. */
export function fromCondaForge(folder, ...words) {
  const done = join(folder, "installed");
  if (existsSync(done)) return;
  const from = ["--override-channels", "--channel=conda-forge"];
  run("micromamba", ["create", "--yes", "--quiet", `--prefix=${folder}`, ...from, ...words]);
  writeFileSync(done, "");
}

const running = new Set();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

/**
 * Starts a system's Node.js in the folder of `log`. Relative paths mean the same on every system. The output goes to a
 * file, because Node.js under Wine cannot use a pipe of Linux.
 */
export function startOn({ command: [program, ...first], env }, args, log) {
  const fd = openSync(log, "w");
  const child = spawn(program, [...first, ...args], {
    cwd: dirname(log),
    // Parsing extra certificates would be most of a start.
    env: { ...env, NODE_EXTRA_CA_CERTS: "" },
    stdio: ["ignore", fd, fd],
  });
  closeSync(fd);
  running.add(child);
  const ended = once(child, "exit").then(([code]) => {
    running.delete(child);
    return code;
  });
  return {
    child,
    ended,
    isRunning: () => running.has(child),
    output: () => readFileSync(log, "utf8"),
  };
}
