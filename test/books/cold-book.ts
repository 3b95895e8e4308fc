/** A book whose accounts, entries and groups lie far apart on the disk, so that each needs reads of its own. */
import { Prng } from "../../src/core/prng.ts";
import {
  blankQuery,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  type Query,
} from "../reference/books/wire.ts";
import { chartItem, entryItem, times } from "./items.ts";

export const wallets = 128;
const groups = 300;

export const coldChart = chartItem(1, {
  bank: { type: "asset" },
  "wallets:*": { type: "liability" },
  ...Object.fromEntries(times(groups, (group) => [`costs:${group}`, { type: "expense" }])),
});

export const queryItem = (kind: number, fields: Partial<Query>): Item => ({
  kind,
  content: encodeQuery({ ...blankQuery, limit: 1000, ...fields }),
});

const fromBank = (name: string): Line => ({ debit: "0 bank", credit: `0 ${name}`, amount: 1n });
export const topUp = (key: string): Item => entryItem(key, [fromBank("wallets:new")]);

/** Each wallet has two late entries, one on either side of the day on which `pastWallets` ends. */
const daysBack = [9, 2, 7, 3];

/**
 * Each request has the entries of sixteen wallets. Their costs fill the parts between the wallets' postings. Amounts and
 * memos are random, because rows that resemble each other take hardly any room.
 */
export function coldRequests(today: number): Item[][] {
  const random = new Prng(1);
  const large = (name: string): Line => ({
    ...fromBank(name),
    amount: times(3, () => BigInt(random.u32())).reduce((high, low) => (high << 32n) | low),
  });
  const memo = () => String.fromCharCode(...times(1000, () => random.range(97, 122)));
  const entriesOf = (wallet: number): Item[] =>
    daysBack.map((days, at) => {
      const costs = times(at === 0 ? 64 : 0, (line) => `costs:${(64 * wallet + line) % groups}`);
      const date = today - days - (at === 0 ? 128 - wallet : 0);
      const lines = [`wallets:${wallet}`, ...costs].map(large);
      return entryItem(`${wallet}-${at}`, lines, { date, memo: memo() });
    });
  return times(wallets / 16, (request) => times(16, (at) => entriesOf(16 * request + at)).flat());
}

export const pastWallets = (today: number, fields: Partial<Query> = {}): Item =>
  queryItem(Kind.listTotals, { name: "wallets", through: today - 5, ...fields });

export const pastCosts = (today: number): Partial<Query> => ({
  name: "costs",
  tags: ["sums:1"],
  through: today - 70,
});
