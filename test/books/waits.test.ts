/** How often reads wait for the disk, alone and while an op waits for them. The rig has the model judge every answer. */
import { beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { defaultReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import { cellWords } from "../../src/protocol/books/format.ts";
import { FeedStart, feedEventsMax, feedQueryLayout } from "../../src/protocol/feed.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { hasSums } from "../reference/books/reads.ts";
import {
  BookOperation,
  blankQuery,
  dayAt,
  decodePage,
  decodeResults,
  type Item,
  Kind,
  type Line,
  type Query,
} from "../reference/books/wire.ts";
import { coldChart, coldRequests, pastCosts, queryItem, wallets } from "./cold-book.ts";
import { entryItem, times } from "./items.ts";
import { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;
const { waitsMin } = defaultReadBudgets;

let rig: Rig;
let today: number;
let halfway: bigint;

beforeAll(() => {
  rig = new Rig(1, { cutRows: 400, cacheBytes: 2 ** 24 });
  today = dayAt(rig.harness.clock);
  rig.send(change, coldChart);
  for (const items of coldRequests(today)) rig.send(post, ...items);
  halfway = rig.model.moment;
  const lines = times<Line>(wallets, (at) => ({
    debit: "0 bank",
    credit: `0 wallets:${at}`,
    amount: 1n,
  }));
  rig.send(post, entryItem("interest", lines));
  // The indexes then cover the entries above.
  for (let op = 0; op < 24; op += 1)
    rig.send(post, entryItem(`later ${op}`, [], { memo: "m".repeat(4000) }));
});

function emptyCaches(): void {
  // After a power cut, the replay would bring rows back into memory.
  for (let cuts = -1; cuts !== rig.harness.cuts; rig.restart()) cuts = rig.harness.cuts;
}

beforeEach(() => {
  emptyCaches();
  rig.harness.opWaits = false;
  rig.harness.onPostponed = () => {};
  Object.assign(rig.harness.readBudgets, defaultReadBudgets);
});

function ask(...items: Item[]) {
  const { machine, store } = rig.harness;
  const counted = vi.spyOn(machine.readTurn, "countWait");
  const { reads } = store.file;
  const results = decodeResults(rig.submit(read, rig.bodyOf(items)))!;
  const waits = counted.mock.calls.length;
  counted.mockRestore();
  return { results, waits, reads: store.file.reads - reads };
}

/** Reads a list to its end. */
function list(kind: number, fields: Partial<Query>) {
  const all = { count: 0, reads: 0, waits: 0, waitsOfPages: [] as number[] };
  for (let query = fields; ;) {
    const { results, waits, reads } = ask(queryItem(kind, query));
    const { count, more, next } = decodePage(results[0]!.content)!;
    all.count += count;
    all.reads += reads;
    all.waits += waits;
    all.waitsOfPages.push(waits);
    if (!more) return all;
    query = { ...query, ...next };
  }
}

/** Sends again what a request has left. */
function askAll(items: Item[]) {
  const all = { reads: 0, waits: 0, waitsOfRequests: [] as number[] };
  for (let done = 0; done < items.length;) {
    const { results, waits, reads } = ask(...items.slice(done));
    done += results.length;
    all.reads += reads;
    all.waits += waits;
    all.waitsOfRequests.push(waits);
  }
  return all;
}

const entries = times(wallets, (at) => queryItem(Kind.readEntry, { name: `${at}-0`, limit: 1 }));

const eachWallet = (kind: number, fields: Partial<Query> = {}): Item[] =>
  times(wallets, (at) => queryItem(kind, { name: `wallets:${at}`, ...fields }));
const exact = 2;

describe("independent reads wait together", () => {
  test.each([
    [
      "a list of totals through a past day",
      () => list(Kind.listTotals, { name: "wallets", through: today - 5 }),
    ],
    [
      "a list of totals in a period at a past moment",
      () =>
        list(Kind.listTotals, {
          name: "wallets",
          from: today - 7,
          through: today - 3,
          knownAt: halfway,
        }),
    ],
    [
      "items with the totals of one account each",
      () => askAll(eachWallet(Kind.listTotals, { flags: exact, knownAt: halfway })),
    ],
    ["items with entries", () => askAll(entries)],
    ["items with settings", () => askAll(eachWallet(Kind.readSettings))],
    ["the rows of a statement", () => list(Kind.listPostings, { name: "costs:7" })],
  ])("%s", (_, work) => {
    const { reads, waits } = work();
    Object.assign(rig.harness.readBudgets, { chunkRowsMax: 1 });
    emptyCaches();
    const apart = work();
    expect(waits).toBeLessThanOrEqual(16);
    expect(apart.waits).toBeGreaterThan(4 * waits);
    expect(reads).toBeLessThanOrEqual(apart.reads);
  });

  test("a batch of items ends at one that asks for other times, and passes unknown accounts", () => {
    const periods: Partial<Query>[] = [
      { through: today - 5 },
      { through: today - 8 },
      { through: today - 8, from: today - 9 },
      { through: today - 8, from: today - 9, knownAt: rig.model.booked[9]!.time },
      { through: today - 8, from: today - 9, knownAt: rig.model.booked[9]!.time, flags: 0 },
    ];
    const names = ["wallets:3", "wallets:none", "wallets:1", "wallets:3", "wallets", "costs:2"];
    const items = periods.flatMap((fields) =>
      names.map((name) => queryItem(Kind.listTotals, { name, flags: exact, ...fields })),
    );
    askAll(items);
    // What a request has loaded for the items that it leaves is not for those of the next.
    const short = rig.bodyOf([items[0]!, items[2]!], { rows: 8 });
    expect(decodeResults(rig.submit(read, short))).toHaveLength(1);
    askAll([queryItem(Kind.readBook, { name: "wallets:3" }), ...items.slice(names.length)]);
  });
});

describe("while an op waits", () => {
  beforeEach(() => {
    rig.harness.opWaits = true;
  });

  test.each([
    ["past totals", Kind.listTotals, () => ({ name: "wallets", through: today - 5 })],
    ["records", Kind.listRecords, () => ({})],
  ])("a list of %s ends its pages early, and still advances", (_, kind, fields) => {
    const { count, waitsOfPages } = list(kind, fields());
    expect(waitsOfPages.length).toBeGreaterThan(1);
    expect(Math.max(...waitsOfPages)).toBeLessThanOrEqual(2 * waitsMin);
    expect(count / waitsOfPages.length).toBeGreaterThan(12);
  });

  test("a request answers the items that it has read together, and leaves the others", () => {
    const { waitsOfRequests } = askAll(entries);
    expect(waitsOfRequests.length).toBeGreaterThan(1);
    expect(Math.max(...waitsOfRequests)).toBeLessThanOrEqual(2 * waitsMin);
    expect(entries.length / waitsOfRequests.length).toBeGreaterThan(12);
  });

  test("a page of the feed ends early", () => {
    const content = Array<number>(feedQueryLayout.size / 4).fill(0);
    content[feedQueryLayout.word.limit] = feedEventsMax;
    const body = rig.bodyOf([{ kind: FeedStart.atPosition, content }]);
    const page = () => {
      const counted = vi.spyOn(rig.harness.machine.readTurn, "countWait");
      const [events] = decodeResults(rig.read(Operation.readFeed, body))![0]!.content;
      return { events: events!, waits: counted.mock.calls.length };
    };
    const short = page();
    emptyCaches();
    rig.harness.opWaits = false;
    const whole = page();
    expect(short.events).toBeGreaterThan(0);
    expect(short.waits).toBeLessThanOrEqual(waitsMin + 1);
    expect(whole.waits).toBeGreaterThan(short.waits);
  });

  test("a large op earns the reads after it more waits", () => {
    rig.harness.machine.readTurn.begin(2 ** 20);
    expect(
      list(Kind.listTotals, { name: "wallets", through: today - 5 }).waitsOfPages,
    ).toHaveLength(1);
  });

  const isSummed = (knownAt = 0n): boolean => {
    const query = { ...blankQuery, limit: 1000, ...pastCosts(today), knownAt };
    return hasSums(
      ask(queryItem(Kind.listTotals, query)).results[0]!.content,
      Kind.listTotals,
      query,
      7,
    );
  };

  test("a sum of groups is postponed until the caches have all that it needs", () => {
    rig.harness.opWaits = false;
    const { waits } = ask(queryItem(Kind.listTotals, pastCosts(today)));
    emptyCaches();
    rig.harness.opWaits = true;
    let attempts = 1;
    rig.harness.onPostponed = () => {
      attempts += 1;
    };
    expect(isSummed()).toBe(true);
    expect(waits).toBeGreaterThan(4 * waitsMin);
    expect(attempts).toBeGreaterThanOrEqual(Math.floor(waits / waitsMin) - 1);
  });

  test("the waits of a sum add up, so that the list of accounts takes over in the end", () => {
    Object.assign(rig.harness.readBudgets, { waitsMax: 1 });
    expect(isSummed()).toBe(false);
  });

  test("a sum that is dropped after any wait leaves no wrong node for the next rollup", () => {
    const { harness } = rig;
    const { store } = harness;
    const { rollups } = harness.machine["madeBooks"]!["parts"].sums;
    harness.readBudgets.waitsMin = 1;
    let dropsInDirectory = 0;
    harness.onPostponed = () => {
      // A write takes the directory's nodes from here, if their references match.
      for (const [level, reference] of rollups["references"].entries()) {
        const stored = new Uint32Array(cellWords);
        let isRead = reference <= 0;
        isRead ||= store.fetch(store.books.sums, [reference - 1], 1, stored, () => {
          isRead = true;
        });
        store.file.until(() => isRead);
        if (reference < 0) dropsInDirectory += 1;
        else expect(rollups["nodes"][level]).toEqual(stored);
      }
    };
    // The directory of the newest rollup is in memory.
    expect(isSummed(rig.model.booked[2 * wallets]!.time)).toBe(true);
    expect(dropsInDirectory).toBeGreaterThan(0);
  });
});
