/**
 * Runs lives in child processes, so that a crash or a hang fails one seed and not the whole run.
 *
 * Invariant: a process gets no further seed after a failure, which may have left servers running in reused memory.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Given, type Lived, runLife } from "./run-life.ts";

/** The first lives of a process are slow, and its memory grows with the later ones. */
const livesMax = 50;
/** Only for a life that hangs. */
const lifeMsMax = 600_000;

export interface Report extends Lived {
  readonly cpuS: number;
}

/** In the child process. */
export function serveLives(given: Given): void {
  let usedS = 0;
  process.on("disconnect", () => process.exit());
  process.on("message", async (seed: number) => {
    const lived = await runLife(seed, given);
    const { user, system } = process.cpuUsage();
    const cpuS = (user + system) / 1e6 - usedS;
    usedS += cpuS;
    process.send!({ ...lived, cpuS } satisfies Report);
  });
}

/** Starts this program again with the same arguments, when it needs a process. */
export class Worker {
  private running: { child: ChildProcess; ended: Promise<string>; lives: number } | null = null;

  async live(seed: number): Promise<Report> {
    this.running ??= start();
    const { child, ended } = this.running;
    const timer = setTimeout(() => child.kill("SIGKILL"), lifeMsMax);
    child.send(seed);
    const report = await Promise.race([
      once(child, "message").then(
        ([sent]) => sent as Report,
        () => ended,
      ),
      ended,
    ]);
    clearTimeout(timer);
    this.running.lives += 1;
    const isSound = typeof report !== "string" && report.failure === null;
    if (!isSound || this.running.lives === livesMax) await this.stop();
    if (typeof report !== "string") return report;
    const failure = `seed ${seed} failed: its process has crashed or hung (${report})`;
    return { reached: new Set(), trace: [], failure, cpuS: 0 };
  }

  async stop(): Promise<void> {
    this.running?.child.kill("SIGKILL");
    await this.running?.ended;
    this.running = null;
  }
}

function start() {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-lives-"));
  const env = { ...process.env, TMPDIR: folder };
  const child = fork(process.argv[1]!, process.argv.slice(2), { env, serialization: "advanced" });
  const ended = new Promise<string>((resolve) =>
    child.on("exit", (status, signal) => {
      rmSync(folder, { recursive: true, force: true });
      resolve(signal ?? `exit ${status}`);
    }),
  );
  return { child, ended, lives: 0 };
}
