/**
 * The requests of level 6 for lockstep-level-6.test.ts. They fill books at level 5 and raise the level. Random days with
 * lists, branches and bundles follow, and then scripted cases on both sides of each limit.
 *
 * A log has only valid requests. test/books/bundles.test.ts fixes which bundles are valid.
 *
 * Never change what this file generates: the digests from level 6 on depend on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import {
  BundleOperation,
  decodeBundle,
  encodeBundle,
  type Section,
} from "../reference/books/bundles.ts";
import {
  type AccountKey,
  amountMax,
  BookOperation,
  type BookRequest,
  decodePage,
  decodeResults,
  type Entry,
  type Expectation,
  encodeBookRequest,
  type Item,
  Kind,
  type Line,
  lineBranchesKind,
  rowsMax,
  type Status,
  spanOf,
} from "../reference/books/wire.ts";
import {
  chartItem,
  eth,
  laterChart,
  line,
  post,
  queryItem,
  repeat,
  type Steps,
  settingsItem,
  usd,
} from "./lockstep-books.ts";
import { act, ask, by, type Case, Level5Requests } from "./lockstep-level-5.ts";

/** The statuses of each section of a bundle, or null for one that was omitted. */
type Outcomes = (Status[] | null)[];

const [bounds, version, branch] = [3, 4, 8];
const whole = { rows: rowsMax };
export const sale = { lines: [line("bank", "capital", 7n)] };

/** In the first book, the accounts below these names share a term. */
export const collidingNames = ["2yj2k", "ldd6l"] as const;
const lastChart = {
  ...laterChart,
  accounts: {
    ...laterChart.accounts,
    ...Object.fromEntries(collidingNames.map((name) => [`${name}:*`, { type: "asset" }])),
    "mixed:own": { type: "asset" },
    "mixed:owed": { type: "liability" },
  },
};

/** Marks plain items of entries as one list. */
function listOf(items: Item[]): Item[] {
  return items.map(({ kind, content }, position) => ({
    kind,
    content: content.with(0, content[0]! + 2 ** 16 * position + 2 ** 24 * items.length),
  }));
}

export function listed(...cases: Case[]): Case[] {
  return listOf(cases.map(([, item]) => item)).map((item, at) => [cases[at]![0], item]);
}

function guard(name: string, min: bigint, max = min, currency = usd): Expectation {
  return { account: `${currency} ${name}`, flags: branch | bounds, version: 0n, min, max };
}

export const guarded = (key: string, ...expectations: Expectation[]): Item =>
  post(key, { ...sale, expectations });

/** Each line stops at the branch that so many parts of its `upTo` account name. */
export const onBranches = (...depths: number[]) => ({
  onBranches: true,
  free: [{ kind: lineBranchesKind, content: depths }],
});

/** Pays 1 into each of so many accounts below the name. */
export const fan = (name: string, count: number): Line[] =>
  repeat(count, (index) => line(`${name}:${index}`, "capital", 1n));

export class Level6Requests extends Level5Requests {
  /** What the bundles of random days have answered, for the test to check. */
  readonly bundled = new Set<Status | "omitted">();
  protected hasMarks = false;

  override *all(): Steps {
    yield* this.opening();
    yield* this.round(0);
    yield* this.raise(5);
    for (let round = 1; round < 6; round += 1) yield* this.round(round);
    yield* this.acrossRaise();
    for (let round = 6; this.plain.length > 0; round += 1) {
      yield* this.round(round);
      yield* this.randomBundles();
      yield* this.totals();
    }
    yield* this.lists();
    yield* this.paddedLists();
    yield* this.longestList();
    yield* this.guards();
    yield* this.floors();
    yield* this.largestBranches();
    yield* this.workOfBranches();
    yield* this.largestLists();
    yield* this.sections();
    yield* this.largestBundles();
    yield* this.bothSides();
    yield* this.collisions();
    yield* this.everyRead();
  }

  protected section(operation: number, items: Item[], head: Partial<BookRequest> = {}): Section {
    return { operation, body: encodeBookRequest(this.requestOf(items, { rows: 15, ...head })) };
  }

