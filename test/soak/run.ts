/**
 * What all soaks share: a folder, the progress lines, and the way that they end.
 *
 * Invariants:
 * - No process outlives the run. Files do so only after a failure.
 * - The exit code is 0 only if nothing failed and enough was checked.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { Anomaly } from "./checker.ts";
import { Watch } from "./watch.ts";

export const endSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export interface Soak {
  perform(): Promise<void>;
  /** Looks for the cause of a failure, while the processes still run. */
  explain?(failure: Error): Promise<Error>;
  /** What was not checked often enough. */
  readonly shortfalls: readonly string[];
  readonly summary: { toString(): string };
}

export class Run {
  readonly folder = mkdtempSync(join(tmpdir(), "pacioli-soak-"));
  readonly watch = new Watch();
  private readonly beganMs = performance.now();
  private ending = false;

  get elapsedMs(): number {
    return performance.now() - this.beganMs;
  }

  say(text: string): void {
    console.log(`${(this.elapsedMs / 60_000).toFixed(1).padStart(5)} min  ${text}`);
  }

  /** Ends the process. */
  async perform(soak: Soak): Promise<void> {
    for (const signal of endSignals) {
      process.on(signal, () =>
        this.end(soak, 128 + constants.signals[signal], `stopped by ${signal}.`),
      );
    }
    process.on("uncaughtException", (error) => this.watch.fail(new Error(error.stack)));
    // This shortens every start.
    process.env["NODE_COMPILE_CACHE"] ??= temporaryFolder();
    try {
      await soak.perform();
      this.watch.assertSound();
    } catch (error) {
      if (this.ending) return;
      this.watch.fail(error as Error);
      const cause = (await soak.explain?.(error as Error)) ?? (error as Error);
      const kind = cause instanceof Anomaly ? "anomaly" : "failed";
      const evidence = `The logs and data files are in ${this.folder}.`;
      return this.end(soak, 1, `${kind}: ${cause.message}\n${evidence}`, true);
    }
    const { shortfalls } = soak;
    if (shortfalls.length === 0) return this.end(soak, 0, "passed: nothing lost, no anomaly.");
    return this.end(
      soak,
      1,
      `too little was checked (${shortfalls.join("; ")}); give it more --minutes.`,
    );
  }

  private async end(soak: Soak, code: number, verdict: string, keepFiles = false): Promise<void> {
    if (this.ending) return;
    this.ending = true;
    this.watch.fail(new Error("the soak has ended"));
    await cleanUp();
    if (!keepFiles) rmSync(this.folder, { recursive: true, force: true });
    console.log(`\n${soak.summary}\n`);
    (code === 0 ? process.stdout : process.stderr).write(`soak: ${verdict}\n`, () =>
      process.exit(code),
    );
  }
}
