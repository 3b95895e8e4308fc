/**
 * The requests of level 9 for lockstep-level-9.test.ts, in two logs. `all` fills books at level 8 and raises the level
 * amid random days. Scripted cases on both sides of the raise, random refunds and random settings have a book of their
 * own. `largest` starts empty, and has the limits that take many rows. Amounts are in cents.
 *
 * Never change what this file generates: the pinned digests depend on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import {
  BookOperation,
  type BookRequest,
  decodePage,
  type Entry,
  type Item,
  Kind,
  lineMemosKind,
  rowsMax,
  type Status,
  second,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, encodeArray, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import {
  chartItem,
  jpy,
  Level4Operation,
  laterChart,
  line,
  post,
  queryItem,
  repeat,
  type Steps,
} from "./lockstep-books.ts";
import { act, ask, type Case } from "./lockstep-level-5.ts";
import { fan, guarded, listed } from "./lockstep-level-6.ts";
import { ada, bob, Level7Requests, sellersChart } from "./lockstep-level-7.ts";
import { sidesOf } from "./lockstep-level-7-guards.ts";
import { entry, onDebit, sumIs } from "./lockstep-level-8-limits.ts";

const whole = { rows: rowsMax };
const [knowsBranch, takesLeft] = [2, 2];
const [feedAtPosition, feedWantsBalances, balancesKind] = [48, 50, 5];
const exactLine = 3;

export const memos = (...texts: string[]) => ({
  free: [{ kind: lineMemosKind, content: texts.flatMap(text) }],
});
export const sold = (amount: bigint) => line("bank", "income:sales", amount);
const repaid = (amount: bigint) => line("income:sales", "bank", amount);

/** One pair with two items. */
export const order = (key: string, fields: Partial<Entry> = {}): Item =>
  post(key, { lines: [sold(60n), sold(40n)], ...memos("book", "pen"), ...fields });
export const undo = (key: string, link: string, fields: Partial<Entry> = {}): Item =>
  post(key, { reverses: true, link, ...fields });
export const refund = (
  key: string,
  link: string,
  amount: bigint,
  memo: string,
  fields = {},
): Item => undo(key, link, { lines: [repaid(amount)], ...memos(memo), ...fields });
export const ship = (key: string, link: string, amount: bigint, memo: string): Item =>
  act(key, "capture-part", link, { lines: [sold(amount)], ...memos(memo) });

export const spend = (
  key: string,
  name: string,
  amount: bigint,
  fields: Partial<Entry> = {},
): Item => post(key, { lines: [line(`costs:${name}`, "bank", amount)], ...fields });
export const takeAll = (key: string, name: string, fields: Partial<Entry> = {}): Item =>
  post(key, {
    lines: [line("bank", `costs:${name}`, 0n)],
    asks: [ask({ upTo: "credit", of: "all" })],
    ...fields,
  });

/** Its own account has 100, and its branch 70. */
export const overdrawnBelow = (name: string): Item =>
  entry(name, line(`costs:${name}`, "bank", 100n), line("bank", `costs:${name}:a`, 30n));

export class Level9Requests extends Level7Requests {
  /** What random refunds and random settings were answered, for the test to check. */
  readonly outcomes = new Set<Status>();
  /** The book of a request that names none. */
  private inBook = "main";
  /** The number of records of settings, by name. */
  private readonly versions = new Map<string, number>();

  override *all(): Steps {
    yield* this.opening();
    yield* this.round(0);
    yield* this.raise(8);
    this.hasMarks = true;
    yield* this.change(["ok", chartItem(2, sellersChart)]);
    for (const client of [ada, bob]) yield* this.register(client);
    yield* this.days(1, 8);
    this.inBook = "shop";
    yield* this.change(["ok", chartItem(0, { ...laterChart, shared: { "costs:team": onDebit } })]);
    yield* this.beforeLevel9();
    yield* this.raise(9);
    yield* this.olderRefunds();
    yield* this.olderSettings();
    yield* this.items();
    yield* this.itemsOfHolds();
    yield* this.coveringFreezes();
    yield* this.coveringLimits();
    yield* this.coveringAsks();
    yield* this.groupTitles();
    yield* this.randomRefunds();
    yield* this.randomSettings();
    deepStrictEqual(yield* this.feedHasBalances(), true);
    this.inBook = "main";
    yield* this.days(8, 24);
    yield* this.everyRead();
    yield* this.pulses(8);
  }