  protected *bundle(sections: Section[]): Steps<Outcomes> {
    const reads = sections[0]!.operation === BookOperation.read;
    const operation = reads ? BundleOperation.read : BundleOperation.write;
    return decodeBundle(yield* this.request(operation, encodeBundle(sections)))!.map(
      ({ body }) => decodeResults(body)?.map(({ status }) => status) ?? null,
    );
  }

  // Scripted cases.

  private *acrossRaise(): Steps {
    const wide = guard("bank", -amountMax, amountMax);
    const marked = [guarded("across-1", wide), post("across-2", sale)];
    yield* this.entries(
      ...listed(...marked.map((item): Case => ["malformed", item])),
      ["ok", guarded("across-1", { ...wide, flags: bounds })],
      ["ok", post("across-2", sale)],
    );
    yield* this.raise(6);
    this.hasMarks = true;
    yield* this.entries(...listed(...marked.map((item): Case => ["exists", item])));
  }

  private *lists(): Steps {
    const fund = post("fund", { lines: [line("bank", "wallets:list", 10n)] });
    const spend = (amount: bigint) =>
      post("spend", { lines: [line("wallets:list", "bank", amount)] });
    const hold = post("list-hold", { ...sale, hold: true });
    const end = (key: string) => act(key, "capture", "list-hold");
    const free = post("free", sale);
    yield* this.entries(
      ...listed(["other_refused", fund], ["below_minimum", spend(11n)], ["other_refused", free]),
      ...listed(["ok", fund], ["ok", spend(10n)]),
      ...listed(["exists", fund], ["key_reused", spend(9n)], ["other_refused", free]),
      ...listed(["other_refused", free], ["malformed", free]),
      ...listed(["other_refused", hold], ["entry_not_found", end("end")]),
      ["ok", hold],
      ...listed(["other_refused", end("end")], ["malformed", end("again")]),
      ...listed(["ok", end("end")], ["ok", post("unspend", { reverses: true, link: "spend" })]),
      ...listed(["malformed", free], ["malformed", post("dry", sale, Kind.dryRun)]),
      ...listed(["malformed", free]),
      ...listed(["malformed", free], ["malformed", fund]).reverse(),
      ["malformed", post("free", { ...sale, position: 1, size: 3 })],
    );
    yield* this.cases(BookOperation.post, listed(["outdated", free], ["outdated", fund]), {
      chartVersion: 1,
    });
  }

  /** In these kinds of items, the marks follow the padding. */
  private *paddedLists(): Steps {
    const marked = (position: number, fields: Partial<Entry>) => ({ ...fields, position, size: 3 });
    const fund = by("clerk", post("by-1", marked(0, { lines: [line("bank", "wallets:by", 5n)] })));
    const padded = post("by-2", marked(1, sale), Kind.paddedEntry);
    const spend = (amount: bigint) =>
      by("a longer name", post("by-3", marked(2, { lines: [line("wallets:by", "bank", amount)] })));
    yield* this.entries(
      ["other_refused", fund],
      ["other_refused", padded],
      ["below_minimum", spend(6n)],
    );
    for (const status of ["ok", "exists"] as const)
      yield* this.entries([status, fund], [status, padded], [status, spend(5n)]);
    yield* this.readEntries("by-1", "by-2", "by-3");
  }

  /** It passes money along. Reads then ask for the moments around its first entry. */
  private *longestList(): Steps {
    const name = (at: number) => (at === 0 ? "bank" : `wallets:chain:${at}`);
    const link = (at: number) => post(`chain-${at}`, { lines: [line(name(at), name(at + 1), 1n)] });
    const chain = (size: number, status: Status) =>
      listed(...repeat<Case>(size, (at) => [status, link(at)]));
    yield* this.entries(...chain(251, "malformed"));
    yield* this.entries(...chain(250, "ok"));
    const first = this.nowNs + BigInt(spanOf([link(0)]));
    yield* this.awaitRestart();
    yield* this.entries(...chain(250, "exists"));
    for (const [count, knownAt] of [first - 1n, first].entries()) {
      for (const kind of [Kind.listEntries, Kind.listTotals]) {
        const query = queryItem(kind, { name: name(250), knownAt });
        const [result] = yield* this.send(BookOperation.read, [query]);
        deepStrictEqual(decodePage(result!.content)!.count, count);
      }
    }
  }

