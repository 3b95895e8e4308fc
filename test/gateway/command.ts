/** `pacioli gateway` or `pacioli development` in a process of its own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { until } from "../support/processes/cluster.ts";
import { killAtCleanUp, mainScript } from "../support/processes/server.ts";

/** Resolves once it has printed its URL. */
export async function serveHttp(args: readonly string[], main = mainScript, cwd = process.cwd()) {
  const env = { ...process.env, INIT_CWD: cwd };
  const child = spawn(process.execPath, [main, ...args], {
    cwd,
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  killAtCleanUp(child);
  const closed = once(child, "close");
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].on("data", (chunk) => {
      output[name] += chunk;
    });
  }
  async function untilSaid(name: keyof typeof output, pattern: RegExp): Promise<string> {
    await until(
      () => pattern.test(output[name]),
      () => `no ${pattern}\n${output.stderr}`,
      child,
    );
    return pattern.exec(output[name])![0];
  }
  return {
    url: await untilSaid("stdout", /https?:\/\/\S+/),
    child,
    output,
    untilSaid,
    /** Resolves with the exit code. */
    async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
      child.kill(signal);
      return (await closed)[0];
    },
  };
}
