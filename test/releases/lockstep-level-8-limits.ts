/**
 * The chart of a new book with shared limits, and the entries and charts that lockstep-level-8.ts sends to it. Each case has
 * a branch of its own. Amounts are in cents.
 *
 * Never change what this file generates: the pinned digest depends on it.
 */
import {
  type Entry,
  type Expectation,
  type Item,
  Kind,
  type Line,
  type Status,
} from "../reference/books/wire.ts";
import { eth, jpy, laterChart, line, post, repeat } from "./lockstep-books.ts";
import { act, ask } from "./lockstep-level-5.ts";
import { fan, guarded, listed, onBranches } from "./lockstep-level-6.ts";
import { bound, branch, credit, debit, guessed, sidesOf } from "./lockstep-level-7-guards.ts";

/** A refusal by a limit also has the name whose limit it is. */
export type Verdict = readonly [Status | `${"below_minimum" | "above_maximum"} ${string}`, Item];

export const onDebit = { side: "debit" };
export const onCredit = { side: "credit" };

export const shopChart = {
  ...laterChart,
  accounts: {
    ...laterChart.accounts,
    "loans:*": { type: "asset" },
    "pools:*": { type: "liability" },
    "deep:*": { type: "asset" },
    "sellers:*:fees": { type: "asset" },
    "sellers:*:owed": { type: "liability" },
  },
  shared: {
    loans: { ...onDebit, max: { USD: "50" } },
    "loans:*": { ...onDebit, max: { "*": "1.009", JPY: null } },
    "loans:gold": { ...onDebit, max: { USD: "5" } },
    "loans:open": { ...onDebit, max: null },
    "loans:*:eu": { ...onDebit, min: "0", max: "0.10" },
    "loans:gold:*": { ...onDebit, max: "0.20" },
    "pools:*": { ...onCredit, min: "0" },
    "pools:narrow": { ...onCredit, min: "0.101", max: "0.30" },
    "sellers:*": { ...onCredit, min: "0" },
    "wallets:*": { ...onCredit, min: "0" },
    ...Object.fromEntries(repeat(4, (stars) => [`deep${":*".repeat(stars)}`, onDebit])),
  },
};

export const lend = (name: string, amount: bigint, currency?: number): Line =>
  line(`loans:${name}`, "capital", amount, currency);
export const fund = (name: string, amount: bigint): Line => line("bank", `pools:${name}`, amount);
export const spend = (name: string, amount: bigint, to = "bank"): Line =>
  line(`pools:${name}`, to, amount);

export const entry = (key: string, ...lines: Line[]): Item => post(key, { lines });
const hold = (key: string, ...lines: Line[]): Item => post(key, { lines, hold: true });
const forcing = (name: string, ...lines: Line[]) => ({
  lines,
  forces: [{ name: `pools:${name}`, past: 1 }],
});
const inList = (...cases: Verdict[]): Verdict[] =>
  listed(...cases.map(([, item]) => ["ok", item] as const)).map(([, item], at) => [
    cases[at]![0],
    item,
  ]);

/** A guard on the exact sum of a branch. */
export const sumIs = (name: string, amount: bigint, marks = 0): Expectation =>
  bound(name, amount, amount, branch | marks);