  private *guards(): Steps {
    const team = "wallets:team";
    const funds = [line("bank", `${team}:a`, 60n), line("bank", `${team}:b`, 40n)];
    const wrong = guard(team, 0n);
    const copy = (fields: Partial<Entry>) =>
      post("unguarded", { ...sale, copied: true, unguarded: true, ...fields });
    const expectations = [{ ...wrong, flags: bounds, min: 1n }];
    yield* this.entries(
      ["ok", post("team", { lines: funds, expectations: [guard(team, 100n)] })],
      ["ok", post("team-out", { lines: [line(`${team}:b`, "bank", 30n)], hold: true })],
      ["ok", post("team-in", { lines: [line("bank", `${team}:b`, 5n)], hold: true })],
      ["ok", post("teammate", { lines: [line("bank", `${team}mate`, 5n)] })],
      ["ok", guarded("team-sum", guard(team, 70n), guard(team, 0n, 0n, eth))],
      ["expectation_failed", guarded("bad", wrong)],
      ["version_changed", guarded("bad", { ...wrong, flags: branch | version })],
      ["ok", guarded("no-rule", guard("tills:none", 0n))],
      ["unknown_account", guarded("bad", guard("nowhere", 0n))],
      ["malformed", copy({ expectations, copied: false })],
      ["malformed", copy({ expectations: [wrong] })],
      ["ok", copy({ expectations })],
      ...listed(
        ["ok", post("team-grows", { lines: [line("bank", `${team}:c`, 1n), ...funds] })],
        ["ok", guarded("team-grown", guard(team, 171n))],
      ),
    );
  }

  private *floors(): Steps {
    const [from, other] = ["wallets:team:a", "wallets:team:b"];
    const take = (key: string, floor: bigint, fields: Partial<Entry> = {}) =>
      post(key, {
        lines: [line(from, "bank", 0n)],
        asks: [ask({ upTo: "debit", of: "all", floor })],
        ...onBranches(2),
        ...fields,
      });
    const leaves = (amount: bigint, guards = 1) => ({
      expectations: repeat(guards, () => guard("wallets:team", amount)),
    });
    yield* this.entries(
      ["malformed", take("bad", 150n, leaves(150n, 48))],
      ["ok", take("to-floor", 150n, leaves(150n, 47))],
      ["ok", take("copied-floor", 150n, { copied: true, lines: [line(from, "bank", 9n)] })],
      ["ok", take("to-zero", 10n, leaves(51n))],
      ["not_lowered", take("bad", 0n, { lines: [line(from, other, 0n)] })],
      ...[[0], [3], [2, 2]].map(
        (each): Case => ["malformed", take("bad", 0n, onBranches(...each))],
      ),
    );
    yield* this.readEntries("to-floor", "copied-floor", "to-zero");
  }

  /** The name of each branch has a rule, so it counts as one of the 48 accounts. */
  private *largestBranches(): Steps {
    const opens = (name: string, count: number) => ({
      lines: fan(name, count),
      expectations: [guard(name, BigInt(count))],
    });
    yield* this.entries(
      ["accounts_below", post("bad", opens("costs:full", 48))],
      ["ok", post("full", opens("costs:full", 47))],
      ["ok", guarded("full-sum", guard("costs:full", 47n))],
      ["ok", post("over", { lines: fan("costs:over", 48) })],
      ["accounts_below", guarded("bad", guard("nowhere", 0n), guard("costs:over", 48n))],
    );
    // Each of three accounts gets nearly 2^125.
    for (let entry = 0; entry < 24; entry += 1) {
      const huge = line(`costs:up:${entry % 3}`, `costs:down:${entry % 3}`, amountMax, eth);
      yield* this.entries(["ok", post(`huge-${entry}`, { lines: repeat(1000, () => huge) })]);
    }
    const cut = 2n ** 126n;
    const sums = [guard("costs:up", cut, cut, eth), guard("costs:down", -cut, -cut, eth)];
    yield* this.entries(["ok", guarded("cut", ...sums)]);
  }

