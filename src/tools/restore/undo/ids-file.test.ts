// @module-tag quick
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cleanUp, temporaryFolder } from "../../../../test/support/processes/server.ts";
import { readU128 } from "./id-set.ts";
import { readIds } from "./ids-file.ts";

afterAll(cleanUp);

async function idsIn(content: string | Buffer, encoding?: string): Promise<bigint[]> {
  const path = join(temporaryFolder(), "ids");
  writeFileSync(path, content);
  return Array.from((await readIds(path, { encoding })).pages(1), (words) => readU128(words, 0));
}

const big = 2n ** 127n + 1n;
const exported = (type: string, id: bigint): string =>
  `2026-12-01T09:30:00.000000001Z,${type},${id},1,2,50,0,1,1,none,0,0,0,0,\n`;

test.each([
  ["a list with a repeated id", `7\n${big}\n7`],
  ["comments, quotes and empty lines", `# payouts, twice\n\n 7 # Monday, 9:30\n"${big}",\n`],
  ["UTF-16", Buffer.from(`\ufeff7\r\n${big}\r\n`, "utf16le")],
  ["a table with a title", `Wrong payouts\n\nAmount;Transfer ID\n5;7\n6;'${big}\n`],
  ["the output of psql", ` id | amount\n----+-------\n  7 | 5\n ${big} | 6\n(2 rows)\n`],
  [
    "lines of an export",
    exported("single_phase", 7n) +
      exported("two_phase_pending", big) +
      exported("two_phase_expired", 0n),
  ],
  ["JSON Lines", `{"id":"7"}\n{"amount":5,"id":${big}}\n`],
])("reads %s", async (_, content) => {
  expect(await idsIn(content)).toEqual([7n, big]);
});

test("a list in a code page is refused until its encoding is named", async () => {
  const list = Buffer.from("7 # Gebühr\n", "latin1");
  await expect(idsIn(list)).rejects.toThrow("--encoding");
  expect(await idsIn(list, "windows-1252")).toEqual([7n]);
});

test("ids before a header are not taken for a title", async () => {
  expect(await idsIn("7\nid\n8\n")).toEqual([7n, 8n]);
});

test.each([
  ["", /names no transfer/],
  ["id\n", /names no transfer/],
  ["7\n1,234\n", /line 2: '1,234' is not one id/],
  ["transfer 7\n8\n", /line 1: 'transfer 7' is not an id/],
  ["#7\n8\n", /line 1: '#7' is not an id/],
  ["1.70141E+38\n", /rounded by a spreadsheet/],
  ["id,transfer_id\n1,7\n", /exactly one column/],
  ["id,debits_posted\n1,7\n", /this is an account/],
])("refuses %j", async (content, message) => {
  await expect(idsIn(content)).rejects.toThrow(message);
});