  /** For a cut every 4,096 rows. */
  *largest(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(9);
    yield* this.change(["ok", chartItem(0, laterChart)]);
    yield* this.longestChains();
    yield* this.largestCounts();
    yield* this.longRuns();
    yield* this.pulses(24);
  }

  protected override requestOf(items: Item[], head: Partial<BookRequest>): BookRequest {
    return super.requestOf(items, { book: this.inBook, ...head });
  }

  /** Replaces the settings of a name, and returns the status. A name's first use has recorded empty ones. */
  private *replace(name: string, settings: object | string): Steps<Status> {
    const json = typeof settings === "string" ? settings : JSON.stringify(settings);
    const version = this.versions.get(name) ?? (yield* this.settingsPage(name)).count;
    const item = { kind: Kind.settings, content: [version, ...text(name), ...text(json)] };
    const [result] = yield* this.send(BookOperation.change, [item], whole);
    if (result!.status === "ok") this.versions.set(name, version + 1);
    return result!.status;
  }

  protected *set(status: Status, name: string, settings: object | string): Steps {
    deepStrictEqual([name, yield* this.replace(name, settings)], [name, status]);
  }

  private *settingsPage(name: string, flags = 0) {
    const query = queryItem(Kind.readSettings, { name, flags });
    const [result] = yield* this.send(BookOperation.read, [query]);
    return decodePage(result!.content)!;
  }

  /** Checks whether the stored settings have the field, which only a reader that knows it may see. */
  private *hasBranch(name: string, expected: boolean): Steps {
    for (const flags of [0, knowsBranch]) {
      const { items } = yield* this.settingsPage(name, flags);
      const isShown = Buffer.from(Uint32Array.from(items).buffer).includes('"branch"');
      deepStrictEqual([name, isShown], [name, expected && flags === knowsBranch]);
    }
  }

  private *readLeft(...names: string[]): Steps {
    for (const flags of [0, takesLeft]) {
      const cases = names.map((name): Case => ["ok", queryItem(Kind.readEntry, { name, flags })]);
      yield* this.cases(BookOperation.read, cases, whole);
    }
  }

  private *feedHasBalances(): Steps<boolean> {
    const items = [
      { kind: feedAtPosition, content: [...repeat(9, () => 0), 200] },
      { kind: feedWantsBalances, content: [] },
    ];
    const [result] = yield* this.send(Level4Operation.readFeed, items, whole);
    // The number of events and the page's head come first.
    const words = result!.content;
    for (let at = 19; at < words.length; at += 2 + words[at + 1]!)
      if (words[at] === balancesKind) return true;
    return false;
  }

  // Across the raise.

  private *beforeLevel9(): Steps {
    yield* this.entries(
      ["ok", order("old")],
      ["ok", refund("old-1", "old", 50n, "pen")],
      ["ok", undo("old-bounce", "old-1")],
      ["malformed", refund("bad", "old", 1n, "pen", { copied: true, nets: true })],
      ["ok", overdrawnBelow("early")],
      ["ok", takeAll("early-all", "early", { expectations: [sumIs("costs:early", -30n)] })],
    );
    yield* this.set("ok", "costs:old", { frozen: true, max: "1" });
    yield* this.set("malformed", "costs:new", { frozen: true, branch: { frozen: true } });
    for (const settings of [{}, { title: "Tills" }, { frozen: true }])
      yield* this.set("unknown_account", "tills", settings);
    yield* this.entries(
      ["account_frozen", spend("bad", "old", 0n)],
      ["ok", spend("below-old", "old:a", 500n)],
    );
    deepStrictEqual(yield* this.feedHasBalances(), false);
  }

