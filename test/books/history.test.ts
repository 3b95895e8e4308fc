/** Lists pass ended holds and replaced settings without visiting them. The model judges every page. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { defaultReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import { StoreHarness } from "../ledger/harness.ts";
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
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { chartItem, entryItem, one, times } from "./items.ts";
import { Rig } from "./rig.ts";
import { ada, bob, chart, line } from "./shop.ts";

const { post, change, read } = BookOperation;
const held = { flags: 1 };
const heldNewest = { flags: 5, from: lastDay, through: 0, row: 2 ** 48 - 1 };

const hold = (key: string, fields: Partial<Entry> = {}, lines: Line[] = [one]) =>
  entryItem(key, lines, { hold: true, ...fields });
const end = (key: string, fields: Partial<Entry> = {}) =>
  entryItem(`${key} end`, [], { settles: true, link: key, ...fields });
const increase = (key: string, number = 0) =>
  entryItem(`${key} part ${number}`, [one], { settles: true, link: key, action: "increase" });

function openRig(seed: number, options: { level?: number; shrunken?: boolean } = {}): Rig {
  const rig = new Rig(seed, { cutRows: 4000, ...options });
  rig.send(change, chartItem());
  return rig;
}

function sendAll(rig: Rig, operation: number, items: Item[]): void {
  for (let at = 0; at < items.length; at += 500) {
    const some = items.slice(at, at + 500);
    expect(rig.send(operation, ...some)).toEqual(some.map(() => "ok"));
  }
}

function settings(rig: Rig, names: string[]): Item[] {
  const versions = new Map<string, number>();
  return names.map((name) => {
    const version = versions.get(name) ?? rig.model.byName.get("main")!.settings.get(name)?.length;
    versions.set(name, (version ?? 0) + 1);
    const json = JSON.stringify({ tags: { kind: name[0] } });
    return { kind: Kind.settings, content: [version ?? 0, ...text(name), ...text(json)] };
  });
}

/** The ledger goes on with a new file, which has fetched the blocks of a checkpoint. */
function sync({ harness }: Rig): void {
  const { store } = harness;
  const reopen = store.reopen.bind(store);
  vi.spyOn(store, "reopen").mockImplementationOnce(() => {
    reopen();
    expect(store.syncToNewFile(1)).toBeGreaterThan(0);
  });
  StoreHarness.prototype.restart.call(harness);
}

function pageOf(rig: Rig, kind: number, query: Query) {
  const body = rig.bodyOf([{ kind, content: encodeQuery(query) }]);
  return decodePage(decodeResults(rig.submit(read, body))![0]!.content)!;
}

/** Reads a list in pages of so much work. A step in an index costs 2. */
function costOf(rig: Rig, kind: number, fields: Partial<Query>, work: number) {
  const budgets = { workPerRow: work / rowsMax, waitsMax: Number.POSITIVE_INFINITY };
  Object.assign(rig.harness.readBudgets, defaultReadBudgets, budgets);
  const cost = { pages: 0, items: 0 };
  for (let query = { ...blankQuery, ...fields }; ;) {
    const { count, more, next } = pageOf(rig, kind, query);
    cost.pages += 1;
    cost.items += count;
    if (!more) return cost;
    query = { ...query, ...next };
  }
}

