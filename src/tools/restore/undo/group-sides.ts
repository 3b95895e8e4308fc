/**
 * Finds the groups whose sign an undo changes. A group without a type counts on the side of its first account
 * (books/reads/totals.ts), and a removed entry opens no account. Programs may rely on the sign, so the undo tells the operator.
 */
import { lineageOf, type Rules } from "../../../protocol/books/rules.ts";
import type { Side } from "../../../protocol/books/values.ts";
import { firstAccountOf } from "../../copy/guard-sides.ts";
import type { WatchedBooks } from "./watched-books.ts";

export interface TurnedGroup {
  readonly book: string;
  readonly name: string;
  readonly currency: string;
  /** The one that now counts as positive. */
  readonly side: Side;
}

export class GroupSides {
  private readonly seen = new Set<string>();
  /** By book. The chart that a channel has may be an earlier one. */
  private readonly rules = new Map<string, Rules>();

  constructor(
    private readonly before: WatchedBooks,
    private readonly after: WatchedBooks,
  ) {}

  /** After the last op, for each account of an entry that differs. Yields no group twice. */
  async *turnedAbove(book: string, currency: number, account: string): AsyncGenerator<TurnedGroup> {
    const rules = this.rules.get(book) ?? (await this.after.channel(book).readChart()).rules;
    this.rules.set(book, rules);
    for (const name of lineageOf(account)) {
      const id = `${book} ${currency} ${name}`;
      if (rules.of(name) !== null || this.seen.has(id)) continue;
      this.seen.add(id);
      const sideIn = async (books: WatchedBooks): Promise<Side | undefined> =>
        (await firstAccountOf(books.channel(book), name, currency))?.side;
      const side = await sideIn(this.after);
      if (side !== undefined && side !== (await sideIn(this.before)))
        yield { book, name, currency: rules.currencies[currency]!, side };
    }
  }
}
