/**
 * Sheets as CSV and results as JSON, in pieces, so that a list of any length streams.
 *
 * Invariant: neither a terminal nor a spreadsheet executes a user's text. Only JSON also keeps every text exactly.
 */
import type { Items, Sheet } from "./sheets.ts";

/** What moves a cursor or reorders a line, except tabs and line feeds. Joiners stay: many scripts need them. */
const controls = /(?![\t\n])[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;
/** A spreadsheet that expects another separator ignores our quotes, so a cell may also begin within a text. */
const formulaStart = /(^|[;\t\n])(?=[\p{Zs}\p{Cf}"]*[=+\-@＝＋－＠])/gu;
const guardedStart = /(^|[;\t\n])'(?=[\p{Zs}\p{Cf}"]*[=+\-@＝＋－＠])/gu;

const withoutControls = (text: string): string =>
  text.replaceAll("\r\n", "\n").replace(controls, "\ufffd");

export const oneLine = (text: string): string => withoutControls(text).replace(/[\t\n]/g, " ");

/** A text as a cell of any CSV file that we write. Not for numbers: a negative amount must stay a number. */
export function csvCell(text: string): string {
  const inert = withoutControls(text).replace(formulaStart, "$1'");
  return /[",;\t\n]|^ | $/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}

/** The text of which this may be the CSV cell. An apostrophe that the text had in such a place is lost too. */
export const withoutGuards = (cell: string): string => cell.replace(guardedStart, "$1");

export async function* csvText<Item>(
  sheet: Sheet<Item>,
  items: Items<Item>,
): AsyncGenerator<string> {
  const isFigure = sheet.columns.map((column) => sheet.figures.includes(column));
  yield `${sheet.columns.join(",")}\n`;
  for await (const item of items) {
    for (const row of sheet.rowsOf(item)) {
      yield `${row.map((cell, at) => (isFigure[at] ? cell : csvCell(cell))).join(",")}\n`;
    }
  }
}

export function jsonLine(value: unknown): string {
  return JSON.stringify(value).replace(
    controls,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** An array with one item per line. */
export async function* jsonText(items: Items<unknown>): AsyncGenerator<string> {
  let separator = "";
  yield "[";
  for await (const item of items) {
    yield `${separator}\n${jsonLine(item)}`;
    separator = ",";
  }
  yield "\n]\n";
}

/** Ends an output that broke off. Its quote stays open, so that no strict parser accepts it. */
export const incomplete = '"INCOMPLETE: the output ends early; ask for it again\n';

/** Characters. */
const chunkSize = 64 * 1024;

/** Joins pieces for fewer writes. A refused query thus fails before its header is written. */
export async function* inChunks(pieces: AsyncIterable<string>): AsyncGenerator<string> {
  let chunk = "";
  for await (const piece of pieces) {
    chunk += piece;
    if (chunk.length < chunkSize) continue;
    yield chunk;
    chunk = "";
  }
  if (chunk !== "") yield chunk;
}
