/**
 * Reads the ids of transfers: one per line, or a table with a column of ids, or lines that were cut from an export.
 * A row without an id names an entry, by the columns `key` and `book`.
 *
 * Invariant: a line that may hold an id is read or refused, never skipped. A skipped one would leave a mistake behind.
 */
import { formatCount } from "../../core/count-text.ts";
import { UserError } from "../../core/user-error.ts";
import { transferColumns } from "../../import-export/columns.ts";
import { textOf, wholeNumber } from "../../import-export/import/cells.ts";
import { openTable } from "../../import-export/import/open-table.ts";
import {
  CellError,
  columnKey,
  errorAt,
  type RawRow,
  shown,
} from "../../import-export/import/table.ts";
import {
  type CsvLayout,
  delimiters,
  lineEnd,
  type TextFile,
} from "../../import-export/import/text-tables.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { entryId, IdSet } from "./id-set.ts";

/** Each takes about 100 bytes of memory. */
const idsMax = 5_000_000;

const isIdColumn = (name: string): boolean => /^(transfer)?ids?$/.test(columnKey(name));
const isKeyColumn = (name: string): boolean => columnKey(name) === "key";

/** What `psql` prints around its rows, and comments. `#12` may mean the id 12. */
const decoration = /^(?:-[-+]+$|\(\d+ rows?\)$|#(?!\d))/;

/** @throws {UserError} */
export async function readIds(path: string): Promise<IdSet> {
  // Times are not read, so their zone does not matter.
  const table = await openTable(path, true, layoutOf);
  const ids = new IdSet();
  let names: readonly string[] | null = null;
  let column = 0;
  for await (const { rows } of table.pages()) {
    for (const row of rows) {
      try {
        if (row.names !== names) column = idColumnOf(row.names);
        names = row.names;
        if (textOf(row.cells[column]) === "" && names.some(isKeyColumn)) {
          addEntry(ids, row);
          continue;
        }
        const id = idOf(row, column);
        if (id !== null) ids.add(id);
      } catch (error) {
        throw error instanceof CellError ? errorAt(table, row.line, null, error.message) : error;
      }
    }
    if (ids.size > idsMax) {
      throw new UserError(
        `'${path}' has more than ${formatCount(idsMax)} ids; restore to before them with --until instead.`,
      );
    }
  }
  if (ids.size > 0) return ids;
  throw new UserError(
    `'${path}' names no transfer; write one id per line, or copy rows of an export.`,
  );
}

/** Titles may precede a header. Without a header, the file is read from its first line. */
function layoutOf({ head }: TextFile): CsvLayout {
  for (const [index, line] of head.replace(/["']/g, "").split(lineEnd).entries()) {
    if (/^[\s=]*\d+\s*(?:$|[#,;|])/.test(line)) break;
    for (const delimiter of delimiters) {
      const cells = line.split(delimiter);
      if (cells.some(isIdColumn) || cells.some(isKeyColumn)) return { line: index + 1, delimiter };
      if (/^\s*(?:single|two)_phase/.test(cells[1] ?? "")) {
        return { line: 1, delimiter, names: transferColumns.map(({ name }) => name) };
      }
    }
  }
  return { line: 1, delimiter: ",", names: ["id"] };
}

function idColumnOf(names: readonly string[]): number {
  if (names.some((name) => columnKey(name) === "debitsposted")) {
    throw new CellError("id", "this is an account; give the ids of transfers.");
  }
  if (names.filter(isIdColumn).length === 1) return names.findIndex(isIdColumn);
  if (!names.some(isIdColumn) && names.some(isKeyColumn)) return -1;
  throw new CellError(
    "id",
    "exactly one column must be named id or transfer_id; rename the columns.",
  );
}

function addEntry(ids: IdSet, { names, cells }: RawRow): void {
  const cell = (column: string): unknown =>
    cells[names.findIndex((name) => columnKey(name) === column)];
  // It has the key of its hold, and goes away with it.
  if (cell("type") === "expiry") return;
  const book = textOf(cell("book")) || "main";
  const key = cell("key");
  if (!bookNamePattern.test(book))
    throw new CellError("book", `${shown(book)} is not the name of a book; correct it.`);
  const isCut = cells.slice(names.length).some((extra) => textOf(extra) !== "");
  if (
    typeof key !== "string" ||
    key === "" ||
    isCut ||
    Buffer.byteLength(key.normalize()) > bookLimits.keyBytes
  ) {
    throw new CellError(
      "key",
      "this is not one key of an entry; put the key in quotes, or delete the line.",
    );
  }
  ids.entries.add(entryId(book, key.normalize()));
}

function idOf({ names, cells }: RawRow, column: number): bigint | null {
  const isList = names.length === 1;
  const first = textOf(cells[0]);
  if ((isList || cells.length === 1) && decoration.test(first)) return null;
  const commented = isList ? /^(\d+)\s+#/.exec(first) : null;
  if (isList && commented === null && cells.slice(1).some((cell) => textOf(cell) !== "")) {
    throw new CellError(
      "id",
      `${shown(cells.join())} is not one id; write one per line without separators, or add a header line that names the column id.`,
    );
  }
  const cell = commented?.[1] ?? cells[column];
  if (!/^\d/.test(textOf(cell))) {
    throw new CellError(
      "id",
      `${shown(textOf(cell))} is not an id; write it in digits only, or delete the line.`,
    );
  }
  const id = wholeNumber(cell, "id", 128);
  // An expiry is no transfer, and goes away with its hold.
  return id === 0n && cells.some((cell) => textOf(cell) === "two_phase_expired") ? null : id;
}
