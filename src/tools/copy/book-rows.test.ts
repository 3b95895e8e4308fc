// @module-tag quick
import { expect, test } from "vitest";
import { isBookRowAt } from "../../protocol/books/plain-ids.ts";
import { isBookRow } from "./book-rows.ts";

test.each([
  [0x626f_6f6b_9abc_def0n, true],
  [0x626f_6f6b_9abc_def1n, false],
  [0x626f_6f6c_9abc_def0n, false],
])("an id with the lower half %s belongs to books: %s", (lower, expected) => {
  const [timestamp, ledger] = [0x1234_5678_9abc_def0n, 1_000_000_001];
  const row = new BigUint64Array(16);
  row.set([lower, timestamp]);
  row.set([BigInt(ledger), timestamp], 14);
  expect(isBookRowAt(new Uint32Array(row.buffer), 0)).toBe(expected);
  expect(isBookRow({ id: (timestamp << 64n) + lower, ledger })).toBe(expected);
});
