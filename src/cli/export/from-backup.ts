/**
 * Exports from a backup. It opens the backup's latest state even for an earlier time, because that state holds the whole
 * history. A restore to the time itself would stop at a whole op, could not reach into a gap, and would miss records
 * that were imported later, so its file could differ from the cluster's.
 */
import { readCatalog } from "../../backup/catalog.ts";
import { aroundDamage, planRestore, type Until } from "../../backup/plan.ts";
import type { ExtendedClient } from "../../client/client.ts";
import { formatLevel } from "../../core/format-level.ts";
import type { AnyExport } from "../../tools/copy/export/export-any.ts";
import { progressOf, withBackupLedger } from "../../tools/restore/open-backup.ts";
import { CommandError } from "../command-error.ts";
import type { Progress } from "../progress.ts";

/** @param write - Exports the ledger as of a time. @throws {BackupError | CommandError} */
export async function exportBackup<Result>(
  folder: string,
  backupId: string | undefined,
  options: AnyExport,
  progress: Progress,
  write: (ledger: ExtendedClient, until: bigint) => Promise<Result>,
): Promise<Result> {
  const wanted = options.until;
  const plan = await aroundDamage(await readCatalog(folder, { id: backupId }), (catalog) => {
    const reached = catalog.ranges.at(-1)?.last;
    let target: Until | null = null;
    if (wanted !== undefined) {
      // The plan refuses a time that the backup does not reach, and names the latest one.
      target =
        reached !== undefined && wanted <= reached.time ? { op: reached.op } : { time: wanted };
    }
    return planRestore(catalog, target, progressOf(progress));
  });
  if (options.what === "books" && !formatLevel(plan.level)!.keepsBooks) {
    throw new CommandError(
      `the backup has format level ${plan.level}, and so no books; export its accounts and transfers.`,
    );
  }
  // Expiries after the last op would be the temporary ledger's own.
  const until = wanted !== undefined && wanted < plan.last.time ? wanted : plan.last.time;
  return withBackupLedger(plan, options.path, progress, (ledger) => write(ledger, until));
}
