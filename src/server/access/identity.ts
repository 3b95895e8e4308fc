/**
 * An identity is a name, and what it may do in which ledgers and books.
 *
 * Invariant: `admin` ⊆ `write` ⊆ `read`. A rule therefore asks only for the weakest right that suffices.
 */
import type { Identity } from "../../bus/sender.ts";

/** Some ledger numbers, or all of them. Only "all" contains 0, which stands for any ledger in a request. */
export class Ledgers {
  static readonly all = new Ledgers(true, []);
  static readonly none = new Ledgers(false, []);

  private readonly sorted: Uint32Array;

  private constructor(
    readonly isAll: boolean,
    numbers: Iterable<number>,
  ) {
    this.sorted = Uint32Array.from(new Set(numbers)).sort();
  }

  /** @param numbers - From 1 to 2^32 − 1. */
  static of(numbers: readonly number[]): Ledgers {
    return new Ledgers(false, numbers);
  }

  get isNone(): boolean {
    return !this.isAll && this.sorted.length === 0;
  }

  /** Takes the place of the number, because passing one above 2^31 would allocate. */
  hasAt(words: Uint32Array, at: number): boolean {
    if (this.isAll) return true;
    const { sorted } = this;
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sorted[middle] === words[at]) return true;
      if (sorted[middle]! < words[at]!) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  union(other: Ledgers): Ledgers {
    if (this.isAll || other.isAll) return Ledgers.all;
    return Ledgers.of([...this.sorted, ...other.sorted]);
  }

  /** For messages about a set that is neither empty nor all: "ledger 7", "ledgers 1, 2". */
  get text(): string {
    const shown = this.sorted.subarray(0, ledgersShownMax);
    const more = this.sorted.length - shown.length;
    const list = `${shown.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
    return `${shown.length === 1 ? "ledger" : "ledgers"} ${list}`;
  }
}

const ledgersShownMax = 8;

/** Each includes those before it. */
export const bookRights = ["read", "post", "force", "admin"] as const;
export type BookRight = (typeof bookRights)[number];

/** In place of a book's name. */
export const everyBook = "*";

export interface Rights {
  readonly read: Ledgers;
  readonly write: Ledgers;
  readonly admin: Ledgers;
  /** By the name of the book. */
  readonly books: ReadonlyMap<string, BookRight>;
}

/** The right in all ledgers that includes each right in all books. A list of ledgers gives none. */
const includedIn = { read: "read", post: "write", force: "admin", admin: "admin" } as const;

export function hasBookRight(rights: Rights, book: string, needed: BookRight): boolean {
  if (rights[includedIn[needed]].isAll) return true;
  return [rights.books.get(book), rights.books.get(everyBook)].some(
    (right) => right !== undefined && bookRights.indexOf(right) >= bookRights.indexOf(needed),
  );
}

export function hasAnyRight({ read, books }: Rights): boolean {
  return !read.isNone || books.size > 0;
}

export interface Caller extends Identity, Rights {
  /** Sessions that it may hold. Undefined: a share of the table. Infinity: no limit of its own. */
  readonly sessionsMax: number | undefined;
}

/** Makes each right include the stronger ones. */
export function callerOf(name: string, granted: Rights, sessionsMax?: number): Caller {
  const write = granted.write.union(granted.admin);
  return { ...granted, name, read: granted.read.union(write), write, sessionsMax };
}

export function administrator(name: string, sessionsMax?: number): Caller {
  const { all } = Ledgers;
  return callerOf(name, { read: all, write: all, admin: all, books: new Map() }, sessionsMax);
}

/** Text from a certificate or a file, as one quoted word of printable ASCII, so that it cannot forge a log line. */
export function quoted(text: string): string {
  const short = text.length > quotedSizeMax ? `${text.slice(0, quotedSizeMax)}...` : text;
  const escaped = short.replace(
    /[^ -&(-[\]-~]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return `'${escaped}'`;
}

const quotedSizeMax = 100;
