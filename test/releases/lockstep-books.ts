/**
 * The requests of level 4 for lockstep.test.ts: books, the feed and copies, among plain requests. Some follow from
 * earlier replies, as a client's do. Scripted cases come first and last, and random days lie between them.
 *
 * Never change what this file generates: the digests from level 4 on depend on it. That is also why it uses neither
 * the library nor the simulator's workload.
 *
 * It leaves out two answers that were wrong in 0.2.0. No reversal is of zero. Holds and captures are backdated only in
 * JPY, whose totals are never read for a period.
 */
import { deepStrictEqual } from "node:assert";
import { Prng } from "../../src/core/prng.ts";
import {
  type AccountKey,
  accountsOf,
  BookOperation,
  type BookRequest,
  blankEntry,
  blankQuery,
  dayAt,
  decodePage,
  decodeResults,
  type Entry,
  encodeBookRequest,
  encodeEntry,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  type Query,
  type Result,
  rowsMax,
  type Status,
  second,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, encodeArray, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TransferFlag } from "../reference/records.ts";
import { lockstepRequests, type TimedRequest } from "./lockstep-requests.ts";

/** Yields requests, and gets the reply to each. */
export type Steps<T = void> = Generator<TimedRequest, T, Uint8Array>;

export const Level4Operation = { readFeed: 243, copyAccounts: 244, copyTransfers: 245 } as const;
export const listBooks = 40;
const [feedAtPosition, feedAtEnd] = [48, 49];
export const [held, exact, newest] = [1, 2, 4];
export const [usd, jpy, eth] = [0, 1, 2];

/** So many plain requests come first. The level must be 4 by then. */
export const plainRequestsFirst = 30;

const firstChart = {
  zone: "UTC",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    capital: { type: "equity" },
    "costs:*": { type: "expense" },
    "income:*": { type: "income" },
    "wallets:*": { type: "liability", min: "0" },
    "tills:*:cash": { type: "asset", min: "-50.505", max: { USD: "1.50" } },
  },
};
export const laterChart = { ...firstChart, currencies: { ...firstChart.currencies, ETH: 18 } };

export function line(debit: string, credit: string, amount: bigint, currency = usd): Line {
  return { debit: `${currency} ${debit}`, credit: `${currency} ${credit}`, amount };
}

function entryOf(key: string, fields: Partial<Entry>): Entry {
  const entry = { ...blankEntry, key, hasLines: fields.lines !== undefined, ...fields };
  const expected = entry.expectations.map(({ account }) => account);
  return { ...entry, accounts: [...new Set([...accountsOf(entry.lines), ...expected])] };
}

export function post(key: string, fields: Partial<Entry>, kind: number = Kind.entry): Item {
  const content = encodeEntry(entryOf(key, fields));
  if (kind !== Kind.paddedEntry) return { kind, content };
  // Three words of padding. The first repeats the flags `settles` and `reverses`.
  return { kind, content: [(3 << 8) | (content[0]! & 12), 0, 0, ...content] };
}

export function chartItem(version: number, chart: object): Item {
  return { kind: Kind.chart, content: [version, ...text(JSON.stringify(chart))] };
}

export function settingsItem(version: number, name: string, settings: object): Item {
  const content = [version, ...text(name), ...text(JSON.stringify(settings))];
  return { kind: Kind.settings, content };
}

export function lockItem(day: number, reopen = false): Item {
  return { kind: Kind.lock, content: [day, +reopen] };
}

export function queryItem(kind: number, query: Partial<Query> = {}): Item {
  return { kind, content: encodeQuery({ ...blankQuery, ...query }) };
}

export function repeat<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index));
}

export class BookRequests {
  /** What the replies have shown so far, for the test to check. */
  readonly reached = {
    kinds: new Set<number>(),
    statuses: new Set<Status>(),
    /** The kinds of lists that went on to a second page, by direction. */
    oldestFirst: new Set<number>(),
    newestFirst: new Set<number>(),
    feedKinds: new Set<number>(),
  };
  protected readonly random = new Prng(4);
  protected readonly plain = lockstepRequests(4, plainRequestsFirst + 40);
  protected nowNs = 0n;
  private readonly chartVersions = new Map<string, number>();
  private readonly settingsVersions = new Map<string, number>();
  /** The random entries that were sent, whatever became of them. */
  protected readonly sent: Entry[] = [];
  protected readonly moments: bigint[] = [];
  /** Positions in the feed, each with its check. */
  private readonly positions: number[][] = [repeat(9, () => 0)];

