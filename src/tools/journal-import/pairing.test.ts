// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { pairUp } from "./pairing.ts";
import type { FileAccount, Posting } from "./posting.ts";

const [dollars, yen] = ["USD", "JPY"].map((code) => {
  const currency = { code, decimals: 0, accounts: new Map(), debits: 0n, credits: 0n };
  return [..."abcd"].map((name) => ({ name, currency, title: "", type: "" }));
});
const posting = (account: FileAccount, units: number): Posting => ({
  line: 1,
  account,
  units: BigInt(units),
  memo: "",
  before: null,
});
const sum = (items: readonly { units: bigint }[]): number =>
  Number(items.reduce((all, { units }) => all + units, 0n));

test("equal amounts are paired first", () => {
  const { pairs } = pairUp([5, 3, -3, -5].map((units, at) => posting(dollars![at]!, units)));
  expect(pairs.map(({ debit, credit }) => debit.account.name + credit.account.name)).toEqual([
    "ad",
    "bc",
  ]);
});

test("each account keeps its debits and credits, except what no other account can take", () => {
  const random = new Prng(3);
  for (let round = 0; round < 500; round += 1) {
    const postings = [dollars!, yen!].flatMap((accounts) => {
      const some = Array.from({ length: random.below(8) }, () =>
        posting(accounts[random.below(4)]!, random.below(19) - 9),
      );
      return [...some, posting(accounts[0]!, -sum(some))].filter(({ units }) => units !== 0n);
    });
    const { pairs, netted } = pairUp(postings);
    expect(
      pairs.filter(
        ({ debit, credit }) =>
          debit.account === credit.account || debit.account.currency !== credit.account.currency,
      ),
    ).toEqual([]);
    for (const account of [...dollars!, ...yen!]) {
      const all = postings.filter(
        (each) => each.account.currency === account.currency && each.units > 0n,
      );
      const debits = sum(all.filter((each) => each.account === account));
      const credits = debits - sum(postings.filter((each) => each.account === account));
      const excess = Math.max(0, debits + credits - sum(all));
      expect([
        sum(pairs.filter(({ debit }) => debit.account === account)),
        sum(pairs.filter(({ credit }) => credit.account === account)),
        sum(netted.filter(({ debit }) => debit.account === account)),
      ]).toEqual([debits - excess, credits - excess, excess]);
    }
  }
});
