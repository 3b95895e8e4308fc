/** Lists and branches at the limits that random requests miss. The rig compares every reply with the model's. */
import { expect, test } from "vitest";
import { idAt } from "../reference/books/books.ts";
import {
  amountMax,
  BookOperation,
  blankQuery,
  dayAt,
  decodePage,
  decodeResults,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  second,
  spanOf,
} from "../reference/books/wire.ts";
import { accountCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { chartItem, entryItem, guarded, listOf, one, openRig, times } from "./items.ts";
import { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;

/** So many lines, each to another account. */
const fan = (count: number): Line[] =>
  times(count, (index) => ({ ...one, debit: `0 fan:${index}` }));

test("the longest list passes money along, and every moment sees all of it or none", () => {
  const rig = new Rig(1, { cutRows: 4000 });
  rig.send(change, chartItem(1, { "0": { type: "asset" }, "*": { type: "asset", min: "0" } }));
  const chain = (size: number) =>
    listOf(
      ...times(size, (at) =>
        entryItem(`${at}`, [{ debit: `0 ${at + 1}`, credit: `0 ${at}`, amount: 1n }]),
      ),
    );
  expect(rig.send(post, ...chain(251))).toEqual(times(251, () => "malformed"));
  expect(rig.send(post, ...chain(250))).toEqual(times(250, () => "ok"));
  rig.restart();
  expect(rig.send(post, ...chain(250))).toEqual(times(250, () => "exists"));
  rig.send(post, entryItem("later", [{ debit: "0 1", credit: "0 250", amount: 1n }]));
  const [first, ...others] = rig.model.booked.map(({ time }) => time);
  const counts = [first! - 1n, first!, others[247]!, others[248]!].map((knownAt) => {
    const query = { kind: Kind.listEntries, content: encodeQuery({ ...blankQuery, knownAt }) };
    let count = 0;
    for (let more = true; more;) {
      const [result] = decodeResults(rig.submit(read, rig.bodyOf([query])))!;
      const page = decodePage(result!.content)!;
      query.content = encodeQuery({ ...blankQuery, ...page.next });
      count += page.count;
      more = page.more;
    }
    return count;
  });
  expect(counts).toEqual([0, 250, 250, 250]);
});

test("an entry of a list has the version that the one before gives its account", () => {
  const rig = openRig();
  const results = [0n, 1n].map((right) => {
    const first = entryItem(`first ${right}`, [one]);
    rig.harness.clock += second;
    const version = right * (rig.harness.clock + BigInt(spanOf([first])));
    const expectations = [4, 12].map((flags) => ({
      account: one.debit,
      flags,
      version,
      min: 0n,
      max: 0n,
    }));
    return rig.send(post, ...listOf(first, entryItem("second", [one], { expectations })));
  });
  expect(results).toEqual([
    ["other_refused", "version_changed"],
    ["ok", "ok"],
  ]);
});

test("a whole list waits if a plain account has taken an id of its last entry", () => {
  const rig = openRig();
  const list = listOf(entryItem("first", [one]), entryItem("last", fan(1)));
  const begin = rig.harness.clock + second;
  const account = accountCodec.encode(makeAccount(idAt(begin + BigInt(spanOf(list)) - 1n)));
  rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, [account]));
  rig.harness.clock = begin;
  expect([rig.send(post, ...list), rig.send(post, ...list)]).toEqual([[], ["ok", "ok"]]);
});

const lines = times(1000, () => one);

/** What a list runs out of, the entry at which it does, and that entry. The accounts of `fan(47)` are open. */
const excesses: [string, number, (key: string, rig: Rig) => Item][] = [
  ["lines", 8, (key) => entryItem(key, lines)],
  ["cells", 80, (key, rig) => entryItem(key, fan(15), { date: dayAt(rig.harness.clock) - 1 })],
  [
    "transfers",
    4,
    (key, rig) => {
      rig.send(post, entryItem(`hold ${key}`, lines, { hold: true }));
      return entryItem(key, [one], { settles: true, link: `hold ${key}`, action: "increase" });
    },
  ],
  [
    "work",
    14,
    (key) => {
      const { accounts, expectations } = guarded([one], "0 fan", 47n);
      return entryItem(key, [one], { accounts, expectations: times(48, () => expectations[0]!) });
    },
  ],
  ["reply", 97, (key) => entryItem(key, fan(47))],
];

test.each(excesses)(
  "a list that exceeds the %s of any request is too large",
  (what, last, make) => {
    const rig = openRig();
    rig.send(post, entryItem("opens", fan(47)));
    const entries = times(last + 1, (index) => make(`${index}`, rig));
    const list = listOf(...entries, entryItem("end", [one]));
    expect(rig.send(post, entryItem("before", [one]), ...list)).toEqual(["ok"]);
    const statuses = rig.send(post, ...list, entryItem("after", [one]));
    expect(statuses).toEqual([
      ...times(last + 2, (at) => (at === last ? "too_large" : "other_refused")),
      ...(what === "cells" || what === "transfers" ? ["ok"] : []),
    ]);
    expect(rig.send(post, ...listOf(...entries.slice(0, last)))).toEqual(times(last, () => "ok"));
  },
);

test("the sum of a branch is cut to ±2^126", () => {
  const rig = openRig();
  // Each account gets nearly 2^125.
  for (let entry = 0; entry < 24; entry += 1) {
    const line: Line = {
      debit: `0 up:${entry % 3}`,
      credit: `0 down:${entry % 3}`,
      amount: amountMax,
    };
    rig.send(
      post,
      entryItem(
        `${entry}`,
        times(1000, () => line),
      ),
    );
  }
  const cut = 2n ** 126n;
  const guards = [
    guarded([one], "0 up", cut + 1n, 2n * cut - 1n),
    guarded([one], "0 up", cut),
    guarded([one], "0 down", -2n * cut, -cut - 1n),
    guarded([one], "0 down", -cut),
  ];
  expect(
    rig.send(post, ...guards.map((fields, at) => entryItem(`guard ${at}`, [one], fields))),
  ).toEqual(["expectation_failed", "ok", "expectation_failed", "ok"]);
});

test("a marked entry is malformed at level 5, and repeats an unmarked one after the raise", () => {
  const rig = new Rig(1, { level: 5 });
  rig.send(change, chartItem());
  const marked = guarded([one], one.debit, 1n);
  const expectations = marked.expectations.map((guard) => ({ ...guard, flags: 3 }));
  const list = listOf(entryItem("guarded", [one], marked), entryItem("plain", [one]));
  const items = [entryItem("guarded", [one], { expectations }), entryItem("plain", [one])];
  expect(rig.send(post, ...list, ...items)).toEqual(["malformed", "malformed", "ok", "ok"]);
  rig.raise(6);
  expect(rig.send(post, ...list)).toEqual(["exists", "exists"]);
});
