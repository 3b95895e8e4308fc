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

/** Most texts begin with a letter or digit, and have no control, quote, separator or final space. They stay as they are. */
const needsCare = /^[^0-9A-Za-z]|[^ !#-+\--:<-~\xa0-\u2027\u202f-\u2065\u206a-\uffff]| $/;

const withoutControls = (text: string): string =>
  text.replaceAll("\r\n", "\n").replace(controls, "\ufffd");

export const oneLine = (text: string): string =>
  needsCare.test(text) ? withoutControls(text).replace(/[\t\n]/g, " ") : text;

/** A text as a cell of any CSV file that we write. Not for numbers: a negative amount must stay a number. */
export function csvCell(text: string): string {
  if (!needsCare.test(text)) return text;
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
  // Most columns repeat the text above them, so each keeps its last text and cell.
  const texts: string[] = [];
  const cells: string[] = [];
  const cellOf = (text: string, at: number): string => {
    if (text !== texts[at]) cells[at] = isFigure[at] ? text : csvCell(text);
    texts[at] = text;
    return cells[at]!;
  };
  for await (const item of items) {
    let lines = "";
    for (const row of sheet.rowsOf(item)) {
      lines += `${row.map(cellOf).join(",")}\n`;
      // One item may have all rows of a file.
      if (lines.length < chunkSize) continue;
      yield lines;
      lines = "";
    }
    yield lines;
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
