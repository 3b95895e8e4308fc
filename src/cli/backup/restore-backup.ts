/**
 * `pacioli restore` from a backup folder. It first checks every file that it will read. Then it creates the data files,
 * which is the urgent part, and last the list of the transfers that the restore leaves out.
 */

import type { Catalog } from "../../backup/catalog.ts";
import { backupIdText } from "../../backup/identity.ts";
import { whenText } from "../../backup/names.ts";
import { aroundDamage, planRestore } from "../../backup/plan.ts";
import { formatCount } from "../../formats/terminal/output.ts";
import { laterBooksPath, planLater, writeLater } from "../../tools/restore/later-transfers.ts";
import { giveToFolderOwner, restoreFromPlan, type Targets } from "../../tools/restore/new-files.ts";
import { momentText, problemLines } from "./backup-status.ts";
import type { RestoreRun } from "./restore-run.ts";
import { restoreWithout } from "./restore-without.ts";

export async function restoreBackup(
  listed: Catalog,
  targets: Targets,
  run: RestoreRun,
): Promise<void> {
  const { settings, terminal, progress, onProgress, print } = run;
  const { until, without, dryRun } = settings;
  const { backupId } = listed.identity;
  if (listed.otherIds.length > 0) {
    print(
      `reading backup ${backupIdText(backupId)}; 'pacioli backup status' lists the others in this folder`,
    );
  }
  const plan = await aroundDamage(listed, (sound) => planRestore(sound, until, onProgress));
  const { catalog } = plan;
  const later = await planLater(catalog, plan, settings.later, onProgress);
  progress.clear();
  if (catalog.problems.length > 0) {
    terminal.error(`${problemLines(catalog.problems)}This restore does not need those files.\n`);
  }
  let lastTransfer = 0n;
  if (without !== null) lastTransfer = await restoreWithout(plan, without, targets, run);
  else if (!dryRun) lastTransfer = (await restoreFromPlan(plan, targets)).transfers.time;
  run.printRestored(targets, momentText(plan.last));
  if (targets.paths.length < targets.replicaCount && (!targets.resizes || settings.acceptsLoss))
    print(
      `restore every replica with --until=${plan.last.op}${without === null ? "" : " and the same --without"}`,
    );
  const reached = catalog.ranges.at(-1)!.last;
  const leftOut = reached.op - plan.last.op;
  if (leftOut > 0) print(`${formatCount(leftOut)} later ops are left out`);
  if (later !== null && dryRun) print(`would write their transfers to '${later.path}'`);
  else if (later !== null) {
    const { rows, bookRecords } = await writeLater(later, plan, lastTransfer, progress);
    giveToFolderOwner(later.path, run.warn);
    print(`wrote ${formatCount(rows)} later transfers and expiries to '${later.path}'`);
    if (bookRecords > 0) {
      const path = laterBooksPath(later.path);
      giveToFolderOwner(path, run.warn);
      print(`wrote ${formatCount(bookRecords)} later records of books to '${path}'`);
    }
  }
  print(`the backup knows nothing after ${whenText(reached)}`);
}
