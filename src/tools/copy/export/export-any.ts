/**
 * Exports plain rows or books, so that the timestamp of either file serves for the other.
 *
 * Invariant: a snapshot of accounts or transfers ends no earlier than the newest record of any book, even if that has no
 * plain row. An import can thus tell that a file of books lacks a later freeze or lock.
 */
import { listBooks } from "../../../books/reads/list-books.ts";
import { senderOf } from "../../../client/raw-requests.ts";
import type { Source } from "../history/snapshot.ts";
import { isTigerBeetle } from "../tigerbeetle.ts";
import { exportBooks, outsideLists } from "./export-books.ts";
import { type Exported, type ExportOptions, exportFile } from "./export-file.ts";

export interface AnyExport extends Omit<ExportOptions, "what" | "booksLatest"> {
  readonly what: ExportOptions["what"] | "books";
}

/** @throws {UserError | RequestError} */
export async function exportAny(
  source: Source,
  { what, ...options }: AnyExport,
): Promise<Exported> {
  if (what === "books") return exportBooks(source, options);
  const { names, latest } = (await isTigerBeetle(source))
    ? { names: [], latest: 0n }
    : await listBooks(senderOf(source)!);
  let { until } = options;
  if (until !== undefined && until < latest)
    until = await outsideLists(senderOf(source)!, names, until);
  return exportFile(source, {
    ...options,
    until,
    what,
    booksLatest: what === "balances" ? 0n : latest,
  });
}
