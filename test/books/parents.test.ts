/**
 * From level 8, a name with nothing below it needs no search. The model judges every answer, and a second ledger without the
 * kernel must write the same replies and blocks.
 */
import { afterEach, expect, test, vi } from "vitest";
import { BranchAccounts } from "../../src/ledger/books/branch-accounts.ts";
import { LoneTerms } from "../../src/ledger/books/lone-terms.ts";
import {
  BookOperation,
  blankQuery,
  decodePage,
  decodeResults,
  encodeQuery,
  Kind,
  type Line,
} from "../reference/books/wire.ts";
import { Operation } from "../reference/operations.ts";
import { chartItem, entryItem, guarded, listOf, one, times } from "./items.ts";
import { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;

afterEach(() => vi.restoreAllMocks());

function open(level: number) {
  const rig = new Rig(1, { level, twin: true, cutRows: 1000 });
  rig.dropKernelOfTwin();
  rig.send(change, chartItem(2));
  const spies = [
    vi.spyOn(BranchAccounts.prototype, "load"),
    vi.spyOn(LoneTerms.prototype, "search"),
  ];
  /** The result, and whether either ledger has searched for it. */
  const watch = <T>(call: () => T): [T, boolean] => {
    for (const spy of spies) spy.mockClear();
    return [call(), spies.some((spy) => spy.mock.calls.length > 0)];
  };
  const accountsUnder = (name: string, currency = 0) =>
    watch(() => {
      const content = encodeQuery({ ...blankQuery, name, currency, limit: 1000 });
      const reply = rig.submit(read, rig.bodyOf([{ kind: Kind.listTotals, content }]));
      return decodePage(decodeResults(reply)![0]!.content)!.count;
    });
  const catchUp = (): void => {
    while (rig.harness.machine.hasBacklog) rig.submit(Operation.pulse, new Uint8Array(0));
  };
  const compare = (): void => {
    for (let op = 0; op < 48; op += 1) rig.send(post);
    rig.compareAll();
  };
  return { rig, watch, accountsUnder, catchUp, compare };
}

let keys = 0;
const entry = (lines: Line[], fields = {}) => entryItem(`key ${keys++}`, lines, fields);
const to = (name: string, amount = 1n): Line => ({ debit: `0 ${name}`, credit: "0 bank", amount });
/** Adds 1 to the account, and expects its branch to have exactly this. */
const expecting = (name: string, sum: bigint) =>
  entry([to(name)], guarded([to(name)], `0 ${name}`, sum));

test("a balance or guard searches only for a name with an account below it in its currency", () => {
  const { rig, watch, accountsUnder, compare } = open(8);
  const deep = "a:b:c:d:e:f:g:h:i";
  rig.send(post, entry([to("x"), to(deep), { ...one, debit: "1 x:y", credit: "1 bank" }]));
  for (const restarts of [false, true]) {
    if (restarts) rig.restart();
    expect(accountsUnder("x")).toEqual([1, false]);
    expect(accountsUnder(deep)).toEqual([1, false]);
    expect(accountsUnder("nobody")).toEqual([0, false]);
    expect(accountsUnder("x", 1)).toEqual([1, true]);
    expect(accountsUnder("a:b:c:d:e:f:g:h")).toEqual([1, true]);
  }
  expect(watch(() => rig.send(post, expecting("x", 2n)))).toEqual([["ok"], false]);
  rig.send(post, entry([to(`${deep}:j`, 10n)]));
  expect(accountsUnder(deep)).toEqual([2, true]);
  expect(watch(() => rig.send(post, expecting(deep, 12n)))).toEqual([["ok"], true]);
  compare();
});

test("a guard sees an account that its own request or list has opened", () => {
  const { rig, watch, compare } = open(8);
  rig.send(post, entry([to("x"), to("y"), to("z")]));
  const items = [expecting("x", 2n), entry([to("x:new", 10n)]), expecting("x", 13n)];
  expect(rig.send(post, ...items)).toEqual(["ok", "ok", "ok"]);
  const list = listOf(expecting("y", 2n), entry([to("y:new", 10n)]), expecting("y", 13n));
  expect(rig.send(post, ...list)).toEqual(["ok", "ok", "ok"]);
  const beside = () => rig.send(post, entry([to("w:new")]), expecting("z", 2n));
  expect(watch(beside)).toEqual([["ok", "ok"], false]);
  compare();
});

test("names with one term get the same results with and without the kernel", () => {
  const [own, other] = ["2yj2k", "ldd6l"]; // See collisions.test.ts.
  const { rig, compare } = open(8);
  rig.send(post, entry([to(own), to(other), ...times(3, (index) => to(`${other}:${index}`))]));
  const both = [expecting(own, 2n), expecting(other, 5n), expecting(own, 3n)];
  expect(rig.send(post, ...both)).toEqual(["ok", "ok", "ok"]);
  const list = listOf(expecting(own, 4n), entry([to(`${other}:new`)]), expecting(own, 5n));
  expect(rig.send(post, ...list)).toEqual(["ok", "ok", "ok"]);
  compare();
});

test("accounts from before the raise are searched for until pulses have passed them, also across a restart", () => {
  const { rig, accountsUnder, catchUp, compare } = open(7);
  for (let first = 0; first < 2500; first += 500)
    rig.send(post, entry(times(500, (index) => to(`users:${first + index}:cash`))));
  catchUp();
  rig.raise(8);
  rig.submit(Operation.pulse, new Uint8Array(0));
  rig.restart();
  rig.send(post, entry([to("users:0:cash:saved")]));
  expect(accountsUnder("users:2499")).toEqual([1, true]);
  expect(accountsUnder("users:1:cash")).toEqual([1, true]);
  catchUp();
  expect(accountsUnder("users:2499")).toEqual([1, true]);
  expect(accountsUnder("users:0:cash")).toEqual([2, true]);
  expect(accountsUnder("users:1:cash")).toEqual([1, false]);
  compare();
});

test("a request without room for its parent rows is booked, and a pulse adds them", () => {
  const { rig, accountsUnder, catchUp, compare } = open(8);
  rig.send(post, entry([to("x")]));
  const body = rig.bodyOf([entry([to("a:b:c:d:e:f:g:h:i:j")])], { rows: 6 });
  expect(decodeResults(rig.submit(post, body))!.map(({ status }) => status)).toEqual(["ok"]);
  expect(accountsUnder("x")).toEqual([1, true]);
  expect(rig.send(post, expecting("a:b:c:d:e:f:g:h:i", 2n))).toEqual(["ok"]);
  catchUp();
  expect(accountsUnder("x")).toEqual([1, false]);
  expect(accountsUnder("a:b:c:d:e:f:g:h")).toEqual([2, true]);
  compare();
});
