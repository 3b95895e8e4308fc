/**
 * An emptied entry opens no account. Two kinds of later entries can fail for that alone, although they are valid:
 *
 *   a list or a large entry           must now open the accounts itself, and no longer fits the largest request
 *   a guard without a side, level 6   counts on the side of its branch's first account, which is now another one
 *
 * No mark helps either at the op's level. So the rewrite notes the accounts that such an entry needs (findings.ts), and the
 * next one opens them with holds of zero (copy/opening-holds.ts), right before the emptied entry that had opened them.
 *
 * Dividing a list would need no such holds, but feeds and later undos would lose the list, and one large entry cannot
 * be divided.
 *
 * Invariants:
 * - The emptied entry had opened these accounts on that day, so no rule refuses the holds.
 * - The holds and their releases take at most four nanoseconds for each line, and that entry's span has five. Each is an
 *   op of its own, so its longer span counts back over no other item.
 */
import { forEachAccount } from "../../../books/reads/totals.ts";
import { encodeEntry } from "../../../books/writes/encode-entry.ts";
import { sideOf } from "../../../protocol/books/account-types.ts";
import type { Content } from "../../../protocol/books/content.ts";
import { BookStatus } from "../../../protocol/books/format.ts";
import type { Words } from "../../../protocol/books/words.ts";
import { firstAccountOf } from "../../copy/guard-sides.ts";
import { openingHolds } from "../../copy/opening-holds.ts";
import type { Findings } from "./findings.ts";
import { sidelessGuards, takesSides } from "./guards.ts";
import { accountId, accountIdAt } from "./id-set.ts";
import type { Item, WatchedBooks } from "./watched-books.ts";

/** An entry for an op of its own. */
export interface AddedEntry {
  readonly content: Content;
  /** How long after the op before it that op must be. */
  readonly nanoseconds: number;
}

export class LostAccounts {
  constructor(
    private readonly before: WatchedBooks,
    private readonly after: WatchedBooks,
    private readonly findings: Findings,
  ) {}

  /** For the first entry of a list, or one outside a list, that `after` has just judged. */
  async noteNeeds(logged: Words, item: Item): Promise<void> {
    const { before, after, findings } = this;
    const results = after.listOf(item);
    if (results.some(({ status }) => status === BookStatus.tooLarge) && !findings.areCrowded)
      findings.need(results.flatMap((each) => this.accountsOf(each)));
    if (takesSides(logged)) return;
    for (const [position, each] of results.entries()) {
      const failed = each.status === BookStatus.expectationFailed;
      if (each.status !== BookStatus.ok && !failed) continue;
      const old = before.items[item.first + position]!;
      for (const { name, currency } of sidelessGuards(logged, old)) {
        if (!(await this.mayHaveTurned(old, name, currency, failed))) continue;
        const first = await firstAccountOf(before.channel(old.book), name, currency);
        findings.need([accountId(old.book, currency, first!.name)]);
      }
    }
  }

  private accountsOf({ book, time }: Item): string[] {
    const { moves } = this.before.open(time);
    return Array.from({ length: moves.accounts }, (_, at) => accountIdAt(book, moves, at));
  }

  private async mayHaveTurned(
    item: Item,
    text: string,
    currency: number,
    failed: boolean,
  ): Promise<boolean> {
    const had = await (await this.before.sidesAt(item)).of(text, currency);
    if (had === undefined) return false;
    const has = await (await this.after.sidesAt(item)).of(text, currency, item.time);
    if (has !== undefined) return has !== had;
    if (!failed) return false;
    // The entry was judged on the side of an account that it would have opened.
    let isMixed = false;
    await forEachAccount(this.before.channel(item.book), { text, currency }, (_name, type) => {
      isMixed ||= sideOf(type) !== had;
    });
    return isMixed;
  }

  /** For an emptied entry: what opens the needed accounts that it had opened. */
  async openersFor(item: Item): Promise<AddedEntry[]> {
    const { before, findings } = this;
    const { book, time } = item;
    if (findings.needed.size === 0) return [];
    const lost = new Set(before.openedBy(item).filter((id) => findings.needed.has(id)));
    if (lost.size === 0) return [];
    const { recorded, date, entry, lines } = await before.entryOf(item);
    const { moves } = before.open(time);
    const firstUses = lines.filter((_, line) =>
      [moves.debit(line), moves.credit(line)]
        .map((account) => lost.delete(accountIdAt(book, moves, account)))
        .includes(true),
    );
    const chart = before.channel(book).chart!;
    const encoded = [...openingHolds(recorded, date, firstUses, entry.force ?? [])].map((each) =>
      encodeEntry(each.key, each.entry, chart),
    );
    // A release voids the lines of the hold before it.
    return encoded.map(({ content, lines, accounts }, at) => ({
      content,
      nanoseconds: lines + accounts || encoded[at - 1]!.lines,
    }));
  }
}