const bounds: Verdict[] = [
  ["above_maximum loans:acme", entry("bad", lend("acme:a", 101n))],
  ["ok", post("dry", { lines: [lend("acme:a", 100n)] }, Kind.dryRun)],
  ["ok", entry("acme", lend("acme:a", 60n), lend("acme", 40n))],
  ["above_maximum loans:acme", entry("bad", lend("acme:a", 1n))],
  ["above_maximum loans:acme", entry("bad", lend("acme:new", 1n))],
  ["ok", entry("within", line("loans:acme:b", "loans:acme:a", 500n))],
  // Only the last line enters the branch.
  [
    "above_maximum loans:acme",
    entry(
      "bad",
      line("loans:acme:a", "loans:acme:b", 5n),
      line("bank", "loans:acme:a", 1n),
      lend("acme:b", 2n),
    ),
  ],
  ["ok", entry("yen", lend("acme:a", 10_000n, jpy))],
  ["ok", entry("ether", lend("acme:a", 1009n * 10n ** 15n, eth))],
  ["above_maximum loans:acme", entry("bad", lend("acme:a", 1n, eth))],
  // The more exact pattern decides, but only what it states.
  ["above_maximum loans:gold:eu", entry("bad", lend("gold:eu", 21n))],
  ["below_minimum loans:gold:eu", entry("bad", line("bank", "loans:gold:eu", 1n))],
  ["ok", entry("gold", lend("gold:eu", 20n), lend("gold", 480n))],
  ["above_maximum loans:gold", entry("bad", lend("gold", 1n))],
  ["above_maximum loans:gold", entry("bad", lend("gold", 10n ** 19n, eth))],
  ["ok", entry("open", lend("open", 4400n))],
  ["above_maximum loans", entry("bad", lend("open", 1n))],
  // The first account and its narrowest sum come first, and the limits of accounts before all sums.
  ["above_maximum loans:gold:eu", entry("bad", lend("gold:eu", 1n), lend("acme", 1n))],
  ["above_maximum loans", entry("bad", lend("open", 1n), lend("acme", 1n))],
  ["below_minimum wallets:w:a", entry("bad", lend("acme", 1n), line("wallets:w:a", "bank", 1n))],
  ["ok", post("open-back", { reverses: true, link: "open" })],
  ["ok", entry("too-little", fund("narrow:a", 5n))],
  ["ok", entry("narrow", fund("narrow:b", 25n))],
  ["below_minimum pools:narrow", entry("bad", spend("narrow:a", 20n))],
  ["below_minimum pools:narrow", post("bad", { reverses: true, link: "narrow" })],
  // It breaks both bounds.
  ["below_minimum pools:narrow", hold("bad", fund("narrow:a", 1n), spend("narrow:b", 20n))],
  ["ok", entry("seller", line("bank", "sellers:s:owed", 100n))],
  ["below_minimum sellers:s", entry("bad", line("sellers:s:fees", "bank", 101n))],
  ["ok", entry("fee", line("sellers:s:fees", "bank", 10n))],
];

const holds: Verdict[] = [
  ["ok", hold("card", lend("card:a", 70n))],
  ["ok", hold("repays", line("bank", "loans:card:a", 50n))],
  ["above_maximum loans:card", entry("bad", lend("card:b", 31n))],
  ["above_maximum loans:card", act("bad", "increase", "card", { lines: [lend("card:a", 31n)] })],
  ["ok", act("card-1", "increase", "card", { lines: [lend("card:a", 30n)] })],
  ["ok", act("card-2", "capture-part", "card", { lines: [lend("card:a", 10n)] })],
  ["ok", act("card-3", "release-part", "card", { lines: [lend("card:a", 20n)] })],
  ["ok", post("anew", { settles: true, link: "card", hold: true })],
  ["above_maximum loans:card", act("bad", "capture", "anew", { lines: [lend("card:b", 91n)] })],
  ["ok", act("card-end", "capture", "anew", { lines: [lend("card:b", 90n)] })],
  ["ok", act("repays-end", "release", "repays")],
];

