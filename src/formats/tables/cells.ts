/** Parses single values. Nothing is rounded or guessed: a value that could mean two things is an error. */
import { CellError, columnKey, shown } from "./table.ts";

/** Spreadsheets keep a long number as text if it is written as `'123` or `="123"`. */
export function textOf(cell: unknown): string {
  if (cell === undefined || cell === null) return "";
  if (typeof cell === "object") return "[…]";
  const text = String(cell).trim();
  if (text.startsWith("'")) return text.slice(1);
  return text.startsWith('="') && text.endsWith('"') ? text.slice(2, -1) : text;
}

const limits = { 16: 1n << 16n, 32: 1n << 32n, 64: 1n << 64n, 128: 1n << 128n } as const;
export type Bits = keyof typeof limits;

export function wholeNumber(cell: unknown, column: string, bits: Bits): bigint {
  if (cell === "0") return 0n;
  if (typeof cell === "string" && /^\d{1,39}$/.test(cell)) {
    const value = BigInt(cell);
    if (value < limits[bits]) return value;
  }
  const text = textOf(cell);
  const isRounded =
    typeof cell === "number"
      ? cell > Number.MAX_SAFE_INTEGER
      : /^\d([.,]\d+)?e\+?\d+$/i.test(text) ||
        (text.endsWith(".0") && Number(text) > Number.MAX_SAFE_INTEGER);
  if (isRounded) {
    throw new CellError(
      column,
      `${shown(text)} was rounded by a spreadsheet or stored as a float; use the original export, and open long numbers as text.`,
    );
  }
  // Data frames write the integers of a column with gaps as `7.0`. `7.000` could be seven thousand.
  const digits = /^(\d{1,60})(?:\.0)?$/.exec(text)?.[1];
  const value = digits === undefined ? undefined : BigInt(digits);
  if (value !== undefined && value < limits[bits]) return value;
  throw new CellError(
    column,
    `${shown(text)} is not a whole number from 0 to 2^${bits} - 1; write digits only, and amounts in the smallest unit, such as cents.`,
  );
}

/** Returns a parser for `linked|pending`, `none`, or a number. @param flags - `AccountFlags` or `TransferFlags`. */
export function flagReader(flags: object): (cell: unknown, column: string) => number {
  const named = Object.entries(flags).filter(([, bit]) => typeof bit === "number");
  const bits = new Map<string, number>(named.map(([name, bit]) => [columnKey(name), bit]));
  const all = named.reduce((sum, [, bit]) => sum | bit, 0);
  return (cell, column) => {
    if (cell === "none") return 0;
    let value = 0;
    for (const word of textOf(cell).split("|")) {
      const key = columnKey(word);
      const bit = /^\d{0,5}$/.test(word) ? Number(word) : bits.get(key);
      if (bit === undefined || (bit & ~all) !== 0) {
        throw new CellError(
          column,
          `${shown(word)} is not a flag; join these with '|': ${named.map(([name]) => name).join(", ")}.`,
        );
      }
      value |= bit;
    }
    return value;
  };
}
