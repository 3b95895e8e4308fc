// @module-tag nightly
/** Each limit stops the reading of a large account at the first entry beyond it. */
import { expect, test } from "vitest";
import { type Account, readEntries } from "./read-account.ts";

const line = { debit: "bank", credit: "sales", amount: "1.00 USD" };
const references = [..."abcdefghijklmnop"];
const row = { line: 2, day: 0, units: 1n, memo: "", reference: "", references, mentions: [] };

test.each([
  ["250,000 entries", 250_000, {}],
  ["1,000,000 lines", 1000, { lines: Array(1000).fill(line) }],
  ["1,000,000 references", 62_500, { tags: { ...references } }],
  ["40,000,000 characters", 80_000, { key: "k".repeat(250), memo: "m".repeat(250) }],
])(
  "an account may have %s",
  async (limit, allowed, fields) => {
    const entry = { key: "sale", date: "1970-01-01", lines: [line], ...fields };
    let count = 0;
    function* entries() {
      while (count++ < 2 * allowed) yield entry;
    }
    const account = { books: { entries }, name: "bank", sign: 1n } as unknown as Account;
    const reading = readEntries(account, "USD", { from: 0, through: 0 }, [row]);
    await expect(reading.then(({ length }) => length)).rejects.toThrow(`more than ${limit}`);
    expect(count).toBe(allowed + 1);
  },
  120_000,
);
