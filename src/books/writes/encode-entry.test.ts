// @module-tag quick
/** A retry is recognised by its bytes, also years later. So the bytes in this file must never change. */
import { expect, test } from "vitest";
import { EntryView } from "../../protocol/books/entry.ts";
import type { NewEntry } from "../../protocol/books/values.ts";
import { KnownChart } from "../charts/known-chart.ts";
import { encodeEntry } from "./encode-entry.ts";

const chart = new KnownChart({
  chart: { zone: "UTC", currencies: { JPY: 0, USD: 2 }, accounts: {} },
  version: 1,
  bookName: "main",
  ledgers: new Uint32Array(2),
});

/** Returns the bytes that the ledger stores and compares, which have no marks. */
function hexOf(entry: unknown): string {
  const { memory, at, end } = encodeEntry("k", entry as NewEntry, chart).content;
  const view = new EntryView();
  expect(view.open(memory, at, end)).toBe(true);
  view.unmark(memory.words, at);
  return Buffer.from(memory.bytes.subarray(4 * at, 4 * end)).toString("hex");
}

const line = { debit: "é", credit: "b", amount: "2.50 USD" };

test("an entry with every field has these bytes, however it is spelt", () => {
  const entry = {
    lines: [line],
    date: "1970-01-01",
    memo: "m",
    tags: { z: "1", a: "é" },
    data: { b: 1, a: [] },
    hold: { seconds: 9 },
    settles: "h",
    expect: [
      { account: "c", min: "-1 JPY", max: "2 JPY", version: "1970-01-01T00:00:00.000000003Z" },
    ],
  };
  const bytes = [
    "07000000 919e0200 09000000", // Flags, date, seconds.
    "01000000 6b000000 01000000 6d000000 01000000 68000000", // Key, memo, link.
    "0e000000 7b226122 3a5b5d2c 2262223a 317d0000", // Data.
    "02000000 04000000 6100c3a9 03000000 7a003100", // Tags.
    "03000000 01000000 02000000 c3a90000 01000000 01000000 62000000 00000000 01000000 63000000", // Accounts.
    "01000000 00000100 fa000000 00000000 00000000 00000000", // Lines.
    "01000000 02000000 07000000 03000000 00000000", // Expectations.
    "ffffffff ffffffff ffffffff ffffffff 02000000 00000000 00000000 00000000",
  ]
    .join("")
    .replaceAll(" ", "");
  expect(hexOf(entry)).toBe(bytes);
  const respelt = {
    lines: [{ amount: "02.5 USD", credit: "b", debit: "e\u0301" }],
    tags: { a: "e\u0301", z: "1" },
    data: { a: [], c: undefined, b: 1 },
    reverses: undefined,
  };
  expect(hexOf({ ...entry, ...respelt })).toBe(bytes);
});

test.each([
  [{ settles: "h" }, "04"],
  [{ settles: "h", lines: [] }, "05"],
  [{ settles: "h", hold: {} }, "06"],
  [{ reverses: "h", memo: "", tags: {}, expect: [] }, "08"],
])("%j has no defaults in its bytes", (entry, flags) => {
  expect(hexOf(entry)).toBe(
    `${flags.padEnd(24, "0")}010000006b000000000000000100000068000000${"0".repeat(40)}`,
  );
});

const withLine = (field: string, values: unknown[]) =>
  values.map((value) => ({ lines: [{ ...line, [field]: value }] }));
const circular: unknown[] = [];
circular.push(circular);

const refused = {
  malformed: [
    ...withLine("amount", [
      2.5,
      250n,
      "2.50",
      "2.505 USD",
      "1.10 JPY",
      "-1 USD",
      "1e3 USD",
      "1,000 USD",
      ".5 USD",
    ]),
    ...withLine("debit", [
      "b",
      "",
      "a:",
      "a::b",
      " a",
      "a  b",
      "a:*",
      "a\n",
      "\ud800",
      `a${":a".repeat(10)}`,
      undefined,
    ]),
    ...withLine("memo", [7]),
    ...withLine("note", ["a line has none"]),
    ...[Number.NaN, 1n, new Date(0), new Map(), [undefined]].map((data) => ({ data })),
    ...[{ a: 1 }, { "": "x" }, { "a\0": "x" }, ["a"], { é: "1", "e\u0301": "2" }].map((tags) => ({
      tags,
    })),
    ...[true, { seconds: 0 }, { seconds: 1.5 }, { seconds: 2 ** 32 }, { days: 1 }].map((hold) => ({
      hold,
    })),
    { note: "x" },
    { lines: line },
    { lines: [null] },
    { lines: [], hold: {} },
    { settles: "" },
    { settles: "a", reverses: "b" },
    { expect: [{ account: "b" }] },
    { expect: [{ account: "b", min: "0 USD", max: "1 JPY" }] },
  ],
  unknown_currency: withLine("amount", ["1 usd", "1 constructor"]),
  too_large: [
    ...withLine("amount", [`${2n ** 112n} JPY`]),
    { memo: "é".repeat(2049) },
    { data: circular },
    { data: "x".repeat(16_383) },
    { lines: new Array(1001).fill(line) },
    {
      lines: Array.from({ length: 1000 }, (_, index) => ({
        ...line,
        debit: `${index}`.padEnd(200, "x"),
      })),
    },
  ],
};

test.each(Object.entries(refused))("input that is %s", (code, cases) => {
  for (const [index, fields] of cases.entries()) {
    expect(() => hexOf({ lines: [line], ...fields }), `case ${index}`).toThrow(
      expect.objectContaining({ code }),
    );
  }
});
