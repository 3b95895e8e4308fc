/** Reads every book of an idle replica page by page, and has the reference model judge each page. */
import type { Book } from "../../reference/books/book.ts";
import type { ReferenceBooks } from "../../reference/books/books.ts";
import { readFault } from "../../reference/books/reads.ts";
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
  return [
    ...[Kind.readBook, Kind.listRecords, Kind.listNames, Kind.listEntries].map((kind) => ({
      kind,
    })),
    { kind: Kind.listEntries, flags: 1, knownAt },
    ...book.ledgers.flatMap((_, currency) =>
      [{}, past, { ...past, knownAt }].map((period) => ({
        kind: Kind.listTotals,
        currency,
        ...period,
      })),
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
    for (const open = queriesOf(book); open.length > 0; ) {
      const items = open.map((query) => ({ kind: query.kind, content: encodeQuery(query) }));
      const body = encodeBookRequest({
        rows: rowsMax,
        chartVersion: 0,
        today: 0,
        book: name,
        poster: "",
        items,
      });
      const reply = ask(BookOperation.read, body);
      const fault = readFault(books, body, reply);
      if (fault !== null) return fault;
      for (const { content } of decodeResults(reply)!) {
        const { more, next } = decodePage(content)!;
        const query = open.shift()!;
        if (more) open.push({ ...query, ...next });
      }
    }
  }
  return null;
}
