/** Finds the rows of a bookkeeper's CSV file, and their cells by column. journal-values.ts says what they mean. */
import { UserError } from "../../core/user-error.ts";
import { textOf } from "../import/cells.ts";
import { openTable } from "../import/open-table.ts";
import { columnKey, errorAt, type RawRow, shown, type Table } from "../import/table.ts";
import { type CsvLayout, delimiters, lineEnd, type TextFile } from "../import/text-tables.ts";

/** All rows are held in memory, because they are checked and sorted before the first is booked. */
const rowsMax = 1_000_000;
const charactersMax = 128 * 2 ** 20;

const spellings = {
  date: ["date", "bookingdate", "postingdate"],
  debit: ["debit", "debitaccount"],
  credit: ["credit", "creditaccount"],
  amount: ["amount"],
  currency: ["currency"],
  memo: ["memo", "description"],
};
type Column = keyof typeof spellings;
const columns = Object.keys(spellings) as Column[];
const required = ["date", "debit", "credit", "amount"] as const;

export interface WrittenRow extends Readonly<Record<Column, string>> {
  readonly line: number;
}

export interface FileRules {
  /** For a file that is neither UTF-8 nor UTF-16. */
  readonly encoding?: string | undefined;
  readonly skipUnknownColumns?: boolean | undefined;
}

/** The currency in `Amount (EUR)`. */
const unitIn = (name: string): string | undefined =>
  /^amount ?[([](.+)[)\]]$/i.exec(name.trim())?.[1];

function columnOf(written: string): Column | undefined {
  const name = written.replace(/["']/g, "");
  const key = unitIn(name) === undefined ? columnKey(name) : "amount";
  return columns.find((column) => spellings[column].includes(key));
}

function noHeader(path: string): UserError {
  return new UserError(
    `'${path}' has no CSV header; add a line that names the columns date, debit, credit, amount and memo.`,
  );
}

function findHeader({ path, head }: TextFile): CsvLayout {
  for (const [index, line] of head.split(lineEnd).entries()) {
    for (const delimiter of delimiters) {
      const found = line.split(delimiter).map(columnOf);
      // One may be missing, for a message that names it.
      if (required.filter((column) => !found.includes(column)).length > 1) continue;
      return { line: index + 1, delimiter, rowCellsMin: required.length };
    }
  }
  throw noHeader(path);
}

function readHeader(
  table: Table,
  names: readonly string[],
  rules: FileRules,
): (Column | undefined)[] {
  const fault = (column: string, text: string) => errorAt(table, table.headerLine!, column, text);
  const header = names.map(columnOf);
  const missing = required.find((column) => !header.includes(column));
  if (missing !== undefined) {
    throw fault(
      missing,
      "the column is missing; each row needs a date, a debit account, a credit account and an amount.",
    );
  }
  for (const [at, column] of header.entries()) {
    if (column !== undefined && header.indexOf(column) < at) {
      throw fault(shown(names[at]), `two columns give the ${column}; remove one.`);
    }
    if (column !== undefined || names[at]!.trim() === "" || rules.skipUnknownColumns) continue;
    throw fault(
      shown(names[at]),
      `the columns are ${columns.join(", ")}; rename this one, or add --skip-unknown-columns.`,
    );
  }
  return header;
}

const looksLikeRow = (text: string): boolean =>
  /\d[-/. ]\w{1,9}[-/. ]\d|\d{8}|\d, \d{4}/.test(text) &&
  delimiters.some((delimiter) => text.split(delimiter).length >= required.length);

function shapeFault({ names, cells }: RawRow, amountAt: number): string | null {
  // `12,50` may have pushed an empty cell out of the row.
  const isShifted = cells.length > names.length && /^\d/.test(textOf(cells[amountAt + 1]));
  const named = names.findLastIndex((name) => name.trim() !== "") + 1;
  if (isShifted || cells.slice(named).some((cell) => textOf(cell) !== "")) {
    return "the row has more values than the header has names; put quotes around values that contain the separator.";
  }
  // A stray quote ends at the next one, however many rows later.
  if (cells.some((cell) => String(cell).split("\n").slice(1).some(looksLikeRow))) {
    return "a quoted value contains what looks like the next row; close the quote, or write the value on one line.";
  }
  return null;
}

/** Programs differ in the spaces, line ends and accents that they save. */
const plain = (text: string): string => text.replace(/\s+/g, " ").trim().normalize();

function rowOf(table: Table, header: readonly (Column | undefined)[], raw: RawRow): WrittenRow {
  const { line, names, cells } = raw;
  const amountAt = header.indexOf("amount");
  const fault = shapeFault(raw, amountAt);
  if (fault !== null) throw errorAt(table, line, null, fault);
  const row = { line, date: "", debit: "", credit: "", amount: "", currency: "", memo: "" };
  for (const column of columns) {
    const cell = String(cells[header.indexOf(column)] ?? "");
    // A memo may begin with a real apostrophe.
    row[column] = plain(column === "memo" && /^\s*'\p{L}/u.test(cell) ? cell : textOf(cell));
    if (!cell.includes("\ufffd")) continue;
    throw errorAt(
      table,
      line,
      column,
      `${shown(cell)} has an unreadable character; save the file as UTF-8, or name its encoding, such as --encoding=windows-1252.`,
    );
  }
  const empty = required.find((column) => row[column] === "");
  if (empty !== undefined) {
    throw errorAt(
      table,
      line,
      empty,
      "the value is missing; fill it in, or delete the row if it is a total or a note.",
    );
  }
  const unit = unitIn(names[amountAt]!);
  if (unit !== undefined && row.currency !== "" && row.currency !== unit) {
    throw errorAt(
      table,
      line,
      "currency",
      `the header says ${shown(unit)}; correct one of the two.`,
    );
  }
  row.currency ||= unit ?? "";
  return row;
}

/** @throws {UserError} */
export async function readJournalFile(path: string, rules: FileRules): Promise<WrittenRow[]> {
  const table = await openTable(path, false, findHeader, rules.encoding);
  if (table.headerLine === undefined) throw noHeader(path);
  const rows: WrittenRow[] = [];
  let header: (Column | undefined)[] | undefined;
  let characters = 0;
  let mayBeCut = false;
  for await (const page of table.pages()) {
    for (const raw of page.rows) {
      header ??= readHeader(table, raw.names, rules);
      rows.push(rowOf(table, header, raw));
      for (const cell of raw.cells) characters += String(cell).length;
      mayBeCut = header.slice(raw.cells.length).some((column) => column !== undefined);
    }
    if (rows.length > rowsMax || characters > charactersMax) {
      throw new UserError(
        `'${path}' has more than a million rows or 128 MiB; divide it between two dates.`,
      );
    }
  }
  if (!mayBeCut) return rows;
  throw errorAt(
    table,
    rows.at(-1)!.line,
    null,
    "the last row ends early; add its separators, or copy the file again if it was cut short.",
  );
}