  *all(): Steps {
    yield* this.opening();
    for (let round = 0; this.plain.length > 0; round += 1) yield* this.round(round);
    yield* this.refusals();
    yield* this.limits();
    yield* this.everyRead();
  }

  protected *opening(): Steps {
    for (const request of this.plain.splice(0, plainRequestsFirst)) {
      this.nowNs = request.nowNs;
      yield request;
    }
    yield* this.copies();
    yield* this.changes();
    yield* this.firstEntries();
  }

  protected get today(): number {
    return dayAt(this.nowNs);
  }

  protected any<T>(list: readonly T[]): T {
    return list[this.random.below(list.length)]!;
  }

  protected *request(operation: number, body: Uint8Array): Steps<Uint8Array> {
    this.nowNs += second / 4n;
    return yield { operation, body, nowNs: this.nowNs };
  }

  protected requestOf(items: Item[], head: Partial<BookRequest>): BookRequest {
    const { book = "main" } = head;
    const chartVersion = this.chartVersions.get(book) ?? 0;
    const poster = this.any(["", "shop", "Büro für Zahlungen"]);
    return { rows: 2000, chartVersion, today: this.today, book, poster, items, ...head };
  }

  protected *send(
    operation: number,
    items: Item[],
    head: Partial<BookRequest> = {},
  ): Steps<Result[]> {
    const request = this.requestOf(items, head);
    const results = decodeResults(yield* this.request(operation, encodeBookRequest(request)))!;
    for (const [index, { status }] of results.entries()) {
      this.reached.statuses.add(status);
      if (status !== "ok") continue;
      const { kind } = items[index]!;
      this.reached.kinds.add(kind);
      if (kind === Kind.chart) this.chartVersions.set(request.book, request.chartVersion + 1);
    }
    return results;
  }

  /** Sends the items in one request, and checks that each has its status. */
  protected *cases(
    operation: number,
    cases: readonly (readonly [Status, Item])[],
    head: Partial<BookRequest> = {},
  ): Steps {
    const items = cases.map(([, item]) => item);
    const results = yield* this.send(operation, items, head);
    deepStrictEqual(
      results.map(({ status }) => status),
      cases.map(([status]) => status),
    );
  }

  // Scripted cases.

  private *copies(): Steps {
    this.nowNs += 10n * second;
    const at = this.nowNs - 5n * second;
    const id = (number: number): bigint => 2n ** 127n + BigInt(number);
    const accounts = [1, 2, 2].map((n) => makeAccount(id(n), { timestamp: at + BigInt(n) }));
    const { pending, postPendingTransfer, voidPendingTransfer } = TransferFlag;
    const hold = (n: number, timeout: number) =>
      makeTransfer(id(n), id(1), id(2), 5n, { flags: pending, timeout, timestamp: at + BigInt(n) });
    const expiry = (n: number, timestamp: bigint) => ({
      ...makeSettling(0n, id(n), 0n, voidPendingTransfer),
      timestamp,
    });
    const capture = { ...hold(14, 0), pending_id: id(12), flags: postPendingTransfer };
    const later = at + 2n * second;
    const batches = [
      [hold(11, 1), hold(12, 0), hold(13, 2), capture, hold(11, 1)],
      [expiry(11, later), expiry(11, later), expiry(12, later + 1n), hold(15, 0)],
      // Pulses may expire the last hold again.
      [],
    ];
    yield* this.request(
      Level4Operation.copyAccounts,
      encodeRequest(Operation.createAccounts, [encodeArray(accountCodec, accounts)]),
    );
    for (const batch of batches) {
      yield* this.request(
        Level4Operation.copyTransfers,
        encodeRequest(Operation.createTransfers, [encodeArray(transferCodec, batch)]),
      );
    }
    // Books must pass over this ledger number.
    const taken = accountCodec.encode(makeAccount(id(3), { ledger: 1_000_000_002 }));
    yield* this.request(Operation.createAccounts, encodeRequest(Operation.createAccounts, [taken]));
  }

