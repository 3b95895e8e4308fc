/**
 * The part of a comparison (comparison.ts) that concerns books. An entry is one row, however many lines it has.
 *
 * Invariant: the list is complete only if the rewrite has added nothing to its findings (findings.ts).
 */

import { findEntry } from "../../../books/reads/entries.ts";
import { forEachAccount } from "../../../books/reads/totals.ts";
import { assert } from "../../../core/assert.ts";
import { formatCount } from "../../../core/count-text.ts";
import { ItemKind, QueryFlag } from "../../../protocol/books/format.ts";
import { accountTotals } from "../../../protocol/books/items.ts";
import { dayText, momentText } from "../../../protocol/books/texts.ts";
import type { BookRecord, Day, Line } from "../../../protocol/books/values.ts";
import { textAt, type Words } from "../../../protocol/books/words.ts";
import { statusName } from "../../../protocol/status.ts";
import { isRefusal, keyOf, type RemovedEntries, settingsNameOf } from "./book-rewriter.ts";
import type { Change, ChangeList } from "./change-list.ts";
import { type Consulted, consultedBy } from "./consulted.ts";
import type { Findings } from "./findings.ts";
import { GroupSides } from "./group-sides.ts";
import { asSent } from "./guards.ts";
import { accountIdAt, entryId, entryOfId } from "./id-set.ts";
import { hadEffect, type Item, isEntry, statusOf, type WatchedBooks } from "./watched-books.ts";

const linesText = (lines: readonly Line[]): string =>
  lines.map(({ debit, credit, amount }) => `${amount} from ${debit} to ${credit}`).join("; ") ||
  "no lines";

/** A part that only adjusts a hold books no lines. Its differences are in the entry as it was posted. */
const contentOf = ({
  entry: { action, lines: differences },
  lines,
}: BookRecord & { type: "entry" }): string =>
  lines.length === 0 && differences?.length
    ? `${action} of ${linesText(differences)}`
    : linesText(lines);

export class BookComparison {
  /** The `accountId`s of the entries that differ. */
  private readonly touched = new Set<string>();
  /** Those of the names above them. */
  private readonly touchedBranches = new Set<string>();
  /** By book and date: how many entries differ. A lock may follow them, so only the end tells which are locked. */
  private readonly dates = new Map<string, Map<Day, number>>();
  /** The `entryId`s of the holds that have lost a part, or the entry that ended them. */
  private readonly unsettled = new Set<string>();

  constructor(
    private readonly before: WatchedBooks,
    private readonly after: WatchedBooks,
    private readonly list: ChangeList,
    private readonly findings: Findings,
  ) {}

  /** After an op of a rewrite that keeps refusals. */
  async compareItems(logged: Words, removed: RemovedEntries): Promise<void> {
    const { findings } = this;
    if (findings.areNew) return;
    for (const [index, old] of this.before.items.entries()) {
      const now = this.after.items[index]!;
      if (!hadEffect(old)) continue;
      if (!hadEffect(now)) this.listFailedChange(logged, old, now);
      else if (removed.has(old.time) || findings.dropped.has(old.time))
        await this.listEmptied(logged, old, removed);
      else if (isEntry(old.kind)) await this.listIfStale(logged, old);
    }
  }

  private listFailedChange(logged: Words, old: Item, now: Item): void {
    const content =
      old.kind === ItemKind.settings
        ? `settings of ${settingsNameOf(logged, old)}`
        : statusName(ItemKind, old.kind)!;
    const { time: timestamp, book } = old;
    this.list.add({ change: "now_fails", timestamp, book, content, status: statusOf(now) });
  }

  private async listEmptied(logged: Words, item: Item, removed: RemovedEntries): Promise<void> {
    const { book, time } = item;
    assert(this.after.open(time).moves.accounts === 0, "an emptied entry moves nothing");
    const record = await this.before.entryOf(item);
    const { key, date, entry } = record;
    this.noteDifference(item, date);
    if (entry.settles !== undefined) this.unsettled.add(entryId(book, entry.settles));
    const row = { timestamp: time, book, key, date, content: contentOf(record) };
    const change = removed.get(time);
    if (change !== undefined) return this.list.add({ ...row, change });
    this.list.add({ ...row, change: "now_fails", status: this.findings.dropped.get(time)! });
    const sides = await this.before.sidesAt(item);
    await this.list.dropped.addEntry(book, record, asSent(logged, item), sides);
  }

