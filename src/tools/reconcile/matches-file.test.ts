// @module-tag quick
/** The file of matches is written, edited as spreadsheets and people do, and read back. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { afterAll, expect, test } from "vitest";
import type { Money } from "../../protocol/books/values.ts";
import type { Group } from "./items.ts";
import { MatchesFile, rowIds, writeMatches } from "./matches-file.ts";

const folder = mkdtempSync(join(tmpdir(), "pacioli-matches-"));
afterAll(() => rmSync(folder, { recursive: true }));

const money = (units: bigint) => `${units} JPY` as Money;
const usual = { day: 20_000, references: [], mentions: [] };
const row = (line: number, units: bigint, memo = "=1+1") => ({
  ...usual,
  line,
  units,
  memo,
  reference: "@x",
});
const entry = (key: string, units: bigint) => ({
  ...usual,
  key,
  units,
  memo: 'a;"b",\n-c',
  reverses: undefined,
});
const sides: Group = {
  rows: [row(2, 5n), row(3, 5n)],
  entries: [entry("007", 2n), entry("+1e3", 3n), entry("c", 5n), entry("d", -5n)],
};

/** @param labels - For the lines in their order, separated by commas. */
async function edited(labels: string): Promise<string[][]> {
  const path = join(folder, "open.csv");
  rmSync(path, { force: true });
  await writeMatches(path, [["open", [sides]]], rowIds(sides.rows), money);
  const names = ["match", ...labels.split(",")];
  return (parse(readFileSync(path), { bom: true }) as string[][]).map((cells, at) =>
    cells.with(1, names[at] ?? ""),
  );
}

const saved = (lines: string[][], delimiter = ","): string =>
  lines
    .map((cells) => cells.map((cell) => `"${cell.replaceAll('"', '""')}"`).join(delimiter))
    .join("\r\n");

async function read(content: string | Buffer, all = sides): Promise<string[]> {
  const path = join(folder, "matches.csv");
  writeFileSync(path, content);
  const file = await MatchesFile.read(path, rowIds(all.rows), money);
  return file
    .matchesIn(all)
    .map(({ rows, entries }) =>
      [...rows.map(({ line }) => line), ...entries.map(({ key }) => key).sort()].join(" "),
    );
}

test("no text becomes a formula", async () => {
  const lines = await edited("");
  expect(lines[1]!.slice(8)).toEqual(["'@x", "", "'=1+1"]);
  expect(lines[4]!.slice(8)).toEqual(["", "'+1e3", 'a;"b",\n\'-c']);
  expect(await read(saved(lines))).toEqual([]);
});

test("it survives a spreadsheet that reorders it and rewrites all but two columns", async () => {
  const [header, ...lines] = await edited("Dépôt,,dépôt ,DÉPÔT");
  const rewritten = lines.map((cells) => cells.map((cell, at) => (at < 2 ? cell : "1,0E+03")));
  const table = [header!, ...rewritten.reverse()].map((cells) => cells.toReversed());
  for (const content of [
    `\ufeff${saved(table)}`,
    `sep=;\r\n${saved(table, ";")}\r\n;;;\r\n`,
    Buffer.from(`\ufeff${saved(table, "\t")}`, "utf16le"),
  ])
    expect(await read(content)).toEqual(["2 +1e3 007"]);
});

test("equal rows are told apart, and entries may cancel each other", async () => {
  expect(await read(saved(await edited("1,2,1,1,2")))).toEqual(["2 +1e3 007", "3 c"]);
  expect(await read(saved(await edited(",,,,x,x")))).toEqual(["c d"]);
});

test("the sums are those of the statement and the books, whatever the file says", async () => {
  const lines = await edited("1,,1");
  lines[3]![5] = "5";
  await expect(read(saved(lines))).rejects.toThrow(
    "line 2: the match '1' has 5 JPY in the statement, but 2 JPY in the books",
  );
});

test("rows may move and be added, but a changed or missing one is noticed", async () => {
  const text = saved(await edited("1,,1,1"));
  const rows = [row(2, 9n), row(7, 5n), row(8, 5n)];
  expect(await read(text, { ...sides, rows })).toEqual(["7 +1e3 007"]);
  for (const other of [[], [row(3, 6n)], [row(3, 5n, "Other")], [{ ...row(3, 5n), day: 20_001 }]]) {
    await expect(read(text, { ...sides, rows: [row(2, 5n), ...other] })).rejects.toThrow(
      "line 3: the statement has no such row",
    );
  }
  await expect(read(text, { ...sides, entries: sides.entries.slice(1) })).rejects.toThrow(
    "line 4: the account has no such entry",
  );
});

test("a damaged file is refused with the cause", async () => {
  const lines = await edited("1,,1,1");
  const withCell = (at: number, cell: string) => saved(lines.with(1, lines[1]!.with(at, cell)));
  for (const [content, words] of [
    ["PK\x03\x04", "save it as CSV"],
    ["id,match,Match\n", "two columns"],
    [saved([...lines, lines[1]!.with(1, "2")]), "line 2 has the same id"],
    [withCell(0, ""), "is no id"],
    [withCell(0, `entry-2024-02-31-${"0".repeat(16)}`), "is no id"],
    [withCell(1, "x".repeat(41)), "too long"],
    [Buffer.from(withCell(1, "ä"), "latin1"), "is not valid UTF-8; save it as UTF-8."],
  ] as const)
    await expect(read(content), words).rejects.toThrow(words);
});
