/** Exports plain rows or books, so that the timestamp of either file serves for the other. */
import { listBooks } from "../../books/list-books.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { RequestError } from "../../core/request-error.ts";
import { latestTimestamp, type Source } from "../../history/snapshot.ts";
import { exportBooks } from "./export-books.ts";
import { type Exported, type ExportOptions, exportFile } from "./export-file.ts";

export interface AnyExport extends Omit<ExportOptions, "what"> {
  readonly what: ExportOptions["what"] | "books";
}

/** @throws {UserError | RequestError} */
export async function exportAny(
  source: Source,
  { what, ...options }: AnyExport,
): Promise<Exported> {
  if (what === "books") return exportBooks(source, options);
  const exported = await exportFile(source, { ...options, what });
  if (!exported.hasBookRows) return exported;
  try {
    // Locks and settings may follow the last plain row. Their time names the same plain snapshot.
    const { latest } = await listBooks(senderOf(source)!);
    const until = options.until !== undefined && options.until < latest ? options.until : latest;
    const plain = await latestTimestamp(source);
    return until > plain && plain === exported.until ? { ...exported, until } : exported;
  } catch (error) {
    // The file is complete, and its own timestamp is right too.
    if (error instanceof RequestError) return exported;
    throw error;
  }
}