  /** The old bounce has given nothing back. */
  private *olderRefunds(): Steps {
    yield* this.entries(
      ["exceeds_original", undo("bad", "old")],
      ["exceeds_original", refund("bad", "old", 51n, "")],
      ["ok", refund("old-2", "old", 20n, "book")],
      ["ok", undo("old-bounce-back", "old-bounce")],
      ["ok", undo("old-rest", "old")],
    );
    yield* this.readLeft("old", "old-1", "old-bounce");
  }

  /** A field keeps its meaning until it gets another value. */
  private *olderSettings(): Steps {
    yield* this.set("ok", "costs:old", { frozen: true, max: "1", title: "Old" });
    yield* this.hasBranch("costs:old", false);
    yield* this.entries(["ok", spend("old-zero", "old", 0n)], ["ok", spend("old-a", "old:a", 1n)]);
    yield* this.set("ok", "costs:old", { frozen: true, max: "5.02" });
    yield* this.hasBranch("costs:old", true);
    yield* this.entries(
      ["above_maximum", spend("bad", "old:b", 2n)],
      ["ok", spend("old-b", "old:b", 1n)],
    );
  }

  // Refunds.

  private *items(): Steps {
    yield* this.entries(
      ["ok", order("new")],
      ["exceeds_original", refund("bad", "new", 41n, "pen")],
      ["ok", refund("pen", "new", 40n, "pen")],
      ["exceeds_original", refund("bad", "new", 1n, "pen")],
      ["ok", undo("bounce", "pen")],
      ["ok", refund("pen-again", "new", 40n, "pen")],
      ["exceeds_original", undo("bad", "bounce")],
      ["ok", refund("unnamed", "new", 10n, "")],
      ["ok", undo("rest", "new")],
      ["ok", order("copied")],
      ["exceeds_original", refund("bad", "copied", 41n, "pen", { copied: true, nets: true })],
      ["ok", refund("copied-1", "copied", 41n, "pen", { copied: true })],
      ["ok", order("twice")],
      ["ok", refund("twice-1", "twice", 30n, "pen")],
      // Both entries of the first list would change the order.
      ...listed(
        ["other_refused", undo("twice-2", "twice-1")],
        ["malformed", refund("twice-3", "twice", 40n, "pen")],
      ),
      ...listed(["ok", undo("twice-2", "twice-1")], ["ok", refund("listed", "copied", 1n, "book")]),
    );
    yield* this.readLeft("new", "pen", "bounce", "copied", "twice");
  }

  /** A capture inherits the items of its hold, unless that has parts. */
  private *itemsOfHolds(): Steps {
    yield* this.entries(
      ["ok", order("held", { hold: true })],
      ["ok", act("held-end", "capture", "held")],
      ["exceeds_original", refund("bad", "held-end", 41n, "pen")],
      ["ok", refund("held-pen", "held-end", 40n, "pen")],
      ["ok", order("parted", { hold: true })],
      ["ok", ship("parted-1", "parted", 30n, "pen")],
      ["exceeds_hold", ship("bad", "parted", 11n, "pen")],
      ["ok", act("parted-end", "capture", "parted")],
      ["exceeds_original", refund("bad", "parted-end", 1n, "pen")],
      ["ok", refund("parted-back", "parted-end", 1n, "")],
    );
    yield* this.readLeft("held-end", "parted", "parted-end");
  }

  private *randomRefunds(): Steps {
    const { random } = this;
    /** The booked entries, each with its depth in its chain. */
    const booked: [string, number][] = [];
    for (let step = 0; step < 240; step += 1) {
      const key = `r${step}`;
      const [link, depth] = step % 12 === 0 ? ["", -1] : this.any(booked.slice(-8));
      const lines = [(depth % 2 === 0 ? repaid : sold)(BigInt(random.range(1, 45)))];
      const part = random.chance(0.6)
        ? { lines, ...memos(this.any(["book", "pen", "", "ink"])) }
        : {};
      const copy = random.chance(0.15) ? { copied: true, nets: random.chance(0.5) } : {};
      const item = link === "" ? order(key) : undo(key, link, { ...part, ...copy });
      const [result] = yield* this.send(BookOperation.post, [item]);
      this.outcomes.add(result!.status);
      if (result!.status === "ok") booked.push([key, depth + 1]);
    }
    yield* this.readLeft(...booked.map(([key]) => key));
    yield* this.list(Kind.listEntries, { flags: takesLeft, limit: 100 });
  }