  private *changes(): Steps {
    const { change } = BookOperation;
    yield* this.cases(BookOperation.post, [["unknown_book", post("early", { lines: [] })]]);
    for (const book of ["main", "side"])
      yield* this.cases(change, [["ok", chartItem(0, firstChart)]], { book });
    yield* this.cases(change, [["ok", chartItem(1, laterChart)]]);
    yield* this.cases(change, [["chart_conflict", chartItem(2, firstChart)]]);
    yield* this.cases(change, [
      ["outdated", chartItem(1, laterChart)],
      ["malformed", chartItem(2, { zone: 1 })],
      ["ok", lockItem(this.today - 900)],
      ["ok", lockItem(this.today - 950)],
      ["ok", lockItem(this.today - 920, true)],
      ["future_date", lockItem(this.today + 1)],
      ["ok", settingsItem(0, "wallets:frozen", { title: "Gefroren ❄" })],
      ["ok", settingsItem(1, "wallets:frozen", { frozen: true, tags: { a: "é" } })],
      ["outdated", settingsItem(1, "wallets:frozen", {})],
      ["ok", settingsItem(0, "wallets:credit", { min: { USD: "-0.75" }, max: null })],
      ["unknown_account", settingsItem(0, "nowhere", {})],
    ]);
  }

  /** `refusals` follows these up when their keys have long been in merged runs. */
  private *firstEntries(): Steps {
    const lines = [line("bank", "wallets:ada", 900n), line("wallets:ada", "income:fees", 30n)];
    const part = [line("wallets:ada", "bank", 100n)];
    const hold = (seconds: number) => ({ lines, hold: true, seconds });
    const entries = [
      ...["sale", "part", "whole"].map((key) => post(key, { lines })),
      post("part-1", { reverses: true, link: "part", lines: part }),
      post("whole-1", { reverses: true, link: "whole" }),
      post("cancelled", { lines: [] }),
      post("open", hold(0)),
      post("endless", hold(2 ** 32 - 1)),
      post("brief", hold(1)),
      post("long", hold(3 * 86_400)),
      post("captured", hold(60)),
      post("capture", { settles: true, link: "captured" }),
      post("copy", { lines, copied: true, date: this.today }),
    ];
    yield* this.cases(
      BookOperation.post,
      entries.map((item) => ["ok", item]),
    );
  }

  protected *refusals(): Steps {
    const { today } = this;
    const lines = [line("bank", "wallets:ada", 900n), line("wallets:ada", "income:fees", 30n)];
    const one = (debit: string, credit: string, amount: bigint) =>
      post("one", { lines: [line(debit, credit, amount)] });
    const settle = (link: string) => post(`end-${link}`, { settles: true, link });
    const reverse = (link: string, fields: Partial<Entry> = {}) =>
      post(`back-${link}`, { reverses: true, link, ...fields });
    const expecting = (flags: number, copied = false) => {
      const account: AccountKey = "0 wallets:ada";
      const expectations = [{ account, flags, version: 1n, min: 2n ** 100n, max: -1n }];
      return post("expects", { lines, expectations, copied });
    };
    yield* this.cases(BookOperation.post, [
      ["exists", post("sale", { lines })],
      ["exists", post("copy", { lines })],
      ["key_reused", post("sale", { lines, memo: "other" })],
      ["malformed", post("", { lines })],
      ["future_date", post("one", { lines, date: today + 1 })],
      ["period_locked", post("one", { lines, date: today - 2000 })],
      ["entry_not_found", settle("nothing")],
      ["not_a_hold", settle("sale")],
      ["hold_ended", settle("captured")],
      ["hold_expired", settle("brief")],
      ["hold_expired", settle("long")],
      ["not_posted", reverse("open")],
      ["not_posted", reverse("cancelled")],
      ["already_reversed", reverse("whole")],
      ["exceeds_original", reverse("part", { lines: [line("wallets:ada", "bank", 801n)] })],
      ["unknown_account", one("bank", "nowhere", 1n)],
      ["account_frozen", one("bank", "wallets:frozen", 1n)],
      ["below_minimum", one("wallets:credit", "bank", 76n)],
      ["below_minimum", one("bank", "tills:last:cash", 5051n)],
      ["above_maximum", one("tills:last:cash", "bank", 151n)],
      ["expectation_failed", expecting(1)],
      ["expectation_failed", expecting(2)],
      ["version_changed", expecting(4)],
      ["ok", expecting(4, true)],
      ["ok", one("wallets:credit", "bank", 75n)],
      ["ok", reverse("part")],
      ["ok", settle("open")],
      ["ok", post("release", { settles: true, link: "endless", lines: [] })],
    ]);
    const late = post("late", { lines });
    yield* this.cases(BookOperation.post, [["clock_skew", late]], { today: today + 2 });
    yield* this.cases(BookOperation.post, [["outdated", late]], { chartVersion: 1 });
    yield* this.cases(BookOperation.change, [["ok", chartItem(2, laterChart)]]);
  }