  private async listIfStale(logged: Words, item: Item): Promise<void> {
    const { book, time: timestamp } = item;
    const sent = asSent(logged, item);
    const isTouched = ({ account, parts }: Consulted): boolean => {
      const id = accountIdAt(book, sent.moves, account, parts || undefined);
      return this.touched.has(id) || (parts > 0 && this.touchedBranches.has(id));
    };
    if (!consultedBy(sent).some(isTouched)) return;
    const record = await this.before.entryOf(item);
    const { key, date } = record;
    const content = contentOf(record);
    this.list.add({ change: "saw_other_balance", timestamp, book, key, date, content });
  }

  private noteDifference({ book, time }: Item, date: Day): void {
    const { moves } = this.before.open(time);
    if (moves.accounts === 0) return;
    for (let account = 0; account < moves.accounts; account += 1) {
      this.touched.add(accountIdAt(book, moves, account));
      const depth = textAt(moves.memory, moves.nameAt(account)).split(":").length;
      for (let parts = depth - 1; parts > 0; parts -= 1)
        this.touchedBranches.add(accountIdAt(book, moves, account, parts));
    }
    const dates = this.dates.get(book) ?? new Map<Day, number>();
    this.dates.set(book, dates.set(date, (dates.get(date) ?? 0) + 1));
  }

  /** After a pulse or an expiry step: the holds that one of the ledgers has expired. */
  async expired(change: "now_expires" | "no_longer_expires"): Promise<Change[]> {
    const books = change === "now_expires" ? this.after : this.before;
    const rows: Change[] = [];
    for (const timestamp of books.expiries) {
      const { book, key } = await books.holdOf(timestamp);
      if (books === this.before) this.list.dropped.addExpiry(book, key, momentText(timestamp));
      rows.push({ change, timestamp, book, key });
    }
    return rows;
  }

  /** After the last op. Returns the number of accounts whose totals differ. */
  async finish(): Promise<number> {
    await this.listOpenHolds();
    await this.listLockedPeriods();
    const sides = new GroupSides(this.before, this.after);
    let changed = 0;
    for (const account of this.touched) {
      const [book, currency, text] = JSON.parse(account) as [string, number, string];
      // An account that only one of the ledgers has opened counts as empty in the other.
      const difference = new Uint32Array(accountTotals.words);
      for (const books of [this.before, this.after]) {
        await forEachAccount(
          books.channel(book),
          { text, currency, flags: QueryFlag.exact },
          (_name, _type, words, at) => {
            for (let word: number = accountTotals.held; word < accountTotals.words; word += 1)
              difference[word]! ^= words[at + word]!;
          },
        );
      }
      if (difference.some((word) => word !== 0)) changed += 1;
      for await (const group of sides.turnedAbove(book, currency, text))
        this.list.turnedGroups.push(group);
    }
    return changed;
  }

  private async listOpenHolds(): Promise<void> {
    for (const id of this.unsettled) {
      const { book, key } = entryOfId(id);
      const hold = await findEntry(this.after.channel(book), key);
      if (hold?.remaining === undefined) continue;
      const row = { book, key, date: hold.date };
      const now = linesText(hold.remaining);
      const old = (await findEntry(this.before.channel(book), key))!.remaining;
      if (old === undefined) this.list.add({ ...row, change: "held_again", content: now });
      else if (linesText(old) !== now)
        this.list.add({
          ...row,
          change: "held_differs",
          content: linesText(old),
          new_content: now,
        });
    }
  }

  private async listLockedPeriods(): Promise<void> {
    for (const [book, dates] of this.dates) {
      const { lockedThrough } = await this.after.channel(book).readChart();
      if (lockedThrough === 0) continue;
      const through = dayText(lockedThrough);
      const locked = [...dates.keys()].filter((date) => date <= through).sort();
      if (locked.length === 0) continue;
      const count = locked.reduce((sum, date) => sum + dates.get(date)!, 0);
      this.list.add({
        change: "locked_period",
        book,
        date: through,
        content: `locked through ${through}; ${formatCount(count)} of its entries from ${locked[0]} to ${locked.at(-1)} would differ`,
      });
    }
  }

  /** After an op of a rewrite that does not keep refusals. */
  async compareRefusals(logged: Words): Promise<void> {
    for (const [index, old] of this.before.items.entries()) {
      if (!isRefusal(old) || !hadEffect(this.after.items[index]!)) continue;
      const record = await this.after.entryOf(old);
      this.list.add({
        change: "stays_rejected",
        timestamp: old.time,
        book: old.book,
        key: keyOf(logged, old),
        date: record.date,
        content: contentOf(record),
        status: statusOf(old),
      });
    }
  }
}