  // Settings that cover a branch.

  private *coveringFreezes(): Steps {
    yield* this.entries(["ok", spend("ice", "ice:a", 1n)]);
    yield* this.set("ok", "costs:ice", { frozen: true });
    yield* this.awaitRestart();
    yield* this.entries(
      ["account_frozen", spend("bad", "ice:a", 1n)],
      ["account_frozen", spend("bad", "ice:new:b", 1n)],
      ["ok", spend("ice-zero", "ice:a", 0n)],
      ["ok", spend("ice-forced", "ice:a", 1n, { forces: [{ name: "costs:ice:a", past: 2 }] })],
    );
    // Both ways of stating that it covers nothing.
    for (const json of ['{"frozen":true,"branch":{}}', ' {"frozen":true}']) {
      yield* this.set("ok", "costs:ice", json);
      yield* this.entries(
        ["account_frozen", spend("bad", "ice", 1n)],
        ["ok", spend(`ice-${json.length}`, "ice:a", 1n)],
      );
    }
    yield* this.set("ok", "tills:ice", { frozen: true });
    yield* this.entries(["account_frozen", entry("bad", line("tills:ice:cash", "bank", 1n))]);
  }

  /** The name also has a shared sum. */
  private *coveringLimits(): Steps {
    const inYen = entry("team-yen", line("costs:team:a", "bank", 1n, jpy));
    yield* this.entries(["ok", spend("team", "team:a", 60n)], ["ok", inYen]);
    yield* this.set("ok", "costs:team", { min: "0", max: "1" });
    yield* this.entries(
      ["above_maximum", spend("bad", "team:b", 41n)],
      ["above_maximum", spend("bad", "team", 41n)],
      ["above_maximum", entry("bad", line("costs:team:b", "bank", 1n, jpy))],
      ["below_minimum", entry("bad", line("bank", "costs:team:b", 61n))],
      ...listed(
        ["other_refused", spend("team-1", "team:b", 40n)],
        ["above_maximum", spend("team-2", "team:c", 1n)],
      ),
      ["ok", spend("team-hold", "team:b", 40n, { hold: true, seconds: 5 })],
      ["above_maximum", spend("bad", "team:c", 1n)],
    );
    this.nowNs += 6n * second;
    yield* this.entries(["ok", spend("team-full", "team:c", 40n)]);
    yield* this.set("ok", "costs:team", {});
    yield* this.entries(["ok", spend("team-free", "team:c", 100n)]);
    yield* this.set("ok", "costs:team", { max: "2.01" });
    yield* this.entries(
      ["above_maximum", spend("bad", "team:a", 2n)],
      ["ok", spend("team-again", "team:a", 1n)],
    );
  }

  private *coveringAsks(): Steps {
    yield* this.entries(
      ["ok", overdrawnBelow("wide")],
      ["ok", takeAll("wide-all", "wide")],
      ["ok", guarded("wide-left", sumIs("costs:wide", 0n))],
      ["ok", overdrawnBelow("exact")],
      ["ok", takeAll("exact-all", "exact", { free: [sidesOf(exactLine)] })],
      ["ok", guarded("exact-left", sumIs("costs:exact", -30n))],
    );
  }

  private *groupTitles(): Steps {
    const described = { title: "Kassen ❄", tags: { region: "süd" } };
    yield* this.set("unknown_account", "nowhere", described);
    yield* this.set("unknown_account", "tills", { ...described, max: "1" });
    for (const settings of [{}, { title: "Tills" }, described])
      yield* this.set("ok", "tills", settings);
    yield* this.set("ok", "tills:south", { ...described, frozenBelow: true });
    yield* this.list(Kind.listNames, { flags: knowsBranch, tags: ["region\0süd"] });
  }

