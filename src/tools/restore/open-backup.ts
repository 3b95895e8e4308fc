/**
 * Reads the ledger in a backup without a cluster: restores it to a temporary file, as a cluster of one, and opens that as
 * an embedded ledger. The file needs as much disk space as a replica's. It is raised only as far as serving it requires.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { explained } from "../../backup/backup-error.ts";
import type { OnProgress, Plan } from "../../backup/plan.ts";
import { rebuild } from "../../backup/rebuild.ts";
import { type Ledger, openLedger } from "../../embedded/ledger.ts";
import { withTemporary } from "../../formats/output-file.ts";
import type { ProgressBar } from "../copy/history/meter.ts";

/** A step reports every op, which no terminal could draw. Milliseconds. */
const redrawMs = 100;

export function progressOf(progress: ProgressBar): OnProgress {
  let drawnMs = 0;
  return (what, done, all) => {
    if (performance.now() - drawnMs < redrawMs) return;
    drawnMs = performance.now();
    progress.show(what, done, all, 0);
  };
}

/** Calls `use` with the name for a data file in a private folder next to `beside`, which is removed afterwards. */
export function withScratchFile<T>(beside: string, use: (path: string) => Promise<T>): Promise<T> {
  return withTemporary(beside, (folder) => {
    try {
      mkdirSync(folder, { mode: 0o700 });
    } catch (error) {
      throw explained(error, "write", folder);
    }
    return use(join(folder, "scratch.pacioli"));
  });
}

/** The ledger expires holds by today's clock, so `use` must read only up to the plan's time. */
export function withBackupLedger<T>(
  plan: Plan,
  beside: string,
  progress: ProgressBar,
  use: (ledger: Ledger) => Promise<T>,
): Promise<T> {
  return withScratchFile(beside, async (path) => {
    await rebuild({ plan, path, replica: "alone", onProgress: progressOf(progress) });
    const caches = { cacheGridBytes: 128 * 2 ** 20, cacheAccountsBytes: 2 ** 30 };
    const ledger = await openLedger(path, caches, true);
    try {
      return await use(ledger);
    } finally {
      await ledger.close();
    }
  });
}