  protected *limits(): Steps {
    const head = { rows: rowsMax };
    // 8,192 of the largest amounts still fit a total.
    const largest = repeat(1000, () => line("bank", "capital", 2n ** 112n - 1n, eth));
    for (let index = 0; index < 9; index += 1) {
      const item = post(`largest-${index}`, { lines: largest });
      yield* this.cases(BookOperation.post, [[index < 8 ? "ok" : "overflow", item]], head);
    }
    const name = (side: string, index: number): string => `${side}:${index}`.padEnd(49, ".");
    const opening = repeat(930, (index) => line(name("costs", index), name("income", index), 1n));
    yield* this.cases(BookOperation.post, [["too_large", post("wide", { lines: opening })]], head);

    const sale = post("many", { lines: [line("bank", "capital", 5000n)] });
    yield* this.cases(BookOperation.post, [["ok", sale]]);
    const back = { reverses: true, link: "many" };
    const refund = (index: number) =>
      post(`many-${index}`, { ...back, lines: [line("capital", "bank", 1n)] });
    for (let first = 0; first < 1000; first += 200) {
      const refunds = repeat(200, (index) => ["ok", refund(first + index)] as const);
      yield* this.cases(BookOperation.post, refunds, head);
    }
    yield* this.cases(BookOperation.post, [
      ["too_many_reversals", refund(1000)],
      ["ok", post("many-rest", back)],
    ]);

    const small = chartItem(0, { zone: "UTC", currencies: {}, accounts: {} });
    for (let number = 3; number <= 1001; number += 1) {
      const status = number <= 1000 ? "ok" : "too_many_books";
      yield* this.cases(BookOperation.change, [[status, small]], { book: `b${number}` });
    }
  }

  protected *everyRead(): Steps {
    const { read } = BookOperation;
    yield* this.cases(read, [["ok", queryItem(listBooks)]], { book: "" });
    yield* this.cases(read, [["unknown_book", queryItem(Kind.readBook)]], { book: "none" });
    yield* this.cases(read, [
      ["malformed", queryItem(Kind.listEntries, { limit: 0 })],
      ["ok", queryItem(Kind.readBook)],
      ["ok", queryItem(Kind.readSettings, { name: "wallets:frozen" })],
      ...["part", "brief", "long", "nothing"].map(
        (name) => ["ok", queryItem(Kind.readEntry, { name })] as const,
      ),
    ]);
    yield* this.cases(read, [["ok", queryItem(Kind.readEntry, { name: "many" })]]);
    for (const flags of [0, newest]) {
      for (const kind of [Kind.listEntries, Kind.listNames, Kind.listRecords])
        yield* this.list(kind, { flags, limit: 30 });
      yield* this.list(Kind.listPostings, { flags, limit: 30, name: "bank" });
    }
    yield* this.list(Kind.listTotals, { limit: 10 });
    for (const position of this.positions) yield* this.feed(position, "");
    const wrong = [...this.positions[1]!.slice(0, 8), 2, 10];
    yield* this.cases(
      Level4Operation.readFeed,
      [["outdated", { kind: feedAtPosition, content: wrong }]],
      { book: "" },
    );
  }

