// @module-tag quick
import { parse } from "csv-parse/sync";
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { RegularCsv } from "./regular-csv.ts";

test("the records that it takes are those of csv-parse, and it loses no line", () => {
  const random = new Prng(1);
  const pieces = ["a", "é", ",", ",", '"', '""', '","', '"\n"', "\n", " ", "\u00a0", "\t"];
  let taken = 0;
  for (let round = 0; round < 2000; round += 1) {
    const text = Array.from({ length: 10 }, () => pieces[random.below(pieces.length)]).join("");
    const lines = text.split("\n");
    const records: string[][] = [];
    let used = 0;
    const csv = new RegularCsv(",", (cells, count) => {
      records.push(cells);
      used += count;
    });
    const left = lines.flatMap((line) => csv.take([line]));
    expect([...left, ...csv.open]).toEqual(lines.slice(used));
    if (used === 0) continue;
    const options = {
      record_delimiter: "\n",
      relax_column_count: true,
      relax_quotes: true,
      ltrim: true,
    };
    expect(records, text).toEqual(parse(`${lines.slice(0, used).join("\n")}\n`, options));
    taken += 1;
  }
  expect(taken).toBeGreaterThan(500);
});
