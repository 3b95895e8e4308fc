/** Reads every book of an idle replica page by page, and has the reference model judge each page. */
import type { Book } from "../../reference/books/book.ts";
import type { ReferenceBooks } from "../../reference/books/books.ts";
import { pageJudge } from "../../reference/books/reads.ts";
import { sumsAbove } from "../../reference/books/shared.ts";
import {
  BookOperation,
  blankQuery,
  currencyOf,
  dayAt,
  decodePage,
  decodeResults,
  encodeBookRequest,
  encodeQuery,
  Kind,
  nameOf,
  type Query,
  rowsMax,
} from "../../reference/books/wire.ts";

function queriesOf(book: Book): (Query & { kind: number })[] {
  const knownAt = book.records[Math.floor(0.8 * book.records.length)]!.time;
  const past = { from: Math.max(0, dayAt(knownAt) - 9), through: dayAt(knownAt) - 2 };
  const shared = new Set(sumsAbove(book, [...book.accounts.keys()]).map(nameOf));
  return [
    ...[...shared].map((name) => ({ kind: Kind.readSums, name })),
    ...[Kind.readBook, Kind.listRecords, Kind.listNames, Kind.listEntries].map((kind) => ({
      kind,
    })),
    ...(book.chart.shared ? [Kind.readBook, Kind.listNames] : []).map((kind) => ({
      kind,
      flags: 1,
    })),
    { kind: Kind.listEntries, flags: 1, knownAt },
    ...book.ledgers.flatMap((_, currency) =>
      [{ tags: ["incoming"] }, past, { ...past, knownAt }].flatMap((period: Partial<Query>) =>
        [[], ["sums:1"]].map((sums) => ({
          kind: Kind.listTotals,
          currency,
          ...period,
          tags: [...sums, ...(period.tags ?? [])],
        })),
      ),
    ),
    ...[...book.accounts.keys()]
      .slice(0, 3)
      .map((key) => ({ kind: Kind.listPostings, currency: currencyOf(key), name: nameOf(key) })),
  ].map((query) => ({ ...blankQuery, ...query }));
}

/** The first difference, or null. */
export function booksFault(
  books: ReferenceBooks,
  ask: (operation: number, body: Uint8Array) => Uint8Array,
): string | null {
  for (const [name, book] of books.byName) {
    const open = queriesOf(book).map((query) => ({
      ...query,
      judge: pageJudge(book, query.kind, query, books),
    }));
    while (open.length > 0) {
      const items = open
        .slice(0, 4096)
        .map((query) => ({ kind: query.kind, content: encodeQuery(query) }));
      const body = encodeBookRequest({
        rows: rowsMax,
        chartVersion: 0,
        today: 0,
        book: name,
        poster: "",
        items,
      });
      const reply = ask(BookOperation.read, body);
      const results = decodeResults(reply) ?? [];
      if (results.length === 0 || results.length > items.length || reply.length > 128 * rowsMax)
        return "read_book has a malformed reply";
      for (const { status, content } of results) {
        const query = open.shift()!;
        const fault = status === "ok" ? query.judge(content) : `the status ${status}`;
        if (fault !== null) return `read_book (kind ${query.kind}, "${query.name}") has ${fault}`;
        const { more, next } = decodePage(content)!;
        if (more) open.push({ ...query, ...next });
      }
    }
  }
  return null;
}