const forces: Verdict[] = [
  ["ok", entry("forced", fund("forced:a", 10n))],
  [
    "below_minimum pools:forced",
    post("bad", forcing("forced:a", spend("forced:a", 30n), spend("forced:b", 11n))),
  ],
  ["below_minimum pools:forced", post("bad", forcing("forced", spend("forced:a", 30n)))],
  ["ok", post("forced-1", forcing("forced:a", spend("forced:a", 30n), spend("forced:b", 10n)))],
  ["ok", post("forced-2", forcing("forced:a", spend("forced:a", 1n)))],
  ["ok", post("forced-3", forcing("forced:a", fund("forced:a", 2n), spend("forced:b", 2n)))],
  ["ok", entry("towards", fund("forced:b", 5n))],
  // A forced hold pays only its own payee, and one within the branch pays nobody outside.
  ["ok", post("seized", { ...forcing("seized:a", spend("seized:a", 30n)), hold: true })],
  [
    "below_minimum pools:seized",
    act("bad", "capture", "seized", { lines: [spend("seized:b", 8n)] }),
  ],
  ["ok", act("seized-end", "capture", "seized", { lines: [spend("seized:a", 8n)] })],
  // A new hold diverts a forced one, and an increase does not.
  [
    "ok",
    post("kept", { ...forcing("kept:a", spend("kept:a", 30n), fund("kept:b", 1n)), hold: true }),
  ],
  ["below_minimum pools:kept", post("bad", { settles: true, link: "kept", hold: true })],
  ["ok", act("kept-more", "increase", "kept", { lines: [fund("kept:b", 5n)] })],
  ["ok", entry("inner", fund("inner:a", 20n))],
  ["ok", hold("inside", spend("inner:a", 10n, "pools:inner:b"))],
  ["ok", hold("outside", spend("inner:a", 10n))],
  ["ok", post("inner-1", forcing("inner:c", spend("inner:c", 5n)))],
  ["below_minimum pools:inner", act("bad", "capture", "inside", { lines: [spend("inner:a", 8n)] })],
  ["ok", act("outside-end", "capture", "outside", { lines: [spend("inner:a", 8n, "capital")] })],
  ["ok", act("inside-end", "capture", "inside")],
];

const takeAll = (floor: bigint, fields: Partial<Entry> = {}): Partial<Entry> => ({
  lines: [line("sellers:s:owed", "bank", 0n)],
  asks: [ask({ upTo: "debit", of: "all", floor })],
  ...onBranches(2),
  ...fields,
});

/** The seller is owed 100, and owes 10 in fees. */
const guards: Verdict[] = [
  ["ok", post("many", { lines: fan("deep:many", 60), expectations: [sumIs("deep:many", 60n)] })],
  ["ok", guarded("sums", sumIs("deep", 60n), sumIs("deep:none", 0n), sumIs("sellers:s", 90n))],
  ["ok", guarded("stated", sumIs("sellers:s", -90n, debit), sumIs("deep", -60n, credit))],
  ["ok", guarded("guessed", sumIs("sellers:s", 90n, debit | guessed))],
  ["expectation_failed", guarded("bad", sumIs("deep:many", 59n))],
  // The shared side decides which line is blamed.
  [
    "expectation_failed",
    post("bad", {
      lines: [line("deep:many", "bank", 1n), line("bank", "deep:many", 1n)],
      expectations: [sumIs("deep:many", 61n, credit | guessed)],
    }),
  ],
  ["version_changed", guarded("bad", bound("deep:many", null, null, branch | 4))],
  [
    "ok",
    post("not-backwards", {
      lines: [line("bank", "sellers:s:owed", 10n)],
      expectations: [bound("sellers:s", null, 100n, branch)],
    }),
  ],
  [
    "not_lowered",
    post("bad", takeAll(0n, { onSides: true, free: [...onBranches(2).free, sidesOf(1)] })),
  ],
  ["ok", post("to-floor", takeAll(25n, { expectations: [sumIs("sellers:s", 25n)] }))],
  ["below_minimum sellers:s", post("bad", takeAll(-1n))],
];

/** Their entries meet in sums that are not stored yet. */
const lists: Verdict[] = [
  ...inList(
    ["other_refused", entry("list-1", fund("list:a", 10n))],
    ["below_minimum pools:list", entry("list-2", spend("list:b", 11n))],
  ),
  ...inList(
    ["ok", entry("list-1", fund("list:a", 10n))],
    ["ok", entry("list-2", spend("list:b", 4n))],
    ["ok", guarded("list-3", sumIs("pools:list", 6n))],
  ),
];

export const verdicts = [bounds, holds, forces, guards, lists];

