/**
 * Programs over books without a chart. Nothing here runs. They compile with release 0.3.0, so a change that needs an edit
 * here breaks its users.
 */
import {
  type BookEvent,
  type Books,
  type Entry,
  type EntryFilter,
  type KeyedEntry,
  type Money,
  type NewEntry,
  type OpenBooksOptions,
  openBooks,
  type Posted,
  type Report,
  type ReportOptions,
  split,
} from "../../src/books/index.ts";

export async function strings(text: string, options: OpenBooksOptions): Promise<Money[]> {
  const books: Awaited<ReturnType<typeof openBooks>> = await openBooks(text, options);
  const line = { debit: text, credit: text, amount: text };
  const posted: Posted = await books.post(text, { lines: [line] });
  posted.lines.push(line);
  const { available } = await books.balance(text, text);
  const parts = split<number[]>(available, [1, 2]);
  parts.push(text);
  return parts;
}

/** Neither a result nor a program's own value has become nullable. */
export function texts(
  entry: Entry,
  given: NewEntry,
  keyed: KeyedEntry,
  filter: EntryFilter,
  event: BookEvent,
): (string | undefined)[] {
  const recorded = event.type === "entry" ? event.data.entry.memo : undefined;
  return [entry.memo, given.tags?.["order"], keyed.entry.date, filter.from, recorded];
}

export function wrapped(books: Books): Books {
  return {
    ...books,
    post: (key: string, entry: NewEntry) => books.post(key, { ...entry, memo: "wrapped" }),
    postMany: (entries: readonly KeyedEntry[]) => books.postMany(entries),
    balance: (...given) => books.balance(...given),
    report: (kind, currency, options?: ReportOptions): Promise<Report> =>
      books.report(kind, currency, options),
  };
}

export async function passedOn(books: Books, entry: Entry, options: ReportOptions) {
  await books.post("again", { lines: entry.lines, tags: entry.tags, expect: entry.expect });
  const report: Report = await books.report("income", "USD", { ...options, depth: 1 });
  return report satisfies Awaited<ReturnType<Books["report"]>>;
}