describe("open holds", () => {
  nightlyTest(
    "cost the same beside 3,000 ended ones after a raise, a start and a state sync",
    () => {
      const rig = openRig(1, { level: 4 });
      const today = dayAt(rig.harness.clock);
      const tags = ["shop\0"];
      const ended = times(3000, (index) => [
        hold(`${index}`, { tags, date: today - (index % 300) }),
        end(`${index}`),
      ]).flat();
      ended.splice(3000, 0, hold("open", { tags, date: today - 150 }));
      sendAll(rig, post, ended);
      const lists = [held, heldNewest, { ...held, name: "a", tags }];
      expect(costOf(rig, Kind.listEntries, held, 1000).pages).toBeGreaterThan(5);
      const events = [() => rig.raise(5), () => rig.restart(), () => sync(rig)];
      for (const [index, event] of events.entries()) {
        event();
        expect(costOf(rig, Kind.listEntries, lists[index]!, 2500)).toEqual({ pages: 1, items: 1 });
        for (const list of lists)
          expect(costOf(rig, Kind.listEntries, list, 20)).toEqual({ pages: 1, items: 1 });
      }
      // The census is behind now, and the new hold has a day for which it knows none.
      sendAll(rig, post, [hold("late", { date: today - 200 }), increase("open")]);
      expect(costOf(rig, Kind.listEntries, held, 400)).toEqual({ pages: 1, items: 2 });
    },
  );

  test("of an account cost nothing for its entries between the holds of others", () => {
    const rig = openRig(1);
    const other: Line[] = [{ ...one, debit: "0 c" }];
    const items = times(1500, (index) => [
      entryItem(`sale ${index}`, [one]),
      hold(`${index}`, {}, other),
      end(`${index}`),
    ]);
    sendAll(rig, post, [...items.flat(), hold("open")]);
    const list = { ...held, name: "a" };
    expect(costOf(rig, Kind.listEntries, list, 2500)).toEqual({ pages: 1, items: 1 });
    expect(costOf(rig, Kind.listEntries, list, 20)).toEqual({ pages: 1, items: 1 });
  });

  test("are listed as of the first page, although they ended before any survey", () => {
    const rig = openRig(1);
    const ended = times(2000, (index) => [hold(`${index}`), end(`${index}`)]).flat();
    const open = [hold("captured"), hold("expired", { seconds: 100 }), hold("increased")];
    sendAll(rig, post, [...ended, ...open]);
    const knownAt = rig.model.moment;
    sendAll(rig, post, [end("captured"), increase("increased"), hold("later")]);
    rig.sleep(200n * second);
    expect(costOf(rig, Kind.listEntries, { ...held, knownAt }, 1000)).toEqual({
      pages: 1,
      items: 3,
    });
  });

  test("are found beside plain pending transfers, and a survey reads no settled page twice", () => {
    const rig = openRig(1);
    const accounts = [1n, 2n].map((id) => accountCodec.encode(makeAccount(id)));
    const transfers = times(4090, (id) =>
      transferCodec.encode(
        makeTransfer(BigInt(id + 1), 1n, 2n, 1n, { flags: TransferFlag.pending }),
      ),
    );
    rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, accounts));
    rig.submit(Operation.createTransfers, encodeRequest(Operation.createTransfers, transfers));
    const ended = (round: number, count: number) =>
      times(count, (index) => [hold(`${round} ${index}`), end(`${round} ${index}`)]).flat();
    // The first open hold is on the second page of statuses.
    sendAll(rig, post, [...ended(0, 2), hold("open"), ...ended(1, 1500)]);
    expect(costOf(rig, Kind.listEntries, held, 8000)).toEqual({ pages: 1, items: 1 });
    sendAll(rig, post, ended(2, 1500));
    expect(costOf(rig, Kind.listEntries, held, 700)).toEqual({ pages: 1, items: 1 });
  });

  test("with changedThrough are only those that an entry of such a date may have changed", () => {
    const rig = openRig(1, { level: 4 });
    const day = dayAt(rig.harness.clock) - 1;
    const query = { ...blankQuery, ...held, changedThrough: day };
    const item = (kind: number, flags: number) => ({
      kind,
      content: encodeQuery({ ...query, flags }),
    });
    expect(rig.send(read, item(Kind.listEntries, 1))).toEqual(["malformed"]);
    rig.raise(5);
    expect(rig.send(read, item(Kind.listEntries, 0), item(Kind.listNames, 1))).toEqual([
      "malformed",
      "malformed",
    ]);
    const keys = ["open", "later", "backdated", "extended", "increased"];
    sendAll(rig, post, [...keys.map((key) => hold(key)), hold("expired", { seconds: 100 })]);
    const knownAt = rig.model.moment;
    const ends = [end("later"), end("backdated", { date: day }), end("extended", { hold: true })];
    sendAll(rig, post, [...ends, increase("increased")]);
    rig.sleep(200n * second);
    expect(costOf(rig, Kind.listEntries, { ...query, knownAt }, 1000).items).toBe(3);
  });
});

