/**
 * `pacioli restore` from a backup folder. It first checks every file that it will read. Then it creates the data file,
 * which is the urgent part, and last the list of the transfers that the restore leaves out.
 */

import { existsSync } from "node:fs";
import { BackupError } from "../../backup/backup-error.ts";
import { type Catalog, readCatalog } from "../../backup/catalog.ts";
import { timeText } from "../../backup/names.ts";
import { type OnProgress, type Plan, planRestore, type Until } from "../../backup/plan.ts";
import { rebuild } from "../../backup/rebuild.ts";
import { exportFile } from "../../records/export/export-file.ts";
import { formatOfName } from "../../records/export/formats.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { checkNewFile, replicaIndex } from "../new-data-file.ts";
import { formatCount } from "../output.ts";
import { Progress } from "../progress.ts";
import { memberText } from "../values.ts";
import { visible } from "../visible.ts";
import { momentText, problemLines } from "./backup-status.ts";
import { progressOf, withBackupLedger } from "./open-backup.ts";

export interface RestoreBackupSettings {
  readonly from: string;
  readonly path: string;
  readonly replica: number | undefined;
  readonly until: Until | null;
  /** The file for the transfers after that; null: none. */
  readonly later: string | null;
  readonly dryRun: boolean;
}

export async function restoreBackup(
  settings: RestoreBackupSettings,
  terminal: Terminal,
): Promise<void> {
  const { path, until, dryRun } = settings;
  const progress = new Progress(terminal);
  const onProgress = progressOf(progress);
  const print = (line: string): void => {
    progress.clear();
    terminal.out(`${visible(line)}\n`);
  };
  try {
    const catalog = await readCatalog(settings.from);
    const { replicaCount } = catalog.identity;
    const replica = replicaIndex(settings.replica, replicaCount);
    const plan = await planRestore(catalog, until, onProgress);
    const later = await planLater(catalog, plan, settings.later, onProgress);
    progress.clear();
    if (catalog.problems.length > 0) {
      terminal.error(`${problemLines(catalog.problems)}This restore does not need those files.\n`);
    }
    const lastTransfer = dryRun
      ? 0n
      : (await rebuild({ plan, path, replica, onProgress })).transfers.time;
    print(
      `${dryRun ? "would restore" : "restored"} '${path}': ${memberText(replica, replicaCount)}, ` +
        `with the log up to ${momentText(plan.last)}`,
    );
    if (replicaCount > 1) print(`restore every replica with --until=${plan.last.op}`);
    const reached = catalog.ranges.at(-1)!.last;
    const leftOut = reached.op - plan.last.op;
    if (leftOut > 0) print(`${formatCount(leftOut)} later ops are left out`);
    if (later !== null && dryRun) print(`would write their transfers to '${later.path}'`);
    else if (later !== null) {
      const rows = await writeLater(later, plan, lastTransfer, progress);
      print(`wrote ${formatCount(rows)} later transfers and expiries to '${later.path}'`);
    }
    print(`the backup knows nothing after ${timeText(reached.time)}`);
  } finally {
    progress.clear();
  }
}

interface Later {
  readonly path: string;
  /** To the latest moment of the backup. */
  readonly plan: Plan;
}

async function planLater(
  catalog: Catalog,
  restored: Plan,
  path: string | null,
  onProgress: OnProgress,
): Promise<Later | null> {
  const known = [catalog.runs.at(-1)!.last, catalog.ends.at(-1), catalog.segments.at(-1)];
  if (path === null || known.every((file) => (file?.op ?? 0) <= restored.last.op)) return null;
  if (existsSync(path)) {
    throw new CommandError(
      `'${path}' exists, perhaps from an earlier restore; move it away, or give another name with --later-transfers.`,
    );
  }
  checkNewFile(path);
  try {
    return { path, plan: await planRestore(catalog, null, onProgress) };
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new CommandError(
      `the transfers after op ${restored.last.op} cannot be listed; to restore without that list, ` +
        `add --later-transfers=none. The cause: ${error.message}`,
    );
  }
}

/** The ledger's latest state has all transfers, also those that were created during a gap. */
async function writeLater(
  { path, plan }: Later,
  restored: Plan,
  lastTransfer: bigint,
  progress: Progress,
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
