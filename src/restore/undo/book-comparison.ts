/** The part of a comparison (comparison.ts) that concerns books. An entry is one row, however many lines it has. */

import { forEachAccount } from "../../books/totals.ts";
import { assert } from "../../core/assert.ts";
import { recordAt } from "../../protocol/books/decode.ts";
import type { Movements } from "../../protocol/books/entry.ts";
import { BookStatus, ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import { accountTotals } from "../../protocol/books/items.ts";
import { textAt, type Words } from "../../protocol/books/words.ts";
import { statusName } from "../../protocol/status.ts";
import { hadEffect, isEntry, isRefusal, keyOf, settingsNameOf } from "./book-rewriter.ts";
import type { Change, ChangeList } from "./change-list.ts";
import { type Item, unexecuted, type WatchedBooks } from "./watched-books.ts";

const statusOf = ({ status }: Item): string =>
  status === unexecuted ? "no_room" : statusName(BookStatus, status)!;

const bytesOf = ({ memory, at, end }: Movements): Uint8Array =>
  memory.bytes.subarray(4 * at, 4 * end);

async function linesText(books: WatchedBooks, { book, time }: Item): Promise<string> {
  const record = await books
    .channel(book)
    .withChart((chart) => recordAt(books.cells, books.records.get(time)!, chart));
  assert(record.type === "entry", "an item records no expiry");
  return (
    record.lines
      .map(({ debit, credit, amount }) => `${amount} from ${debit} to ${credit}`)
      .join("; ") || "no lines"
  );
}

export class BookComparison {
  /** The accounts of the entries that differ: book, currency and name as JSON. */
  private readonly touched = new Set<string>();

  constructor(
    private readonly before: WatchedBooks,
    private readonly after: WatchedBooks,
    private readonly list: ChangeList,
  ) {}

  /** After an op of a rewrite that keeps refusals. */
  async compareItems(prepare: Words): Promise<void> {
    for (const [index, old] of this.before.items.entries()) {
      const now = this.after.items[index]!;
      if (!hadEffect(old)) assert(!hadEffect(now), "refusals stay");
      else if (isEntry(old.kind)) await this.compareEntry(prepare, old, now);
      else if (!hadEffect(now)) {
        const content =
          old.kind === ItemKind.settings
            ? `settings of ${settingsNameOf(prepare, old)}`
            : statusName(ItemKind, old.kind)!;
        this.list.add({
          change: "now_fails",
          timestamp: old.time,
          book: old.book,
          content,
          status: statusOf(now),
        });
      }
    }
  }

  private async compareEntry(prepare: Words, old: Item, now: Item): Promise<void> {
    const { before, after, list } = this;
    const { book, time } = old;
    const { moves } = before.open(time);
    const removed = now.kind !== old.kind;
    if (removed && hadEffect(now))
      assert(after.open(time).moves.accounts === 0, "a removed entry moves nothing");
    if (
      !removed &&
      hadEffect(now) &&
      Buffer.compare(bytesOf(moves), bytesOf(after.open(time).moves)) === 0
    )
      return;
    this.touch(book, moves);
    const row = {
      timestamp: time,
      book,
      key: keyOf(prepare, old),
      content: await linesText(before, old),
    };
    if (removed) list.add({ ...row, change: "removed" });
    // Also for a removed entry whose key could not be kept.
    if (!hadEffect(now)) list.add({ ...row, change: "now_fails", status: statusOf(now) });
    else if (!removed) {
      this.touch(book, after.open(time).moves);
      list.add({ ...row, change: "amount_differs", new_content: await linesText(after, now) });
    }
  }

  private touch(book: string, moves: Movements): void {
    for (let account = 0; account < moves.accounts; account += 1) {
      this.touched.add(
        JSON.stringify([
          book,
          moves.currency(account),
          textAt(moves.memory, moves.nameAt(account)),
        ]),
      );
    }
  }

  /** After a pulse: the holds that one of the ledgers has expired. */
  async expired(change: "now_expires" | "no_longer_expires"): Promise<Change[]> {
    const books = change === "now_expires" ? this.after : this.before;
    const rows: Change[] = [];
    for (const timestamp of books.records.keys())
      rows.push({ change, timestamp, ...(await books.holdOf(timestamp)) });
    return rows;
  }

  /** After the last op. Returns the number of accounts whose totals differ. */
  async finish(): Promise<number> {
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
    }
    return changed;
  }

  /** After an op of a rewrite that does not keep refusals. */
  async compareRefusals(prepare: Words): Promise<void> {
    for (const [index, old] of this.before.items.entries()) {
      if (!isRefusal(old) || !hadEffect(this.after.items[index]!)) continue;
      this.list.add({
        change: "stays_rejected",
        timestamp: old.time,
        book: old.book,
        key: keyOf(prepare, old),
        content: await linesText(this.after, old),
        status: statusOf(old),
      });
    }
  }
}
