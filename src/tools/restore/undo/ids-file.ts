/**
 * Reads what an undo must remove, from any file that list-forms.ts can open. A row names a transfer by its id, or else
 * an entry by its `key` and perhaps its `book`.
 *
 * Invariant: a line that may hold an id or a key is read or refused, never skipped. A skipped one would leave a mistake behind.
 */

import { formatCount } from "../../../core/count-text.ts";
import { UserError } from "../../../core/user-error.ts";
import { withoutGuards } from "../../../formats/sheets/text-forms.ts";
import { textOf, wholeNumber } from "../../../formats/tables/cells.ts";
import { summaryColumn } from "../../../formats/tables/summary.ts";
import {
  CellError,
  columnKey,
  errorAt,
  type RawRow,
  shown,
} from "../../../formats/tables/table.ts";
import { bookNamePattern, isObject } from "../../../protocol/books/chart.ts";
import { bookLimits } from "../../../protocol/books/format.ts";
import { isBookId } from "../../copy/book-rows.ts";
import { entryId, IdSet } from "./id-set.ts";
import { isIdColumn, isKeyColumn, openList } from "./list-forms.ts";

/** Each takes about 100 bytes of memory. */
const idsMax = 5_000_000;

/** Records of an export, and rows of an undo's own list, that are neither a transfer nor an entry. */
const otherKinds = /^(?:chart|lock|settings|account|locked_period|now_open|now_closed)$/;

export interface ListOptions {
  /** Of the keys whose row names none. */
  readonly book?: string | undefined;
  /** It applies to a file without a byte order mark. */
  readonly encoding?: string | undefined;
  readonly warn?: (text: string) => void;
}

/** What `psql` prints around its rows, and comments. `#12` may mean the id 12. */
const decoration = /^(?:-[-+]+$|\(\d+ rows?\)$|#(?!\d))/;

/** @throws {UserError} */
export async function readIds(path: string, options: ListOptions = {}): Promise<IdSet> {
  const table = await openList(path, options.encoding);
  const ids = new IdSet();
  let others = 0;
  let names: readonly string[] | null = null;
  let column = 0;
  for await (const { rows } of table.pages()) {
    for (const written of rows) {
      const row = withoutEnvelope(written);
      try {
        // An expiry goes away with its hold.
        if (isExpiry(row) || isSummary(row)) continue;
        if (isOtherKind(row)) {
          others += 1;
          continue;
        }
        if (row.names !== names) column = idColumnOf(row.names);
        names = row.names;
        if (textOf(row.cells[column]) === "" && names.some(isKeyColumn)) {
          addEntry(ids, row, options.book, table.keepsTexts);
          continue;
        }
        const id = idOf(row, column);
        if (id === null) continue;
        if (textOf(cellOf(row, "key")) !== "" && !isBookId(id))
          throw new CellError(
            "id",
            "the row names both a transfer and an entry; delete the column id or key.",
          );
        ids.add(id);
      } catch (error) {
        throw error instanceof CellError ? errorAt(table, row.line, null, error.message) : error;
      }
    }
    if (ids.size > idsMax) {
      throw new UserError(
        `'${path}' has more than ${formatCount(idsMax)} ids and keys; restore to before them with --until instead.`,
      );
    }
  }
  if (ids.size === 0) {
    throw new UserError(
      `'${path}' names no transfer or entry; write one id per line, or copy rows of an export.`,
    );
  }
  if (others > 0) {
    options.warn?.(
      `the accounts, charts, locks and settings in '${path}' (${formatCount(others)}) stay; an undo removes only transfers and entries.`,
    );
  }
  return ids;
}

function cellOf({ names, cells }: RawRow, column: string): unknown {
  return cells[names.findIndex((name) => columnKey(name) === column)];
}

/** An event of `pacioli feed` has an id of its own, and its transfer or record in `data`. */
function withoutEnvelope(row: RawRow): RawRow {
  const data = row.cells[row.names.indexOf("data")];
  if (!row.names.includes("cursor") || !isObject(data)) return row;
  const fields = { type: cellOf(row, "type"), book: cellOf(row, "book"), ...data };
  return { line: row.line, names: Object.keys(fields), cells: Object.values(fields) };
}

/** Of an export or a feed. A table of the user's may have such a `type` too. */
const isExpiry = (row: RawRow): boolean =>
  cellOf(row, "type") === "expiry" &&
  (cellOf(row, "recorded") ?? cellOf(row, "timestamp")) !== undefined;

const isSummary = ({ names }: RawRow): boolean =>
  names.includes(summaryColumn) && !names.some((name) => isIdColumn(name) || isKeyColumn(name));

function isOtherKind(row: RawRow): boolean {
  if (!otherKinds.test(textOf(cellOf(row, "type") ?? cellOf(row, "change")))) return false;
  // A table of the user's may have such a `type` beside an id or a key.
  const hasNone = row.names.every(
    (name, at) => !(isIdColumn(name) || isKeyColumn(name)) || textOf(row.cells[at]) === "",
  );
  return hasNone || cellOf(row, "debitsposted") !== undefined;
}

function idColumnOf(names: readonly string[]): number {
  if (names.some((name) => columnKey(name) === "debitsposted")) {
    throw new CellError("id", "this is an account; give the ids of transfers.");
  }
  if (names.filter(isIdColumn).length === 1) return names.findIndex(isIdColumn);
  if (!names.some(isIdColumn) && names.some(isKeyColumn)) return -1;
  throw new CellError(
    "id",
    "exactly one column must be named id or transfer_id, or one must be named key; rename the columns.",
  );
}

/** What a key in CSV may stand for: our exports and spreadsheets guard some with an apostrophe, and people add spaces. */
const spellingsOf = (key: string): string[] => [
  key,
  withoutGuards(key),
  key.trim(),
  textOf(key),
  key.replace(/^'/, ""),
];

function addEntry(ids: IdSet, row: RawRow, otherBook: string | undefined, isExact: boolean): void {
  const { names, cells } = row;
  const book = textOf(cellOf(row, "book")) || otherBook;
  const key = cellOf(row, "key");
  if (book !== undefined && !bookNamePattern.test(book))
    throw new CellError("book", `${shown(book)} is not the name of a book; correct it.`);
  const written = typeof key !== "string" ? [] : isExact ? [key] : spellingsOf(key);
  const spellings = [...new Set(written.map((each) => each.normalize()))].filter(
    (each) => each !== "" && Buffer.byteLength(each) <= bookLimits.keyBytes,
  );
  const isCut = cells.slice(names.length).some((extra) => textOf(extra) !== "");
  if (isCut || spellings.length === 0) {
    throw new CellError(
      "key",
      "this is not one key of an entry; put the key in quotes, or delete the line.",
    );
  }
  if (book !== undefined && spellings.length === 1) ids.entries.add(entryId(book, spellings[0]!));
  else ids.looseKeys.set(entryId(book ?? "", String(key)), { book, spellings });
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
      `${shown(textOf(cell))} is not an id; write it in digits only, or begin a list of keys with the line 'key'.`,
    );
  }
  const id = wholeNumber(cell, "id", 128);
  // An expiry is no transfer, and goes away with its hold.
  return id === 0n && cells.some((cell) => textOf(cell) === "two_phase_expired") ? null : id;
}