  private *randomSettings(): Steps {
    const { random } = this;
    const name = () => ["costs:r", ...repeat(random.below(3), () => random.below(2))].join(":");
    for (let step = 0; step < 60; step += 1) {
      const settings = {
        ...(random.chance(0.15) && { frozen: random.chance(0.7) }),
        ...(random.chance(0.5) && { max: this.any(["0.50", "2", null]) }),
        ...(random.chance(0.5) && { min: this.any(["0", "-1"]) }),
        ...(random.chance(0.2) && { branch: this.any([{}, { max: true }, { frozen: true }]) }),
      };
      this.outcomes.add(yield* this.replace(name(), settings));
      const items = repeat(6, (at) => {
        const [debit, credit] = this.any([
          [name(), "bank"],
          ["bank", name()],
        ] as const);
        const lines = [line(debit, credit, this.any([0n, 5n, 30n, 90n]))];
        return post(`s${step}-${at}`, { lines, hold: random.chance(0.2) });
      });
      for (const { status } of yield* this.send(BookOperation.post, items))
        this.outcomes.add(status);
    }
  }

  // The largest cases.

  /** Each reversal changes all entries above it. */
  private *longestChains(): Steps {
    const chains = [
      ["deep", 1, 100],
      ["wide", 1000, 4],
    ] as const;
    for (const [name, lines, reversals] of chains) {
      yield* this.entries(["ok", post(`${name}-0`, { lines: repeat(lines, () => sold(1n)) })]);
      for (let at = 0; at <= reversals; at += 1) {
        const status = at < reversals ? "ok" : "too_many_reversals";
        yield* this.entries([status, undo(`${name}-${at + 1}`, `${name}-${at}`)]);
      }
      yield* this.readLeft(`${name}-0`);
    }
  }

  private *largestCounts(): Steps {
    for (let team = 0; team < 8; team += 1)
      yield* this.entries(["ok", post(`many-${team}`, { lines: fan(`costs:many:${team}`, 500) })]);
    yield* this.set("ok", "costs:many", { max: "40.01" });
    yield* this.entries(
      ["above_maximum", spend("bad", "many:last", 2n)],
      ["ok", spend("last", "many:last", 1n)],
    );
    yield* this.set("ok", "costs:many", {});
    yield* this.set("accounts_below", "costs:many", { max: "50" });
    // The branch of a line may have 48 accounts, with its own.
    for (const [status, count] of [
      ["ok", 47],
      ["accounts_below", 48],
    ] as const) {
      yield* this.entries(
        ["ok", post(`fan-${count}`, { lines: fan(`costs:fan${count}`, count) })],
        [status, takeAll(`fan-${count}-all`, `fan${count}`)],
      );
    }
  }

  /** Close keys make many sheets in a block, scattered ones a few, and random ones none. */
  private *longRuns(): Steps {
    const { random } = this;
    const accounts = [1n, 2n].map((id) => makeAccount(id));
    const create = (operation: number, events: Uint8Array) =>
      this.request(operation, encodeRequest(operation, [events]));
    yield* create(Operation.createAccounts, encodeArray(accountCodec, accounts));
    const scattered = (parts: number) =>
      repeat(parts, () => BigInt(random.below(2 ** 16))).reduce((sum, part) => (sum << 16n) + part);
    for (let batch = 0; batch < 24; batch += 1) {
      const transfers = repeat(4000, (at) =>
        makeTransfer(BigInt(1 + 4000 * batch + at), 1n, 2n, 1n, {
          user_data_128: scattered(8),
          user_data_64: scattered(3),
          user_data_32: 1 + (at % 7),
        }),
      );
      yield* create(Operation.createTransfers, encodeArray(transferCodec, transfers));
      yield* this.pulses(3);
    }
  }

  // Random days.

  private *days(first: number, end: number): Steps {
    this.isRandomAt7 = true;
    for (let round = first; round < end; round += 1) {
      yield* this.round(round);
      yield* this.randomBundles();
      yield* this.totals();
    }
    this.isRandomAt7 = false;
  }
}