/** What the kernel takes, by the stage of the log. A case that it leaves to its twin follows some that it books. */
export const kernelShapes = {
  sums: [
    ["ok", entry("kernel-1", fund("list:a", 10n))],
    ["ok", hold("kernel-2", spend("list:b", 16n))],
    ["below_minimum pools:list", entry("bad", spend("list:a", 1n))],
    ["ok", entry("kernel-3", line("deep:many:1", "deep:many:2", 2n ** 100n))],
  ],
  lists: [
    ...inList(
      ["ok", entry("kernel-4", fund("list:a", 7n))],
      ["ok", hold("kernel-5", spend("list:b", 3n))],
      ["ok", act("kernel-6", "capture", "kernel-2")],
    ),
    ...inList(
      ["other_refused", entry("bad-1", spend("list:a", 4n))],
      ["below_minimum pools:list", entry("bad-2", spend("list:b", 1n))],
    ),
  ],
  "new accounts": [
    [
      "ok",
      entry("kernel-7", line("costs:k", "income:k", 1n), line("costs:y", "income:y", 1n, jpy)),
    ],
    ["ok", entry("kernel-8", line("costs:y", "income:k:l:m", 1n))],
    ["above_maximum tills:k:cash", entry("bad", line("tills:k:cash", "bank", 151n))],
    ["ok", hold("kernel-9", line("tills:l:cash", "bank", 150n))],
    ["ok", entry("kernel-10", line("costs:g", "costs:h", 1n), line("costs:i", "bank", 1n))],
  ],
  "lists with new accounts": inList(
    ["ok", entry("kernel-11", line("costs:list:a", "bank", 1n))],
    ["ok", entry("kernel-12", line("costs:list:b", "bank", 1n))],
  ),
  guards: [
    ["ok", expecting("kernel-13", "costs:k", 2n, "costs:kk")],
    ["expectation_failed", expecting("bad", "costs:k", 3n, "costs:k:child")],
    ["ok", expecting("kernel-14", "costs:k", 13n, "costs:k:child")],
    ["ok", expecting("kernel-15", "costs:g", 2n, "costs:i:child")],
    ["ok", expecting("kernel-16", "costs:i", 12n, "costs:i2")],
    ...inList(
      ["ok", expecting("kernel-17", "costs:h", 0n, "costs:h2")],
      ["ok", entry("kernel-18", line("costs:h:child", "bank", 5n))],
      ["ok", expecting("kernel-19", "costs:h", 6n, "costs:h3")],
    ),
  ],
  "guards with parent rows": [
    ["ok", expecting("kernel-20", "costs:g", 3n, "costs:g2")],
    ["ok", expecting("kernel-21", "costs:k", 14n, "costs:k2")],
  ],
} satisfies Record<string, Verdict[]>;

/** Adds 1 to the name and guards its branch, while it opens another account with 10. */
function expecting(key: string, name: string, sum: bigint, opens: string): Item {
  const lines = [line(name, "bank", 1n), line(opens, "bank", 10n)];
  return post(key, { lines, expectations: [sumIs(name, sum)] });
}

const { deep: _, ...withoutDeep } = shopChart.shared as Record<string, object>;
const adding = (patterns: object) => ({ ...shopChart.shared, ...patterns });

/** Values of `shared` that cannot follow the first chart. */
export const refusedPatterns: [Status, unknown][] = [
  ["malformed", null],
  ["malformed", adding({ costs: {} })],
  ["malformed", adding({ "costs*": onDebit })],
  ["malformed", adding({ costs: { ...onDebit, counting: false } })],
  ["malformed", adding({ costs: { ...onDebit, counting: true, max: null } })],
  ["malformed", adding({ loans: { ...onDebit, max: { CHF: "1" } } })],
  ["malformed", adding({ loans: { ...onDebit, max: { "*": { USD: "1" } } } })],
  ["malformed", adding({ "*:gold": { ...onDebit, counting: true } })],
  ["malformed", adding({ "deep:*:*:*:*": { ...onDebit, counting: true } })],
  ["chart_conflict", withoutDeep],
  ["chart_conflict", adding({ deep: onCredit })],
  ["chart_conflict", adding({ deep: { ...onDebit, counting: true } })],
  ["chart_conflict", adding({ costs: onDebit })],
];
