/** `pacioli restore --without`: shows what removing the transfers and entries changes, and stops unless that is accepted. */

import type { Plan } from "../../backup/plan.ts";
import { formatCount } from "../../formats/terminal/output.ts";
import { giveToFolderOwner, restoreFromPlan, type Targets } from "../../tools/restore/new-files.ts";
import type { Change } from "../../tools/restore/undo/change-list.ts";
import { entryText } from "../../tools/restore/undo/id-set.ts";
import { type Undo, withUndo } from "../../tools/restore/undo/undo.ts";
import { CommandError } from "../command-error.ts";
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
    if (run.settings.dryRun) return undo.lastTransfer;
    await saveDropped(undo, run);
    await restoreFromPlan(undo.plan, targets);
    return undo.lastTransfer;
  });
}

/** Only for an undo that takes place. In any other ledger, the file would book its entries a second time. */
async function saveDropped(
  { list, plan }: Undo,
  { settings, print, warn }: RestoreRun,
): Promise<void> {
  if (list.dropped.count === 0) return;
  const path = await list.saveDropped(settings.paths[0]!, plan.time);
  giveToFolderOwner(path, warn);
  print(`the entries that now fail are in '${path}'; 'pacioli resubmit' posts them under new keys`);
}

/** In the order in which they are printed. A change that occurs only for transfers, or only in books, has one. */
const headings: Readonly<Record<Change["change"], { plain?: string; books?: string }>> = {
  removed: { plain: "transfers to remove", books: "entries to remove, whose keys stay used" },
  removed_with_chain: { plain: "linked to them, and removed too" },
  removed_with_list: { books: "booked with them as all or none, and removed too" },
  now_fails: {
    plain: "transfers that were booked and now fail",
    books: "entries and changes of books that now fail, whose keys stay used",
  },
  amount_differs: { plain: "transfers that now have another amount" },
  saw_other_balance: { books: "entries that stay, but depended on a balance that changes" },
  stays_rejected: {
    plain: "rejected events that would have succeeded; they stay rejected",
    books: "refused entries that would have succeeded; they stay refused",
  },
  held_again: { plain: "holds that are open again", books: "holds of books that are open again" },
  held_differs: { books: "open holds of books that now hold other amounts" },
  now_expires: { plain: "holds that now expire", books: "holds of books that now expire" },
  no_longer_expires: {
    plain: "holds that no longer expire",
    books: "holds of books that no longer expire",
  },
  now_open: { plain: "accounts that are now open" },
  now_closed: { plain: "accounts that are now closed" },
  locked_period: { books: "locked periods whose reports change" },
};

/** Characters. An entry may have a thousand lines. */
const contentShownMax = 200;

function shortened(row: Change, column: "content" | "new_content"): Partial<Change> {
  const text = row[column] ?? "";
  return text.length > contentShownMax ? { [column]: `${text.slice(0, contentShownMax)}…` } : {};
}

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
  { list, accounts, openingHolds }: Undo,
  accept: Without["accept"],
  { settings, print, warn }: RestoreRun,
): Promise<void> {
  let isAllShown = true;
  const sections = (Object.keys(headings) as Change["change"][]).flatMap((change) => [
    { heading: headings[change].plain, kind: list.kinds.get(change) },
    { heading: headings[change].books, kind: list.bookKinds.get(change) },
  ]);
  for (const { heading, kind } of sections) {
    if (kind === undefined) continue;
    print(`${heading}: ${formatCount(kind.count)}`);
    for (const row of kind.examples) {
      const short = { ...row, ...shortened(row, "content"), ...shortened(row, "new_content") };
      print(`  ${changeText(short)}`);
      isAllShown &&= short.content === row.content && short.new_content === row.new_content;
    }
    if (kind.count === kind.examples.length) continue;
    print(`  and ${formatCount(kind.count - kind.examples.length)} more`);
    isAllShown = false;
  }
  if (list.turnedGroups.length > 0)
    print(`groups whose sign changes: ${formatCount(list.turnedGroups.length)}`);
  for (const { book, name, currency, side } of list.turnedGroups)
    print(
      `  ${JSON.stringify(name)} of book ${book} now counts ${side}s of ${currency} as positive`,
    );
  if (openingHolds > 0)
    print(`holds of zero that open accounts for later entries: ${formatCount(openingHolds)}`);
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
      ? "the list has more than what you named"
      : `--accept=${accept} is not the code of this list`;
  throw new CommandError(
    `nothing was restored, because ${cause}; read the list, and give --accept=${code} if you agree with it.`,
  );
}