test("names cost nothing for replaced settings that a list has passed before", () => {
  const rig = openRig(1);
  const busy = (count: number) => times(count, (index) => `w:busy${index % 3}`);
  sendAll(rig, change, settings(rig, ["a", ...busy(1000), "w:quiet", ...busy(1000), "b"]));
  const knownAt = rig.model.moment;
  const lists: [Partial<Query>, number][] = [
    [{}, 6],
    [{ name: "w" }, 4],
    [{ name: "w", tags: ["kind\0w"] }, 4],
  ];
  for (const [list, items] of lists) {
    expect(costOf(rig, Kind.listNames, list, 500).pages).toBeGreaterThan(5);
    expect(costOf(rig, Kind.listNames, list, 30)).toEqual({ pages: 1, items });
  }
  sendAll(rig, change, settings(rig, ["w:quiet", ...busy(6)]));
  for (const [list, items] of lists) {
    expect(costOf(rig, Kind.listNames, list, 60)).toEqual({ pages: 1, items });
    // The gap now covers settings that were the newest at that moment.
    expect(costOf(rig, Kind.listNames, { ...list, knownAt }, 5000).items).toBe(items);
  }
});

test("a past balance asks only about the holds that ended with an earlier date", async () => {
  let nowMs = Date.UTC(2025, 2, 10, 12);
  let requests = 0;
  const ledger = await openLedger(":memory:", {
    now: () => nowMs,
    onRequest: () => {
      requests += 1;
    },
  });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define(chart);
  await books.post("top-up", { lines: [line("bank", ada, 5000)] });
  const keys = times(3000, String);
  await Promise.all(keys.map((key) => books.post(key, { hold: {}, lines: [line(ada, bob, 1)] })));
  nowMs += 86_400_000;
  const dateOf = (index: number) => (index % 1000 === 0 ? "2025-03-10" : "2025-03-11");
  await Promise.all(
    keys.map((key, at) => books.post(`${key} paid`, { settles: key, date: dateOf(at) })),
  );
  requests = 0;
  expect(await books.balance(ada, "USD", { through: "2025-03-10" })).toMatchObject({
    posted: "4997.00 USD",
    held: "2997.00 USD",
  });
  expect(requests).toBeLessThanOrEqual(8);
});

test.each(firstInCi(1, [1, 2]))(
  "lists of seed %i stay right while writes run between their pages",
  (seed) => {
    const rig = openRig(seed, { shrunken: true });
    const { random, workload } = rig;
    const today = dayAt(rig.harness.clock);
    const moments = [0n];
    const lists: { kind: number; query: Query }[] = [];
    for (let step = 0; step < 500; step += 1) {
      const open = [...rig.model.openHolds].map(({ entry }) => entry.key);
      const fields = { date: today - random.below(4) };
      if (open.length === 0 || random.chance(0.25)) {
        // Wide holds fill pages of statuses.
        const wide: Line = { ...one, debit: `0 w:${random.below(random.chance(0.2) ? 1000 : 2)}` };
        const lines = times(random.chance(0.1) ? 300 : 1, () => wide);
        const seconds = random.chance(0.2) ? 2 : 0;
        rig.send(post, hold(`${step}`, { ...fields, seconds }, [one, ...lines]));
      } else if (random.chance(0.27)) {
        rig.send(post, end(workload.pick(open), { ...fields, hold: random.chance(0.2) }));
      } else if (random.chance(0.1)) {
        rig.send(post, increase(workload.pick(open), step));
      } else if (random.chance(0.3)) {
        const names = times(4, () => workload.pick(["a", "w:0", "w:1", `w:${step}`]));
        rig.send(change, ...settings(rig, names));
      }
      if (random.chance(0.03)) rig.sleep(second);
      if (random.chance(0.01)) rig.restart();
      if (random.chance(0.1)) moments.push(rig.model.moment);
      while (lists.length < 3) {
        const kind = random.chance(0.7) ? Kind.listEntries : Kind.listNames;
        const query = { ...blankQuery, limit: 20, name: workload.pick(["", "w", "w:1"]) };
        if (random.chance(0.3)) query.knownAt = workload.pick(moments);
        if (kind === Kind.listEntries) {
          Object.assign(query, workload.pick([held, heldNewest]));
          if (random.chance(0.2)) query.changedThrough = fields.date;
        }
        lists.push({ kind, query });
      }
      for (const list of lists.splice(0)) {
        const { more, next } = pageOf(rig, list.kind, list.query);
        if (more) lists.push({ ...list, query: { ...list.query, ...next } });
      }
    }
  },
);