  /** The request runs out of its 8,000 units of work, so the number of its results shows what the branch costs. */
  private *costs(name: string, work: number): Steps {
    const items = repeat(200, () => guarded("bad", guard(name, -1n)));
    deepStrictEqual((yield* this.send(BookOperation.post, items)).length, Math.ceil(8000 / work));
  }

  private *workOfBranches(): Steps {
    yield* this.costs("costs:full", 49);
    yield* this.costs("costs:over", 97);
    // Booking a list costs nothing more than judging it.
    const entry = (key: string) => guarded(key, guard("costs:full", 47n));
    const pairs = repeat(100, (at) => listOf([entry(`left-${at}`), entry(`right-${at}`)]));
    deepStrictEqual((yield* this.send(BookOperation.post, pairs.flat())).length, 164);
  }

  /** A list runs out of lines, cells, transfers, work, or words of its reply. The entries before that one fit. */
  private *largestLists(): Steps {
    const lines = repeat(1000, () => sale.lines[0]!);
    for (let at = 0; at < 6; at += 1)
      yield* this.entries(["ok", post(`large-${at}`, { lines, hold: true })]);
    const guards = repeat(48, () => guard("costs:full", 47n));
    const date = this.today - 1;
    for (const items of [
      repeat(10, (at) => post(`lines-${at}`, { lines })),
      repeat(100, (at) => post(`cells-${at}`, { lines: fan("costs:over", 15), date })),
      repeat(6, (at) => act(`transfers-${at}`, "increase", `large-${at}`, sale)),
      repeat(20, (at) => guarded(`work-${at}`, ...guards)),
      repeat(120, (at) => post(`reply-${at}`, { lines: fan("costs:over", 47) })),
    ]) {
      const other = post("other", sale, Kind.dryRun);
      const waits = yield* this.send(BookOperation.post, [other, ...listOf(items)], whole);
      deepStrictEqual(waits.length, 1);
      const results = yield* this.send(BookOperation.post, [...listOf(items), other], whole);
      const fitting = results.findIndex(({ status }) => status === "too_large");
      deepStrictEqual(fitting > 1, true);
      yield* this.entries(...listed(...items.slice(0, fitting).map((item): Case => ["ok", item])));
    }
  }

  private *sections(): Steps {
    const entry = (key: string, head: Partial<BookRequest> = {}) =>
      this.section(BookOperation.post, [post(key, sale)], head);
    const following = (key: string) => ({ ...entry(key), follows: true });
    const define = (book: string, chart: object) =>
      this.section(BookOperation.change, [chartItem(0, chart)], { book });
    const cases: [Status[] | null, Section][] = [
      [[], entry("no-room", { rows: 1 })],
      [null, following("waits")],
      [null, following("waits-too")],
      [["outdated"], entry("old-chart", { chartVersion: 1 })],
      [null, following("waits")],
      [["unknown_book"], entry("no-book", { book: "none" })],
      [["ok"], following("goes-on")],
      [["malformed"], define("third", { zone: 1 })],
      [["outdated"], define("main", laterChart)],
      [["ok"], define("third", laterChart)],
      [null, entry("after-chart")],
    ];
    deepStrictEqual(
      yield* this.bundle(cases.map(([, section]) => section)),
      cases.map(([statuses]) => statuses),
    );
    const conflict = chartItem(2, { ...laterChart, accounts: {} });
    deepStrictEqual(
      yield* this.bundle([this.section(BookOperation.change, [conflict]), entry("after-chart")]),
      [["chart_conflict"], null],
    );
  }

