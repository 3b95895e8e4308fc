/** Each budget of books is used up. The model judges every reply, and the tests show that the budget ended the work. */
import { describe, expect, test } from "vitest";
import { defaultReadBudgets, type ReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import { deadlineOf } from "../reference/books/rules.ts";
import {
  BookOperation,
  blankQuery,
  dayAt,
  decodePage,
  decodeResults,
  type Entry,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  lastDay,
  type Query,
  rowsMax,
  second,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TransferFlag } from "../reference/records.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { chartItem, entryItem, one, openRig, times } from "./items.ts";
import type { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;
const back: Line = { debit: one.credit, credit: one.debit, amount: 1n };
const unlimited = Number.POSITIVE_INFINITY;

function settingsItem(name: string, version: number, settings: object): Item {
  return {
    kind: Kind.settings,
    content: [version, ...text(name), ...text(JSON.stringify(settings))],
  };
}

/** Returns the statuses. */
function sendWithRoom(rig: Rig, operation: number, items: Item[], rows: number): string[] {
  const reply = rig.submit(operation, rig.bodyOf(items, { rows }));
  return decodeResults(reply)!.map(({ status }) => status);
}

function postAll(rig: Rig, items: Item[], perRequest: number): void {
  for (let at = 0; at < items.length; at += perRequest) {
    const some = items.slice(at, at + perRequest);
    expect(rig.send(post, ...some)).toEqual(some.map(() => "ok"));
  }
}

/** Reads a list to its end. Returns the number of items on each page. */
function pagesOf(rig: Rig, kind: number, fields: Partial<Query> = {}, rows = rowsMax): number[] {
  const counts: number[] = [];
  for (let query = { ...blankQuery, limit: 1000, ...fields }; ;) {
    const body = rig.bodyOf([{ kind, content: encodeQuery(query) }], { rows });
    const { count, more, next } = decodePage(decodeResults(rig.submit(read, body))![0]!.content)!;
    counts.push(count);
    if (!more) return counts;
    query = { ...query, ...next };
  }
}

describe("reads", () => {
  /** Holds on five days, of which some have ended, and names whose settings have changed. */
  function filledRig(): { rig: Rig; halfway: bigint } {
    const rig = openRig();
    const today = dayAt(rig.harness.clock);
    let halfway = 0n;
    for (let index = 0; index < 24; index += 1) {
      const tags = [2, 3].filter((factor) => index % factor === 0).map((factor) => `${factor}\0`);
      const fields = { date: today - ((3 * index) % 5), tags };
      const lines: Line[] = [one, { ...one, debit: `0 n${index}` }];
      const items = [
        entryItem(`sale ${index}`, lines, fields),
        entryItem(`hold ${index}`, lines, { ...fields, hold: true }),
      ];
      if (index % 3 === 0)
        items.push(entryItem(`end ${index}`, [], { settles: true, link: `hold ${index}` }));
      postAll(rig, items, 3);
      if (index % 2 === 0)
        expect(rig.send(change, settingsItem(`n${index}`, 1, { title: "new" }))).toEqual(["ok"]);
      if (index === 15) halfway = rig.model.moment;
    }
    rig.restart();
    return { rig, halfway };
  }

  const newest = { from: lastDay, through: 0, row: 2 ** 48 - 1 };
  const lists: [number, Partial<Query>][] = [
    [Kind.listRecords, {}],
    [Kind.listNames, {}],
    [Kind.listTotals, {}],
    [Kind.listEntries, {}],
    [Kind.listEntries, { flags: 1 }],
    [Kind.listEntries, { name: "a", tags: ["2\0", "3\0"] }],
    [Kind.listEntries, { ...newest, flags: 4, tags: ["2\0", "3\0"] }],
    [Kind.listPostings, { name: "a" }],
    [Kind.listPostings, { ...newest, flags: 4, name: "a" }],
  ];

  nightlyTest("every list continues wherever its work, its waits, a chunk or its room ends", () => {
    const { rig, halfway } = filledRig();
    const pagesWith = (
      budgets: Partial<ReadBudgets>,
      kind: number,
      query: Partial<Query>,
      rows = rowsMax,
    ) => {
      Object.assign(rig.harness.readBudgets, defaultReadBudgets, { waitsMax: unlimited }, budgets);
      return pagesOf(rig, kind, query, rows).length;
    };
    for (const [kind, fields] of lists) {
      for (const knownAt of [0n, halfway]) {
        const query = { ...fields, knownAt };
        const what = `list ${kind} with ${Object.keys(fields)} at ${knownAt}`;
        for (const chunkRowsMax of [1, 3, 256]) {
          expect(pagesWith({ chunkRowsMax }, kind, query), what).toBe(1);
          expect(pagesWith({ chunkRowsMax, waitsMax: 0 }, kind, query), what).toBeGreaterThan(1);
          for (const work of [1, 7, 16]) {
            const budgets = { chunkRowsMax, workPerRow: work / rowsMax };
            expect(pagesWith(budgets, kind, query), what).toBeGreaterThan(1);
          }
          const tireless = { chunkRowsMax, workPerRow: unlimited };
          expect(pagesWith(tireless, kind, query, 4), what).toBeGreaterThan(1);
          expect(pagesWith(tireless, kind, { ...query, limit: 2 }), what).toBeGreaterThan(1);
        }
      }
    }
  });

  test("a request ends between two queries once its work is done", () => {
    const rig = openRig();
    const query = { kind: Kind.readEntry, content: encodeQuery({ ...blankQuery, name: "none" }) };
    // Each query costs 64 of 4 × 100.
    expect(
      sendWithRoom(
        rig,
        read,
        times(20, () => query),
        100,
      ),
    ).toHaveLength(7);
  });

  test("a page ends among entries whose followers take its work", () => {
    const rig = openRig();
    const sales = times(3, (sale) => entryItem(`${sale}`, [{ ...one, amount: 20n }]));
    const parts = times(60, (part) =>
      entryItem(`part ${part}`, [back], { reverses: true, link: `${part % 3}` }),
    );
    postAll(rig, [...sales, ...parts], 100);
    Object.assign(rig.harness.readBudgets, { workPerRow: 30 / rowsMax, waitsMax: unlimited });
    expect(pagesOf(rig, Kind.listEntries, { limit: 3 }).slice(0, 2)).toEqual([1, 1]);
  });

  test("a page ends before the records that its memory cannot hold", () => {
    const rig = openRig();
    const large = (key: number) =>
      entryItem(`${key}`.padEnd(256), [one], { memo: "m".repeat(4096) });
    postAll(rig, times(240, large), 120);
    rig.harness.readBudgets.waitsMax = unlimited;
    for (const kind of [Kind.listEntries, Kind.listPostings])
      expect(pagesOf(rig, kind, { name: "a" })).toHaveLength(2);
  });

  test("a list uses four conditions, and leaves the others to the library", () => {
    const rig = openRig();
    const tags = times(6, (tag) => `${tag}\0`);
    postAll(
      rig,
      times(7, (count) => entryItem(`${count}`, [one], { tags: tags.slice(0, count) })),
      7,
    );
    rig.harness.readBudgets.waitsMax = unlimited;
    expect(pagesOf(rig, Kind.listEntries, { tags })).toEqual([3]);
    expect(pagesOf(rig, Kind.listEntries, { tags, name: "a" })).toEqual([4]);
  });
});

describe("writes", () => {
  const data = "d".repeat(2000);
  const lines = times(40, () => one);
  const title = "t".repeat(500);

  test.each<[string, number, Item]>([
    ["repeats an entry", post, entryItem("large", [one], { data })],
    ["names a target", post, entryItem("no", [], { settles: true, link: "large" })],
    [
      "reverses too much",
      post,
      entryItem("no", [{ ...back, amount: 99n }], { reverses: true, link: "long" }),
    ],
    ["opens a frozen name", post, entryItem("no", [{ ...one, debit: "0 frozen" }])],
    ["has outdated settings", change, settingsItem("frozen", 0, {})],
  ])("a request ends with its work if each item %s", (_, operation, item) => {
    const rig = openRig();
    const part = entryItem("part", [back], { reverses: true, link: "long" });
    postAll(rig, [entryItem("large", [one], { data }), entryItem("long", lines), part], 3);
    const tags = Object.fromEntries(times(4, (tag) => [`t${tag}`, title]));
    expect(rig.send(change, settingsItem("frozen", 0, { frozen: true, tags }))).toEqual(["ok"]);
    for (let rows = 20; rows < 40; rows += 1) {
      const { length } = sendWithRoom(
        rig,
        operation,
        times(20, () => item),
        rows,
      );
      // Without a budget of work, each room would hold at least half as many items as rows.
      expect(length).toBeGreaterThan(1);
      expect(length).toBeLessThan(rows / 2);
    }
  });

  test("a request of locks ends with its rows", () => {
    const rig = openRig();
    const locks = times(6, (day) => ({ kind: Kind.lock, content: [1 + day, 0] }));
    expect(sendWithRoom(rig, change, locks, 2)).toEqual(["ok", "ok"]);
  });

  test("a chart is the last item of its request", () => {
    const rig = openRig();
    const chart = chartItem(2);
    chart.content[0] = 1;
    expect(rig.send(change, chart, settingsItem("a", 0, {}))).toEqual(["ok"]);
  });
});

describe("the pulse", () => {
  const noBody = new Uint8Array(0);
  const hold = (key: number, lines: Line[], fields: Partial<Entry> = {}) =>
    entryItem(`${key}`, lines, { hold: true, seconds: 1, ...fields });
  const release = (key: number) =>
    entryItem(`end ${key}`, [], { settles: true, hasLines: true, link: `${key}` });

  /** Lets the deadlines pass. Returns the number of open holds after each pulse. */
  function openAfterPulses(rig: Rig): number[] {
    const { harness, model } = rig;
    const counts: number[] = [];
    harness.clock += 2n * second;
    while (harness.pulseDue(harness.clock)) {
      rig.submit(Operation.pulse, noBody);
      counts.push(model.openHolds.size);
    }
    rig.compareAll();
    return counts;
  }

  test("leaves holds to the next when it has read enough", () => {
    const rig = openRig();
    const large = { data: "d".repeat(16_384), memo: "m".repeat(4096) };
    postAll(
      rig,
      times(205, (key) => hold(key, [one], large)),
      41,
    );
    expect(openAfterPulses(rig)).toEqual([5, 0]);
  });

  nightlyTest("leaves holds to the next when its postings are used up", () => {
    const rig = openRig();
    const wide = times<Line>(250, (index) => ({
      debit: `0 d${index}`,
      credit: `0 c${index}`,
      amount: 1n,
    }));
    postAll(
      rig,
      times(18, (key) => hold(key, wide)),
      6,
    );
    expect(openAfterPulses(rig)).toEqual([2, 0]);
  });

  nightlyTest.each([
    [190, [0]],
    [191, [1, 0]],
  ])("shares its 8,190 nanoseconds between 8,000 lines and %i plain expiries", (plain, open) => {
    const rig = openRig();
    const accounts = [1n, 2n].map((id) => accountCodec.encode(makeAccount(id)));
    const pending = { flags: TransferFlag.pending, timeout: 1 };
    const transfers = times(plain, (id) =>
      transferCodec.encode(makeTransfer(BigInt(id + 1), 1n, 2n, 1n, pending)),
    );
    rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, accounts));
    rig.submit(Operation.createTransfers, encodeRequest(Operation.createTransfers, transfers));
    postAll(
      rig,
      times(8, (key) =>
        hold(
          key,
          times(1000, () => one),
        ),
      ),
      4,
    );
    expect(openAfterPulses(rig)).toEqual(open);
  });

  test("keeps the accounts of plain holds in memory while it reads those of books from disk", () => {
    const rig = openRig();
    // A page has 32 accounts, so each plain hold has a page of its own.
    const accounts = times(640, (id) => accountCodec.encode(makeAccount(BigInt(id + 1))));
    const pending = { flags: TransferFlag.pending, timeout: 1 };
    const transfers = times(20, (at) => BigInt(32 * at + 1)).map((id) =>
      transferCodec.encode(makeTransfer(id, id, id + 1n, 1n, pending)),
    );
    const wide = (key: number) =>
      times<Line>(16, (at) => ({
        debit: `0 d${key}-${at}`,
        credit: `0 c${key}-${at}`,
        amount: 1n,
      }));
    rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, accounts));
    rig.submit(Operation.createTransfers, encodeRequest(Operation.createTransfers, transfers));
    postAll(
      rig,
      times(20, (key) => hold(key, wide(key))),
      20,
    );
    // After a checkpoint has written the accounts, each request evicts them.
    postAll(
      rig,
      times(12, (key) => entryItem(`sale ${key}`, [one])),
      1,
    );
    expect(rig.harness.store.accounts.complete).toBe(false);
    expect(openAfterPulses(rig)).toEqual([0]);
    expect(
      [...rig.ledger.pendingStates.values()].filter((state) => state === "expired"),
    ).toHaveLength(20);
  });

  nightlyTest("examines 4,096 deadlines, and the next goes on from there", () => {
    const rig = openRig();
    const { harness } = rig;
    postAll(
      rig,
      times(4099, (key) => hold(key, [one])),
      1500,
    );
    postAll(rig, times(4094, release), 1500);
    harness.clock += 2n * second;
    harness.readBudgets.waitsMax = unlimited;
    harness.readBudgets.workPerRow = unlimited;
    const held = { kind: Kind.listEntries, content: encodeQuery({ ...blankQuery, flags: 1 }) };
    // The model does not know this budget, so these pulses pass it by.
    const open = times(2, () => {
      expect(harness.pulseDue(harness.clock)).toBe(true);
      harness.execute(Operation.pulse, noBody);
      harness.endOp();
      return decodePage(decodeResults(rig.read(read, rig.bodyOf([held])))![0]!.content)!.count;
    });
    expect(open).toEqual([3, 0]);
    expect(harness.pulseDue(harness.clock)).toBe(false);
  });

  test.each([64, 65])(
    "passes 64 later deadlines, and does not miss an open hold after %i",
    (ended) => {
      const rig = openRig();
      const { harness, model } = rig;
      postAll(
        rig,
        times(ended + 2, (key) => hold(key, [one], { seconds: 1 + 10 * key })),
        100,
      );
      const next = deadlineOf(model.booked[65]!);
      postAll(
        rig,
        times(ended, (key) => release(key + 1)),
        100,
      );
      rig.sleep(2n * second);
      expect([next - 1n, next].map((time) => harness.pulseDue(time))).toEqual([false, true]);
      rig.sleep(1000n * second);
      expect(model.seen.get("expired")).toBe(2);
    },
  );
});
