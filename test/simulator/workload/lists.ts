/**
 * Lists for the workload of books. Each entry is drawn on the accounts as the earlier ones would leave them, and drawn
 * again if the model would refuse it. Otherwise hardly any list would get far.
 */
import type { Prng } from "../../../src/core/prng.ts";
import type { Book } from "../../reference/books/book.ts";
import { judge, resolve, workOut } from "../../reference/books/rules.ts";
import {
  type AccountKey,
  blankEntry,
  decodeEntry,
  type Entry,
  encodeEntry,
  Kind,
} from "../../reference/books/wire.ts";

export interface EntrySource {
  /** @param moved - Accounts of the earlier entries of its list. */
  entry(moved: readonly AccountKey[]): Entry;
  now(): bigint;
  today(): number;
}

export class ListMaker {
  constructor(
    private readonly random: Prng,
    private readonly source: EntrySource,
  ) {}

  next(book: Book): Entry[] {
    const { random } = this;
    const repeated = random.chance(0.25) ? this.newest(book) : [];
    const repeats = repeated.length > 0;
    const entries = repeats ? repeated : this.draw(book);
    const some = (): number => random.below(entries.length);
    if (repeats && random.chance(0.4)) entries[some()] = this.source.entry([]);
    if (random.chance(0.08)) {
      const twice = entries.find(({ link }) => link !== "") ?? entries[some()]!;
      entries.push(
        random.chance(0.5) ? twice : { ...twice, key: `${twice.key.slice(0, 9)} again` },
      );
    }
    const marked = entries.map((entry, position) => ({ ...entry, position, size: entries.length }));
    if (random.chance(0.04)) marked.splice(some(), 1);
    else if (random.chance(0.05)) marked[some()]![random.chance(0.5) ? "size" : "position"] ^= 1;
    return marked;
  }

  /** It has more lines than any request has rows. */
  tooLarge(): Entry[] {
    const accounts: AccountKey[] = ["0 bank", "0 capital"];
    const lines = Array(1000).fill({ debit: accounts[0], credit: accounts[1], amount: 1n });
    const size = 9;
    return Array.from({ length: size }, (_, position) => ({
      ...blankEntry,
      key: `large ${position}`,
      accounts,
      lines,
      position,
      size,
    }));
  }

  /** The entries of the list that was booked last. */
  private newest({ history }: Book): Entry[] {
    const first = history.findLastIndex(({ entry }) => entry.size > 0 && entry.position === 0);
    if (first < 0) return [];
    return history.slice(first, first + history[first]!.entry.size).map(({ entry }) => entry);
  }

  private draw(book: Book): Entry[] {
    const { random, source } = this;
    const entries: Entry[] = [];
    for (const size = random.range(2, random.chance(0.8) ? 4 : 9); entries.length < size;) {
      const entry = source.entry([...book.supposed.keys()]);
      if (this.suppose(book, entry) || random.chance(0.06)) entries.push(entry);
    }
    book.supposed.clear();
    return entries;
  }

  /** Returns false if the entry is unlikely to pass, and should be drawn again. */
  private suppose(book: Book, drawn: Entry): boolean {
    const { source } = this;
    const day = drawn.date || source.today();
    const entry = decodeEntry(
      { kind: Kind.entry, content: encodeEntry(drawn) },
      book.ledgers.length,
    );
    if (entry === null || day <= book.lockedThrough || day > source.today()) return false;
    const linked = resolve(entry, book.entries.get(entry.link), source.now());
    if ("status" in linked) return false;
    const resolved = workOut(book, linked);
    const refusal = judge(book, resolved);
    // A sum that refuses a later entry shows whether it has counted the earlier ones.
    if (refusal !== null) return refusal.ofSum !== undefined && book.supposed.size > 0;
    book.suppose(resolved, day, source.now());
    return true;
  }
}
