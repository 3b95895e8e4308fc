/** CSV (RFC 4180, with LF line ends) and JSON Lines. Both write integers of more than 32 bits as decimal text. */
import { type Column, decimal, timeWriter } from "./columns.ts";
import type { Encoder } from "./formats.ts";
import { summaryColumn } from "./summary.ts";

/**
 * A text cell. An apostrophe keeps a spreadsheet from running it as a formula. Numbers do not pass through here: a
 * negative balance must stay a number.
 */
export function csvText(text: string): string {
  const inert = /^\s*[=+\-@]|^[\t\r]/.test(text) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}

/** @param escapeText - Its results are cached: text columns have few distinct values. */
function cellWriter<Row>(
  column: Column<Row>,
  escapeText: (text: string) => string,
): (row: Row) => string {
  switch (column.kind) {
    case "wide":
    case "u64":
      return (row) => decimal(column.get(row));
    case "u32":
      return (row) => String(column.get(row));
    case "time": {
      const write = timeWriter();
      return (row) => write(column.get(row));
    }
    case "text": {
      const escaped = new Map<string, string>();
      return (row) => {
        const text = column.get(row);
        if (!escaped.has(text)) escaped.set(text, escapeText(text));
        return escaped.get(text)!;
      };
    }
  }
}

/** A line is `before[0] cell[0] before[1] cell[1] … end(summary)`. */
function lineEncoder<Row>(
  head: string,
  before: readonly string[],
  cells: readonly ((row: Row) => string)[],
  end: (summary: string) => string,
): Encoder<Row> {
  const plainEnd = end("");
  let unwritten = head;
  const take = (text: string): Uint8Array => {
    const bytes = Buffer.from(unwritten + text);
    unwritten = "";
    return bytes;
  };
  return {
    encode(rows, summary) {
      let text = "";
      for (let index = 0; index < rows.length; index += 1) {
        const row = rows[index]!;
        for (let at = 0; at < cells.length; at += 1) text += before[at]! + cells[at]!(row);
        text += index === rows.length - 1 ? end(summary) : plainEnd;
      }
      return take(text);
    },
    finish: () => take(""),
  };
}

export function csvEncoder<Row>(columns: readonly Column<Row>[]): Encoder<Row> {
  return lineEncoder(
    `${[...columns.map(({ name }) => name), summaryColumn].map(csvText).join(",")}\n`,
    columns.map((_, at) => (at === 0 ? "" : ",")),
    columns.map((column) => cellWriter(column, csvText)),
    (summary) => `,${csvText(summary)}\n`,
  );
}

export function jsonlEncoder<Row>(columns: readonly Column<Row>[]): Encoder<Row> {
  const quotes = columns.map(({ kind }) => (kind === "u32" || kind === "text" ? "" : '"'));
  return lineEncoder(
    "",
    columns.map(
      ({ name }, at) => `${at === 0 ? "{" : `${quotes[at - 1]},`}"${name}":${quotes[at]}`,
    ),
    columns.map((column) => cellWriter(column, JSON.stringify)),
    // Every line has the key, because readers take the columns from the first lines.
    (summary) => `${quotes.at(-1)},"${summaryColumn}":${JSON.stringify(summary)}}\n`,
  );
}
