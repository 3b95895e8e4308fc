/** `pacioli restore --without`: shows what removing the transfers changes, and stops unless that is accepted. */

import type { Plan } from "../../backup/plan.ts";
import { giveToFolderOwner, restoreFromPlan, type Targets } from "../../restore/new-files.ts";
import type { Change } from "../../restore/undo/change-list.ts";
import { entryText } from "../../restore/undo/id-set.ts";
import { type Undo, withUndo } from "../../restore/undo/undo.ts";
import { CommandError } from "../command-error.ts";
import { formatCount } from "../output.ts";
import type { RestoreRun, Without } from "./restore-run.ts";

/** @returns The timestamp of the last transfer of the old ledger, after which the later transfers begin. */
export function restoreWithout(
  plan: Plan,
  { ids, accept }: Without,
  targets: Targets,
  run: RestoreRun,
): Promise<bigint> {
  const options = { plan, ids, beside: targets.paths[0]!, onProgress: run.onProgress };
  return withUndo(options, async (undo) => {
    await review(undo, accept, run);
    if (!run.settings.dryRun) await restoreFromPlan(undo.plan, targets);
    return undo.lastTransfer;
  });
}

const headings: Readonly<Record<Change["change"], string>> = {
  removed: "transfers to remove",
  removed_with_chain: "linked to them, and removed too",
  now_fails: "transfers that were booked and now fail",
  amount_differs: "transfers that now have another amount",
  stays_rejected: "rejected events that would have succeeded; they stay rejected",
  now_expires: "holds that now expire",
  no_longer_expires: "holds that no longer expire",
  now_open: "accounts that are now open",
  now_closed: "accounts that are now closed",
};

const bookHeadings: Readonly<Partial<typeof headings>> = {
  removed: "entries to remove, whose keys become free",
  now_fails: "entries and changes of books that now fail",
  amount_differs: "entries that now have other lines",
  stays_rejected: "refused entries that would have succeeded; they stay refused",
  now_expires: "holds of books that now expire",
  no_longer_expires: "holds of books that no longer expire",
};

function bookChangeText(row: Change): string {
  const subject = row.key === undefined ? `book ${row.book}` : entryText(row);
  const detail = row.new_content === undefined ? row.status : `now ${row.new_content}`;
  return `${subject}${row.content === undefined ? "" : `: ${row.content}`}${detail === undefined ? "" : ` (${detail})`}`;
}

function changeText(row: Change): string {
  if (row.book !== undefined) return bookChangeText(row);
  const subject =
    row.account_id === undefined
      ? `transfer ${row.transfer_id}: ${row.amount} from account ${row.debit_account_id} to ${row.credit_account_id}`
      : `account ${row.account_id}`;
  const detail = row.new_amount === undefined ? row.status : `now ${row.new_amount}`;
  return detail === undefined ? subject : `${subject} (${detail})`;
}

/** @throws {CommandError} if the restore must not go on. */
async function review(
  { list, accounts }: Undo,
  accept: Without["accept"],
  { settings, print, warn }: RestoreRun,
): Promise<void> {
  let isAllShown = true;
  const sections = (Object.keys(headings) as Change["change"][]).flatMap((change) => [
    { heading: headings[change], kind: list.kinds.get(change) },
    { heading: bookHeadings[change], kind: list.bookKinds.get(change) },
  ]);
  for (const { heading, kind } of sections) {
    if (kind === undefined) continue;
    print(`${heading}: ${formatCount(kind.count)}`);
    for (const row of kind.examples) print(`  ${changeText(row)}`);
    if (kind.count === kind.examples.length) continue;
    print(`  and ${formatCount(kind.count - kind.examples.length)} more`);
    isAllShown = false;
  }
  print(`accounts whose balances change: ${formatCount(accounts)}`);
  if (list.differences === 0) print("every other event has the same result");
  if (!settings.dryRun || !isAllShown) {
    const path = await list.save(settings.paths[0]!);
    giveToFolderOwner(path, warn);
    print(`the whole list is in '${path}'`);
  }
  const { code } = list;
  if (accept === undefined ? list.differences === 0 : accept === code || accept === "all") return;
  const cause =
    accept === undefined
      ? "removing these transfers also affects others"
      : `--accept=${accept} is not the code of this list`;
  throw new CommandError(
    `nothing was restored, because ${cause}; read the list, and give --accept=${code} if you agree with it.`,
  );
}
