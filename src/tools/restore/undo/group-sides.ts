/**
 * Finds the groups whose sign an undo changes. A group without a type counts on the side of its first account
 * (books/totals.ts), and a removed entry opens no account. The undo cannot prevent that, so it tells the operator.
 */
import { forEachAccount, sideOf } from "../../../books/totals.ts";
import { lineageOf, type Rules } from "../../../protocol/books/rules.ts";
import type { WatchedBooks } from "./watched-books.ts";

export interface TurnedGroup {
  readonly book: string;
  readonly name: string;
  readonly currency: string;
  /** The one that now counts as positive. */
  readonly side: Side;
}

type Side = ReturnType<typeof sideOf>;

async function firstSide(
  books: WatchedBooks,
  book: string,
  query: { text: string; currency: number },
): Promise<Side | undefined> {
  let side: Side | undefined;
  await forEachAccount(
    books.channel(book),
    { ...query, limit: 1 },
    (_name, type) => {
      side ??= sideOf(type);
    },
    () => side !== undefined,
  );
  return side;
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
      const query = { text: name, currency };
      const side = await firstSide(this.after, book, query);
      if (side !== undefined && side !== (await firstSide(this.before, book, query)))
        yield { book, name, currency: rules.currencies[currency]!, side };
    }
  }
}
