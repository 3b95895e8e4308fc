/** Lists the transfers and the records of books that a restore to an earlier moment leaves out. */
import { existsSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { BackupError } from "../../backup/backup-error.ts";
import type { Catalog } from "../../backup/catalog.ts";
import { aroundDamage, type OnProgress, type Plan, planRestore } from "../../backup/plan.ts";
import { listBooks } from "../../books/reads/list-books.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { UserError } from "../../core/user-error.ts";
import { exportBooks } from "../copy/export/export-books.ts";
import { exportFile } from "../copy/export/export-file.ts";
import { formatOfName } from "../copy/export/formats.ts";
import type { ProgressBar } from "../copy/history/meter.ts";
import { withBackupLedger } from "./open-backup.ts";

interface Later {
  readonly path: string;
  /** To the latest moment of the backup. */
  readonly plan: Plan;
}

export const laterBooksPath = (path: string): string => `${path}.books.jsonl`;

export async function planLater(
  catalog: Catalog,
  restored: Plan,
  path: string | null,
  onProgress: OnProgress,
): Promise<Later | null> {
  if (path === null || catalog.opKnown <= restored.last.op) return null;
  const taken = [path, laterBooksPath(path)].find((name) => existsSync(name));
  if (taken !== undefined) {
    throw new UserError(
      `'${taken}' exists, perhaps from an earlier restore; move it away, or give another name with --later-transfers.`,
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
export function writeLater(
  { path, plan }: Later,
  restored: Plan,
  lastTransfer: bigint,
  progress: ProgressBar,
): Promise<{ rows: number; bookRecords: number }> {
  const format = formatOfName(path) ?? "csv";
  return withBackupLedger(plan, path, progress, async (ledger) => {
    // An imported transfer follows all earlier transfers, but its timestamp may be far before that of its op.
    const [next] = await ledger.queryTransfers({ timestamp_min: lastTransfer + 1n, limit: 1 });
    const afterOp = restored.last.time + 1n;
    const since = next !== undefined && next.timestamp < afterOp ? next.timestamp : afterOp;
    const { rows } = await exportFile(ledger, {
      what: "transfers",
      format,
      path,
      since,
      until: plan.last.time,
      plainOnly: true,
      progress,
    });
    if ((await listBooks(senderOf(ledger)!)).latest < afterOp) return { rows, bookRecords: 0 };
    const books = await exportBooks(ledger, {
      path: laterBooksPath(path),
      since: afterOp,
      until: plan.last.time,
    });
    // The newest records were the temporary ledger's own expiries.
    if (books.rows === 0) rmSync(laterBooksPath(path));
    return { rows, bookRecords: books.rows };
  });
}
