/** CSV (RFC 4180, with LF line ends) and JSON Lines. Both write integers of more than 32 bits as decimal text. */
import { assert } from "../../../core/assert.ts";
import { putAscii, putDecimal, putTime } from "../../../formats/digits.ts";
import { csvCell } from "../../../formats/sheets/text-forms.ts";
import { summaryColumn } from "../../../formats/tables/summary.ts";
import { type Column, cellSizeMax, type PutCell } from "../columns.ts";
import { recordWords } from "../history/page.ts";
import type { Encoder } from "./formats.ts";

/** @param escapeText - Its results are cached: text columns have few distinct values. */
function cellWriter(column: Column, escapeText: (text: string) => string): PutCell {
  switch (column.kind) {
    case "wide":
      return column.put;
    case "u64":
      return (out, to, words, at) => putDecimal(out, to, words, at + column.word, 2);
    case "time":
      return (out, to, words, at) => putTime(out, to, words, at + column.word);
    case "u32": {
      const value = new Uint32Array(1);
      return (out, to, words, at) => {
        value[0] = column.get(words, at);
        return putDecimal(out, to, value, 0, 1);
      };
    }
    case "text": {
      const escaped = new Map<string, string>();
      return (out, to, words, at) => {
        const text = column.get(words, at);
        let cell = escaped.get(text);
        if (cell === undefined) {
          cell = escapeText(text);
          escaped.set(text, cell);
        }
        return putAscii(out, to, cell);
      };
    }
  }
}

/** Keys are half of a JSON line, so they are copied four bytes at a time. What follows overwrites the padding. */
function wordsOf(text: string): Int32Array {
  const bytes = Buffer.from(`${text}\0\0\0`);
  return Int32Array.from({ length: bytes.length >> 2 }, (_, index) => bytes.readInt32LE(4 * index));
}

/** A line is `before[0] cell[0] before[1] cell[1] … end(summary)`. */
function lineEncoder(
  head: string,
  before: readonly string[],
  cells: readonly PutCell[],
  end: (summary: string) => string,
): Encoder {
  const plainEnd = end("");
  const fixed = before.map(wordsOf);
  const lineSizeMax = before.join("").length + plainEnd.length + (cells.length + 1) * cellSizeMax;
  let out = new Uint8Array(head.length + lineSizeMax);
  let size = putAscii(out, 0, head);
  const take = (): Uint8Array => {
    const bytes = out.subarray(0, size);
    size = 0;
    return bytes;
  };
  return {
    encode({ words }, summary) {
      let to = size;
      let view = new DataView(out.buffer);
      for (let at = 0; at < words.length; at += recordWords) {
        if (to + lineSizeMax > out.length) {
          const larger = new Uint8Array(2 * out.length);
          larger.set(out);
          out = larger;
          view = new DataView(out.buffer);
        }
        const target = out;
        for (let column = 0; column < cells.length; column += 1) {
          const text = fixed[column]!;
          for (let index = 0; index < text.length; index += 1) {
            view.setInt32(to + 4 * index, text[index]!, true);
          }
          to = cells[column]!(target, to + before[column]!.length, words, at);
        }
        to = putAscii(target, to, at + recordWords === words.length ? end(summary) : plainEnd);
        assert(to <= target.length, "the line fits");
      }
      size = to;
      return take();
    },
    finish: take,
  };
}

export function csvEncoder(columns: readonly Column[]): Encoder {
  return lineEncoder(
    `${[...columns.map(({ name }) => name), summaryColumn].map(csvCell).join(",")}\n`,
    columns.map((_, at) => (at === 0 ? "" : ",")),
    columns.map((column) => cellWriter(column, csvCell)),
    (summary) => `,${csvCell(summary)}\n`,
  );
}

export function jsonlEncoder(columns: readonly Column[]): Encoder {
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
