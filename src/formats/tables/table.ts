/** An input file as a stream of rows of unparsed cells, whatever its format, and errors that name a place in it. */
import { UserError } from "../../core/user-error.ts";

export interface RawRow {
  /** The line on which the row begins. In Parquet, the row's number. Both count from 1. */
  readonly line: number;
  /** Rows with the same columns share this array. */
  readonly names: readonly string[];
  /** Strings, except in JSON and Parquet. */
  readonly cells: readonly unknown[];
}

export interface Table {
  readonly path: string;
  /** What `RawRow.line` counts. */
  readonly unit: "line" | "row";
  /** Absent if the format has no header line. */
  readonly headerLine?: number | undefined;
  /** The columns that have a floating-point type. */
  readonly inexact?: readonly string[];
  /** Reads the file from its beginning. `share` is the part of it that has been read, 0 to 1. */
  pages(): AsyncGenerator<{ readonly rows: readonly RawRow[]; readonly share: number }>;
}

/** `Debit Account ID`, `debitAccountId` and `debit-account-id` all mean `debit_account_id`. */
export function columnKey(name: string): string {
  return name.toLowerCase().replace(/[\s_-]/g, "");
}

/** A problem with one value. The code that knows the row adds the place. */
export class CellError extends Error {
  constructor(
    readonly column: string,
    message: string,
  ) {
    super(message);
  }
}

export function errorAt(
  table: Pick<Table, "path" | "unit">,
  line: number,
  column: string | null,
  text: string,
): UserError {
  const place = `${table.unit} ${line}${column === null ? "" : `, column ${column}`}`;
  return new UserError(`'${table.path}', ${place}: ${text}`);
}

const shownMax = 60;

/** A value from a file, short enough for a message. */
export function shown(value: unknown): string {
  const text = typeof value === "object" ? "[…]" : String(value);
  return `'${text.length > shownMax ? `${text.slice(0, shownMax)}…` : text}'`;
}
