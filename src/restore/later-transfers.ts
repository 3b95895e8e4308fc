/** Lists the transfers that a restore to an earlier moment leaves out. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { BackupError } from "../backup/backup-error.ts";
import type { Catalog } from "../backup/catalog.ts";
import { aroundDamage, type OnProgress, type Plan, planRestore } from "../backup/plan.ts";
import { UserError } from "../core/user-error.ts";
import type { ProgressBar } from "../history/meter.ts";
import { exportFile } from "../records/export/export-file.ts";
import { formatOfName } from "../records/export/formats.ts";
import { withBackupLedger } from "./open-backup.ts";

interface Later {
  readonly path: string;
  /** To the latest moment of the backup. */
  readonly plan: Plan;
}

export async function planLater(
  catalog: Catalog,
  restored: Plan,
  path: string | null,
  onProgress: OnProgress,
): Promise<Later | null> {
  const known = [catalog.runs.at(-1)!.last, catalog.ends.at(-1), catalog.segments.at(-1)];
  if (path === null || known.every((file) => (file?.op ?? 0) <= restored.last.op)) return null;
  if (existsSync(path)) {
    throw new UserError(
      `'${path}' exists, perhaps from an earlier restore; move it away, or give another name with --later-transfers.`,
    );
  }
  if (!existsSync(dirname(path))) {
    throw new UserError(`the folder '${dirname(path)}' does not exist; create it first.`);
  }
  try {
    const plan = await aroundDamage(catalog, (sound) => planRestore(sound, null, onProgress));
    return { path, plan };
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new UserError(
      `the transfers after op ${restored.last.op} cannot be listed; to restore without that list, ` +
        `add --later-transfers=none. The cause: ${error.message}`,
    );
  }
}

/** The ledger's latest state has all transfers, also those that were created during a gap. */
export async function writeLater(
  { path, plan }: Later,
  restored: Plan,
  lastTransfer: bigint,
  progress: ProgressBar,
): Promise<number> {
  const format = formatOfName(path) ?? "csv";
  const { rows } = await withBackupLedger(plan, path, progress, async (ledger) => {
    // An imported transfer follows all earlier transfers, but its timestamp may be far before that of its op.
    const [next] = await ledger.queryTransfers({ timestamp_min: lastTransfer + 1n, limit: 1 });
    const afterOp = restored.last.time + 1n;
    const since = next !== undefined && next.timestamp < afterOp ? next.timestamp : afterOp;
    return exportFile(ledger, {
      what: "transfers",
      format,
      path,
      since,
      until: plan.last.time,
      progress,
    });
  });
  return rows;
}