  // Random days.

  protected *round(round: number): Steps {
    const { random } = this;
    // The clock stays far from midnight, so no request crosses it.
    if (round % 4 === 3) this.nowNs += 86_400n * second;
    const { operation, body } = this.plain.shift()!;
    yield* this.request(operation, body);
    for (let request = 0; request < 3; request += 1) {
      const items = repeat(random.range(1, 25), () => this.entryItem());
      const rows = random.chance(0.15) ? random.range(1, 40) : 2000;
      yield* this.send(BookOperation.post, items, { rows, book: this.book() });
    }
    this.moments.push(this.nowNs);
    yield* this.update();
    if (round % 10 === 9) yield* this.send(BookOperation.change, [lockItem(this.today - 700)]);
    for (let request = 0; request < 4; request += 1) yield* this.read();
    yield* this.feed(this.any(this.positions), this.any(["", "", "main", "side"]));
    if (round % 5 === 0) yield* this.notePosition();
  }

  private book(): string {
    return this.random.chance(0.9) ? "main" : "side";
  }

  protected name(): string {
    const some = this.random.below(this.any([2, 40]));
    return this.any([
      "bank",
      "bank",
      "capital",
      `income:${some}`,
      `costs:café:${some}`,
      `costs:${"long ".repeat(12)}name`,
      `wallets:${some}`,
      `tills:${some % 3}:cash`,
    ]);
  }

  private tags(): [string, string][] {
    const names = [..."abc"].filter(() => this.random.chance(0.3));
    return names.map((name) => [name, this.any(["", "é"])]);
  }

  protected day(): number {
    return this.today - this.random.below(this.any([3, 10, 70, 800]));
  }

  private entryItem(): Item {
    const { random, sent } = this;
    const entry = sent.length > 0 && random.chance(0.08) ? this.any(sent) : this.entry();
    sent.push(entry);
    const kind = random.chance(0.1) ? this.any([Kind.dryRun, Kind.paddedEntry]) : Kind.entry;
    return post(entry.key, entry, kind);
  }

  protected entry(): Entry {
    const { random, sent } = this;
    const currency = this.any([usd, usd, jpy]);
    const entry = entryOf(`k${sent.length}`.padEnd(random.chance(0.03) ? 256 : 0, "."), {
      date: random.chance(0.5) ? 0 : this.day(),
      memo: "für 𝄞 ".repeat(this.any([0, 0, 1, 1, 30])),
      data: random.chance(0.1) ? `{"n":${sent.length}}` : "",
      copied: random.chance(0.1),
      tags: this.tags().map((tag) => tag.join("\0")),
      lines: repeat(random.range(1, 3), () => this.line(currency)),
      hold: random.chance(0.25),
    });
    const target = sent.at(-1 - random.below(Math.min(sent.length, this.any([30, 3000])) || 1));
    if (target !== undefined && random.chance(0.35)) this.link(entry, target);
    if (entry.hold) entry.seconds = this.any([0, 0, 1, 3, 20, 100_000, 500_000]);
    const inYen = entry.lines.length > 0 && entry.lines[0]!.debit.startsWith(`${jpy}`);
    if ((entry.hold || entry.settles) && !inYen) entry.date = 0;
    if (entry.lines.length > 0 && random.chance(0.1)) {
      const { debit: account } = entry.lines[0]!;
      const flags = random.range(1, 3);
      entry.expectations = [{ account, flags, version: 0n, min: -2000n, max: 2000n }];
    }
    return entry;
  }

  private line(currency: number): Line {
    const [debit, credit] = [this.name(), this.name()];
    if (debit === credit) return this.line(currency);
    return line(debit, credit, BigInt(this.random.range(1, 200)), currency);
  }

