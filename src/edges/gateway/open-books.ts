/**
 * The books that one session keeps open, so that a request need not read its chart again. A book holds nothing that must
 * be closed, so it can be forgotten while it is in use.
 *
 * Invariants:
 * - A book that the ledger does not have is forgotten with its request, and displaces none.
 * - All sessions of a gateway share one limit. Only the session with the most books loses one.
 */
import { getHeapStatistics } from "node:v8";
import { channelOf, openBook } from "../../books/book.ts";
import type { Books } from "../../books/types.ts";
import { levelLatest } from "../../core/format-level.ts";

/** About three times what an open book with 50 rules takes, which leaves most of the heap to requests. Bytes. */
const heapPerBook = 96 * 1024;
/** Even a gateway with a small heap keeps this many books open. */
const openBooksMin = 1000;

/** All books of a full ledger, unless they would crowd a small heap. */
export function booksForHeap(heapBytes = getHeapStatistics().heap_size_limit): number {
  const fitting = Math.floor(heapBytes / heapPerBook);
  return Math.min(levelLatest.booksMax, Math.max(openBooksMin, fitting));
}

export class BookBudget {
  /** The books of each session, oldest first. */
  readonly sessions = new Set<Map<string, Books>>();

  constructor(private readonly booksMax: number) {}

  /** After a session has added a book. */
  trim(): void {
    const sessions = [...this.sessions];
    if (sessions.reduce((sum, { size }) => sum + size, 0) <= this.booksMax) return;
    const largest = sessions.reduce((a, b) => (b.size > a.size ? b : a));
    largest.delete(largest.keys().next().value!);
  }
}

export class OpenBooks {
  private readonly kept = new Map<string, Books>();
  /** Until their first call has ended, which may create them. Admission limits their number. */
  private readonly opening = new Map<string, Promise<Books>>();

  constructor(
    private readonly client: object,
    private readonly budget: BookBudget,
  ) {
    budget.sessions.add(this.kept);
  }

  with<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    const books = this.kept.get(book);
    if (books !== undefined) return use(books);
    return this.opening.get(book)?.then(use) ?? this.open(book, use);
  }

  close(): void {
    this.budget.sessions.delete(this.kept);
  }

  private async open<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    const opening = openBook(this.client, { book });
    this.opening.set(book, opening);
    let books: Books | undefined;
    try {
      books = await opening;
      return await use(books);
    } finally {
      this.opening.delete(book);
      if (books !== undefined && channelOf(books).chart !== null) {
        this.kept.set(book, books);
        this.budget.trim();
      }
    }
  }
}
