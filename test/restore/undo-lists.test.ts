/** Whatever our commands print about entries is a list that `pacioli restore --without` can read. */
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { eventJson } from "../../src/edges/feeds/event-json.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { ChangeList } from "../../src/tools/restore/undo/change-list.ts";
import { readIds } from "../../src/tools/restore/undo/ids-file.ts";
import { bob, chart, line } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";
import { fresh } from "./undo-entries.ts";

const file = fresh();
const keys = ["plain", "=1+1", '-a, "b"; =c', "50% (é)  off", "#12", "007", "'q", '"}{\\', "wide"];
let feed: string;

beforeAll(async () => {
  const ledger = await openLedger(file);
  const books = await openBooks(ledger, { book: "shop" });
  await books.define(chart);
  for (const key of keys) {
    const lines = Array.from({ length: key === "wide" ? 1000 : 2 }, () => line("bank", bob, 1));
    await books.post(key, { date: "2024-05-01", memo: "id,key\n7", tags: { a: "b" }, lines });
  }
  await books.update(bob, { title: "Bob" });
  await books.lock({ through: "2024-01-31" });
  feed = (await ledger.readEvents()).events.map(eventJson).join("\n");
  await ledger.close();
});
afterAll(cleanUp);

/** Each named entry as the one of `keys` that it may mean. */
async function read(text: string) {
  const [path, warnings] = [fresh(), [] as string[]];
  writeFileSync(path, text);
  const ids = await readIds(path, { warn: (warning) => warnings.push(warning) });
  const named = [
    ...Array.from(ids.entries, (id) => id.replace(/^shop /, "")),
    ...Array.from(ids.looseKeys.values(), ({ spellings }) =>
      spellings.filter((key) => keys.includes(key)).join(" or "),
    ),
  ];
  return { named, transfers: ids.size - named.length, warnings };
}

async function printed(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere([...args, `--file=${file}`]);
  expect(status, stderr).toBe(0);
  return stdout;
}

test.each([
  ...["csv", "json", "table"].flatMap((format) => [
    `entries --format=${format}`,
    `statement ${bob} --format=${format}`,
  ]),
  "export",
])("reads 'books %s', also without its first line", async (command) => {
  const text = await printed("books", "--book=shop", ...command.split(" "));
  const whole = { named: keys, transfers: 0, warnings: [] };
  expect(await read(text)).toEqual(whole);
  expect(await read(text.slice(text.indexOf("\n") + 1))).toEqual(whole);
});

test("reads an undo's own list, in which no text can become a formula", async () => {
  const list = new ChangeList(fresh());
  const content = "\u200b=a;@b\t＝c\r+d";
  for (const key of keys) list.add({ change: "removed", book: "shop", key, content });
  const text = readFileSync(await list.save(fresh()), "utf8");
  expect(text).toContain(`,"'-a, ""b"";' =c","'\u200b=a;'@b\t'＝c\ufffd+d",`);
  expect((await read(text)).named.sort()).toEqual(keys.toSorted());
});

test("reads a row of the user's whose type is expiry", async () => {
  expect((await read("type,id\nexpiry,17\n")).transfers).toBe(1);
});

test("reads JSON as jq writes it", async () => {
  const entries: unknown[] = JSON.parse(await printed("books", "--book=shop", "entries", "--json"));
  const spread = (value: unknown) => JSON.stringify(value, null, 2).replaceAll("\n", "\r\n");
  for (const text of [JSON.stringify(entries), spread(entries), entries.map(spread).join("\n")])
    expect((await read(text)).named).toEqual(keys);
});

test("reads an export of books and a feed, and says that their other records stay", async () => {
  const path = `${fresh()}.jsonl`;
  await printed("export", "--what=books", path);
  const warnings = [expect.stringContaining("an undo removes only transfers and entries")];
  expect(await read(readFileSync(path, "utf8"))).toEqual({ named: keys, transfers: 0, warnings });
  expect(await read(feed)).toEqual({ named: keys, transfers: 1016, warnings });
});

test.each([
  ["2024-05-01  a  held  b  posted  bank  x  1.00  USD\n", /line 1: the key .* is not clear/],
  ["2024-05-01 (a) memo\n2024-05-01 no key\n", /line 2: the key .* is not clear/],
  ['{\n"key": "a"\n}\n{\n"key": "b"\n', /line 4: this is not one whole JSON object/],
  ["invoice-1\n", /begin a list of keys with the line 'key'/],
  ["id,book,key\n17,main,a\n", /line 2: the row names both a transfer and an entry/],
  ["key\na,b\n", /line 2: this is not one key/],
  ['{"type":"lock","through":"2024-01-31"}\n', /names no transfer or entry/],
])("refuses %j", async (text, message) => {
  await expect(read(text)).rejects.toThrow(message);
});