  /** Settles or reverses all of the target or a part. A settlement may also release it, or hold anew. */
  private link(entry: Entry, target: Entry): void {
    const { random } = this;
    const settles = target.hold;
    const part = target.lines.slice(0, 2).map(({ debit, credit, amount }) => ({
      ...(settles ? { debit, credit } : { debit: credit, credit: debit }),
      amount: amount / 3n + 1n,
    }));
    const lines = random.chance(0.5) ? part : [];
    const releases = settles && lines.length === 0 && random.chance(0.4);
    Object.assign(entry, { link: target.key, settles, reverses: !settles, lines });
    entry.hasLines = lines.length > 0 || releases;
    entry.hold &&= settles && !releases;
  }

  private *update(): Steps {
    const name = `wallets:set:${this.random.below(8)}`;
    const version = this.settingsVersions.get(name) ?? 0;
    this.settingsVersions.set(name, version + 1);
    const settings = { title: name, tags: Object.fromEntries(this.tags()), min: `-${version}.5` };
    yield* this.cases(BookOperation.change, [["ok", settingsItem(version, name, settings)]]);
  }

  private *read(): Steps {
    const { random } = this;
    const kind = random.range(Kind.readEntry, Kind.listPostings);
    const query = { ...blankQuery, currency: this.any([usd, jpy]), limit: this.any([3, 20, 300]) };
    if (random.chance(0.4)) query.knownAt = this.any(this.moments);
    if (kind === Kind.readEntry) query.name = this.any(this.sent).key;
    else if (kind === Kind.readSettings || kind === Kind.listPostings) query.name = this.name();
    else if (kind !== Kind.listRecords) query.name = this.any(["", "costs", "wallets", "bank"]);
    if (kind === Kind.listEntries || kind === Kind.listNames)
      query.tags = this.tags().map((tag) => tag.join("\0"));
    const hasDays =
      kind === Kind.listTotals
        ? query.currency === usd
        : kind === Kind.listEntries || kind === Kind.listPostings;
    if (hasDays && random.chance(0.7)) {
      const days = [this.day(), this.day()];
      [query.from, query.through] = [Math.min(...days), Math.max(...days)];
    }
    if (kind === Kind.listTotals) query.flags = this.any([0, 0, exact]);
    else if (kind >= Kind.listEntries) query.flags = this.any([0, newest]);
    if (kind === Kind.listEntries && random.chance(0.3)) query.flags |= held;
    yield* this.list(kind, query);
  }

  /** Reads up to three pages. */
  protected *list(kind: number, fields: Partial<Query>): Steps {
    let query = { ...blankQuery, ...fields };
    const backwards = (query.flags & newest) !== 0;
    if (backwards) query = { ...query, from: query.through, through: query.from, row: 2 ** 48 - 1 };
    for (let number = 0; number < 3; number += 1) {
      const [result] = yield* this.send(BookOperation.read, [queryItem(kind, query)]);
      const page = decodePage(result!.content)!;
      if (number > 0 && page.count > 0)
        this.reached[backwards ? "newestFirst" : "oldestFirst"].add(kind);
      if (!page.more) return;
      query = { ...query, ...page.next };
    }
  }

  private *feed(position: readonly number[], book: string): Steps {
    // A book's feed knows only the position among the records, so it starts at the beginning.
    const content = [...(book === "" ? position : this.positions[0]!), this.any([50, 800])];
    const item = { kind: feedAtPosition, content };
    const [result] = yield* this.send(Level4Operation.readFeed, [item], { book });
    deepStrictEqual(result!.status, "ok");
    // The number of events and the page's head come first.
    const words = result!.content;
    for (let at = 19; at < words.length; at += 2 + words[at + 1]!)
      this.reached.feedKinds.add(words[at]!);
  }

  private *notePosition(): Steps {
    const item = { kind: feedAtEnd, content: repeat(10, () => 0) };
    const [result] = yield* this.send(Level4Operation.readFeed, [item], { book: "" });
    const check = result!.content.slice(9, 13).reduce((sum, mark) => (sum ^ mark) >>> 0);
    this.positions.push([...result!.content.slice(1, 9), check]);
  }
}