  /** One runs out of work, because settings cost a unit for each currency. The other fills its reply. */
  private *largestBundles(): Steps {
    const { change } = BookOperation;
    const currencies = Object.fromEntries(repeat(1000, (index) => [`C${index}`, 0]));
    const chart = { zone: "UTC", currencies, accounts: { "*": { type: "asset" } } };
    const head = { book: "currencies" };
    yield* this.cases(change, [["ok", chartItem(0, chart)]], head);
    const sales = (section: number) => repeat(4, (at) => post(`most-${section}-${at}`, sale));
    for (const sections of [
      repeat(40, (at) => this.section(change, [settingsItem(0, `n${at}`, {})], head)),
      repeat(511, (at) => this.section(BookOperation.post, sales(at))),
    ]) {
      const outcomes = yield* this.bundle(sections);
      deepStrictEqual(new Set(outcomes.flat()), new Set(["ok", null]));
    }
  }

  /** The branch has no rule, so it has the side of its oldest account. */
  private *bothSides(): Steps {
    yield* this.cases(BookOperation.change, [["ok", chartItem(2, lastChart)]]);
    const opening = post("mixed", {
      lines: [line("bank", "mixed:owed", 100n), line("mixed:own", "bank", 30n)],
    });
    yield* this.entries(["ok", opening]);
    const sum = guard("mixed", 70n);
    const newest = {
      ...sum,
      flags: branch | version,
      version: this.nowNs + BigInt(spanOf([opening])),
    };
    const take = (name: string, depth: number) =>
      post("bad", {
        lines: [line("bank", name, 0n)],
        asks: [ask({ upTo: "credit", of: "all" })],
        ...onBranches(depth),
      });
    yield* this.entries(
      ["ok", guarded("mixed-sum", sum, newest)],
      ["unknown_account", guarded("bad", sum, { ...sum, flags: bounds })],
      ["ok", post("mixed-hold", { lines: [line("mixed:owed", "mixed:own", 5n)], hold: true })],
      ["ok", guarded("mixed-held", guard("mixed", 65n))],
      ["not_lowered", take("mixed:own", 1)],
      ["accounts_below", take("costs:over:0", 1)],
    );
  }

  private *collisions(): Steps {
    const [own, other] = collidingNames;
    yield* this.entries(["ok", post("collides-60", { lines: fan(other, 60) })]);
    yield* this.costs(own, 61);
    yield* this.entries(
      ["ok", post("collides-96", { lines: fan(other, 96) })],
      ["ok", guarded("found", guard(own, 0n))],
      ["ok", post("collides-97", { lines: fan(other, 97) })],
      ["accounts_below", guarded("bad", guard(own, 0n))],
    );
  }

  // Random days.

  protected override entry(): Entry {
    const entry = super.entry();
    const { random } = this;
    const { lines, asks } = entry;
    if (!this.hasMarks || lines.length === 0) return entry;
    if (random.chance(0.3)) {
      const account = lines[0]!.debit.split(":", random.range(1, 3)).join(":") as AccountKey;
      entry.expectations = [{ ...guard("", -3000n, 3000n), account }];
    }
    const depths = asks.map(({ upTo }, at) => lines[at]![upTo || "debit"].split(":").length - 1);
    if (depths.some((depth) => depth > 0)) Object.assign(entry, onBranches(...depths));
    return entry;
  }

  /** One entry, or a list. */
  private someEntries(): Item[] {
    const items = repeat(this.any([1, 1, 2, 2, 4]), () => {
      const entry = this.entry();
      this.sent.push(entry);
      return post(entry.key, entry);
    });
    return items.length === 1 ? items : listOf(items);
  }

  protected *randomBundles(): Steps {
    const { random } = this;
    const head = () => ({
      book: this.any(["main", "main", "side"]),
      rows: this.any([9, 500, 500]),
    });
    const writes = repeat(random.range(1, 8), (at) => ({
      ...this.section(BookOperation.post, repeat(3, () => this.someEntries()).flat(), head()),
      follows: at > 0 && random.chance(0.5),
    }));
    for (let sending = this.any([1, 2]); sending > 0; sending -= 1)
      for (const status of (yield* this.bundle(writes)).flat())
        this.bundled.add(status ?? "omitted");
    const query = () => queryItem(Kind.readEntry, { name: this.any(this.sent).key });
    yield* this.bundle(repeat(3, () => this.section(BookOperation.read, [query()], head())));
  }
}
