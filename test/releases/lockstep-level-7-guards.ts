/**
 * The guards that lockstep-level-7.ts sends before and after its raise. Each case has a seller of its own, who is owed 100
 * and owes 10 in fees. So the branch has 90 on the credit side, and −90 on the debit side.
 *
 * Never change what this file generates: the pinned digest depends on it.
 */
import {
  type AccountKey,
  type Entry,
  type Expectation,
  type Line,
  type Status,
  sidesKind,
} from "../reference/books/wire.ts";
import { line, post } from "./lockstep-books.ts";
import { ask, type Case } from "./lockstep-level-5.ts";
import { onBranches, sale } from "./lockstep-level-6.ts";

export const [branch, debit, credit, guessed] = [8, 16, 32, 64];

export const sidesOf = (...codes: number[]) => ({ kind: sidesKind, content: codes });

export function bound(
  name: string,
  min: bigint | null,
  max: bigint | null,
  marks = 0,
): Expectation {
  const flags = marks | (min === null ? 0 : 1) | (max === null ? 0 : 2);
  return { account: `0 ${name}`, flags, version: 0n, min: min ?? 0n, max: max ?? 0n };
}

// "@" stands for the seller.
const earns = (amount: bigint) => ({ lines: [line("bank", "@:owed", amount)] });
const payout = (amount: bigint) => ({ lines: [line("@:owed", "bank", amount)] });
const fee = (amount: bigint) => ({ lines: [line("@:fees", "bank", amount)] });
const min = (amount: bigint, marks = 0) => bound("@", amount, null, branch | marks);
const max = (amount: bigint, marks = 0) => bound("@", null, amount, branch | marks);
const owed = (amount: bigint, marks = 0) => bound("@:owed", amount, amount, marks);
const takeAll = { ...payout(0n), asks: [ask({ upTo: "debit", of: "all" })], ...onBranches(2) };
const takeOn = (side: number) => ({
  ...takeAll,
  onSides: true,
  free: [...takeAll.free, sidesOf(side)],
});
const part = (action: Entry["action"]) => ({ ...payout(1n), settles: true, link: "@-2", action });

const failed = "expectation_failed";
const feeFirst = [fee(10n), earns(100n)];
const saleFirst = [earns(100n), fee(10n)];

type Verdict = [
  atLevel6: Status,
  atLevel7: Status,
  entry: Partial<Entry>,
  ...guards: Expectation[],
];

const histories: { before: Partial<Entry>[]; verdicts: Verdict[] }[] = [
  {
    before: feeFirst,
    verdicts: [
      // Without a side, an entry must not pass backwards.
      [failed, failed, payout(89n), min(0n)],
      ["ok", "ok", payout(90n), min(0n)],
      ["ok", failed, payout(91n), min(0n)],
      ["ok", failed, payout(2n ** 64n), min(0n)],
      ["ok", failed, { ...payout(200n), hold: true }, min(-100n)],
      ["ok", failed, payout(200n), min(-100n), max(500n)],
      ["ok", "ok", earns(10n), max(100n)],
      ["ok", failed, earns(11n), max(100n)],
      ["ok", failed, fee(200n), min(-100n), bound("@:fees", null, 500n)],
      ["ok", "ok", fee(200n), min(-100n), max(500n)],
      ["ok", "ok", fee(200n), bound("@", -100n, 500n, branch)],
      ["ok", failed, fee(200n), bound("@", 0n, 500n, branch)],
      ["ok", "ok", fee(200n), bound("@:fees", 0n, null, branch)],
      ["ok", "ok", { lines: [line("@:fees", "@:owed", 5n)] }, max(0n)],
      // Stated and guessed sides.
      ["malformed", "ok", payout(89n), min(0n, credit)],
      ["malformed", failed, payout(91n), min(0n, credit)],
      ["malformed", "ok", payout(91n), min(0n, debit)],
      ["malformed", failed, payout(91n), min(0n, debit | guessed)],
      ["malformed", "ok", payout(89n), min(0n, credit | guessed)],
      ["malformed", "ok", payout(1n), owed(-99n, debit)],
      ["malformed", "ok", payout(1n), owed(-99n, debit | branch)],
      [
        "malformed",
        failed,
        { lines: [...earns(2n).lines, ...payout(1n).lines] },
        owed(101n, debit),
      ],
      ["malformed", "malformed", sale, min(0n, debit | credit)],
      ["malformed", "malformed", sale, min(0n, guessed)],
      ["malformed", "malformed", sale, min(0n, credit | 128)],
      ["malformed", "malformed", { ...sale, copied: true, unguarded: true }, owed(100n, credit)],
      // The side of a line.
      ["not_lowered", "not_lowered", { ...takeOn(2), onSides: false }],
      ["malformed", "ok", takeOn(2), owed(10n)],
      ["malformed", "not_lowered", takeOn(3)],
      ["malformed", "malformed", { ...takeOn(2), onBranches: false }],
    ],
  },
  {
    before: saleFirst,
    verdicts: [
      ["ok", "ok", payout(50n), min(0n)],
      ["ok", "ok", earns(50n), min(0n)],
      ["ok", failed, { lines: [line("bank", "@:fees", 5n)] }, min(0n)],
      ["malformed", "not_lowered", takeOn(1)],
      ["malformed", "ok", takeOn(3), owed(10n)],
    ],
  },
  {
    before: [...feeFirst, { ...payout(200n), hold: true }],
    verdicts: [
      ["ok", "ok", part("release-part"), min(-100n)],
      ["ok", failed, part("capture-part"), min(-100n)],
    ],
  },
  {
    before: [...saleFirst, { ...fee(30n), hold: true }, { ...earns(20n), hold: true }],
    verdicts: [
      ["ok", "ok", sale, min(60n), max(110n)],
      ["ok", failed, sale, min(61n)],
      ["ok", failed, sale, max(109n)],
      ["malformed", "ok", sale, min(-110n, debit), max(-60n, debit)],
      ["malformed", failed, sale, max(-61n, debit)],
      ["ok", "ok", earns(1n), bound("@:owed", null, 121n)],
      ["ok", failed, earns(1n), bound("@:owed", null, 120n)],
      [failed, "ok", takeAll, bound("@:owed", 40n, 60n)],
    ],
  },
];

/** For each case, the entries of its history and then the one that is judged. */
export function guardCases(level: 6 | 7): Case[][] {
  return histories.flatMap(({ before, verdicts }, history) =>
    verdicts.map(([atLevel6, atLevel7, entry, ...expectations], index): Case[] => {
      const seller = `sellers:${level}-${history}-${index}`;
      return [
        ...before.map((each, at): Case => ["ok", post(`${seller}-${at}`, named(seller, each))]),
        [
          level === 6 ? atLevel6 : atLevel7,
          post(seller, named(seller, { ...entry, expectations })),
        ],
      ];
    }),
  );
}

function named(seller: string, entry: Partial<Entry>): Partial<Entry> {
  const { lines = [], expectations = [], link = "" } = entry;
  const key = (account: AccountKey) => account.replace("@", seller) as AccountKey;
  return {
    ...entry,
    link: link.replace("@", seller),
    lines: lines.map(
      (each): Line => ({ ...each, debit: key(each.debit), credit: key(each.credit) }),
    ),
    expectations: expectations.map((each) => ({ ...each, account: key(each.account) })),
  };
}
