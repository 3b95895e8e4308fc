// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { csvCell, csvText, oneLine } from "./text-forms.ts";

/** The rules, without the shortcut for ordinary texts. */
const inert = (text: string): string =>
  text.replaceAll("\r\n", "\n").replace(/(?![\t\n])[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu, "\ufffd");

function guarded(text: string): string {
  const cell = inert(text).replace(/(^|[;\t\n])(?=[\p{Zs}\p{Cf}"]*[=+\-@＝＋－＠])/gu, "$1'");
  return /[",;\t\n]|^ | $/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
}

test("no character slips through the shortcut, wherever it stands", () => {
  const wrong: string[] = [];
  for (let code = 0; code <= 0xffff; code += 1) {
    const one = String.fromCharCode(code);
    for (const text of [`${one}=1`, `a${one}=1`, `a${one}`]) {
      const line = inert(text).replace(/[\t\n]/g, " ");
      if (csvCell(text) !== guarded(text) || oneLine(text) !== line) wrong.push(text);
    }
  }
  expect(wrong).toEqual([]);
});

test("a cell depends neither on the row above it nor on a figure with the same text", async () => {
  const text = fc.constantFrom("", "a", "-1", "=1", "a;=1", "a,b", " a", "\u{e0001}=1");
  const sheet = { columns: ["a", "b", "c"], figures: ["b"], rowsOf: (rows: string[][]) => rows };
  const items = fc.array(fc.array(fc.tuple(text, fc.constantFrom("", "-1"), text)));
  const property = fc.property(items, async (all) => {
    let csv = "";
    for await (const piece of csvText(sheet, all)) csv += piece;
    const lines = all.flat().map(([a, b, c]) => `${guarded(a)},${b},${guarded(c)}\n`);
    expect(csv).toBe(`a,b,c\n${lines.join("")}`);
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});

test("an item with many rows leaves in pieces, so that a large file never lies in one string", async () => {
  const rows = Array.from({ length: 1000 }, (_, at) => [String(at).padEnd(1000, "x")]);
  const sheet = { columns: ["a"], figures: [], rowsOf: (all: string[][]) => all };
  const pieces: string[] = [];
  for await (const piece of csvText(sheet, [rows])) pieces.push(piece);
  expect(pieces.join("")).toBe(`a\n${rows.join("\n")}\n`);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(100_000);
});
