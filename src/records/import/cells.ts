/** Parses single values. Nothing is rounded or guessed: a value that could mean two things is an error. */
import { readTimestamp } from "../timestamps.ts";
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
    typeof cell === "number" ? cell > Number.MAX_SAFE_INTEGER : /^\d([.,]\d+)?e\+?\d+$/i.test(text);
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
    `${shown(text)} is not a whole number from 0 to 2^${bits} - 1; write digits only, without separators.`,
  );
}

/**
 * Returns a parser for ascending timestamps. It parses the date once per second, not once per row.
 * @param assumeUtc - Accepts a time without a zone, as converters print those of Parquet. Only a digest makes that safe.
 */
export function timeReader(assumeUtc: boolean): (cell: unknown, column: string) => bigint {
  let second = "";
  let secondNs = 0n;
  return (cell, column) => {
    const text = textOf(cell);
    const exported = /^(.{19})\.(\d{9})Z$/.exec(text);
    if (exported?.[1] === second) return secondNs + BigInt(exported[2]!);
    const ns = typeof cell === "bigint" ? cell : readTime(text, assumeUtc);
    if (ns === undefined || ns < 1n || ns >= 2n ** 63n) {
      throw new CellError(
        column,
        `${shown(text)} is not a time with a zone; write it as 2026-12-01T09:30:00.123456789Z, or in nanoseconds since 1970.`,
      );
    }
    if (exported !== null) [second, secondNs] = [exported[1]!, ns - BigInt(exported[2]!)];
    return ns;
  };
}

function readTime(text: string, assumeUtc: boolean): bigint | undefined {
  // A shorter number is more likely seconds or milliseconds than a day in 1970.
  if (/^\d{18,19}$/.test(text)) return BigInt(text);
  // Databases write `2026-12-01 09:30:00+00`, or `+0000`.
  const iso = text
    .replace(" ", "T")
    .replace(/([+-]\d\d)(\d\d)?$/, (_, hours, minutes = "00") => `${hours}:${minutes}`);
  return readTimestamp(iso) ?? (assumeUtc ? readTimestamp(`${iso}Z`) : undefined);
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
