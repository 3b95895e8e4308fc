/**
 * The requests of level 7 for lockstep-level-7.test.ts, in three logs. Each fills books at level 6 and raises the level.
 * `all` has random days with sides and expiry steps, and then scripted guards, steps, windows and evictions. `groups` and
 * `books` pass the limits of level 6.
 *
 * Never change what this file generates: the pinned digests depend on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import { BundleOperation, encodeBundle } from "../reference/books/bundles.ts";
import {
  BookOperation,
  type BookRequest,
  decodePage,
  decodeResults,
  type Entry,
  type Item,
  Kind,
  type Result,
  rowsMax,
  type Status,
  second,
  spanOf,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, encodeArray, idCodec, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TransferFlag } from "../reference/records.ts";
import {
  chartItem,
  laterChart,
  line,
  listBooks,
  lockItem,
  post,
  queryItem,
  repeat,
  type Steps,
} from "./lockstep-books.ts";
import { act, type Case } from "./lockstep-level-5.ts";
import { guarded, Level6Requests, listed, sale } from "./lockstep-level-6.ts";
import { bound, credit, debit, guardCases, guessed, sidesOf } from "./lockstep-level-7-guards.ts";
import { bytesOf, type Logged, prepareOf, type Reply, repliesIn } from "./lockstep-prepares.ts";

/** What became of a write in a window. */
type Fate = "answered" | "stops" | "skipped";

/** Values of a prepare's expiry byte. */
export const [noStep, noRows, fewRows, allRows] = [0, 1, 2, 131];

/** The upper half of an id is its owner. */
const clientOf = (owner: number, number: number): bigint => (BigInt(owner) << 64n) + BigInt(number);
export const [ada, bob] = [clientOf(1, 1), clientOf(1, 2)];

const pulse: Logged = { operation: Operation.pulse, body: new Uint8Array(0) };

/** Its reply has a header of 256 bytes, and 8 bytes for each account. */
const refusedAccounts = (count: number): Logged => ({
  operation: Operation.createAccountsUnbatched,
  body: new Uint8Array(128 * count),
});

export const statusesOf = ({ body }: Reply): Status[] =>
  decodeResults(body)!.map(({ status }) => status);

export const sellersChart = {
  ...laterChart,
  accounts: {
    ...laterChart.accounts,
    "sellers:*:fees": { type: "asset" },
    "sellers:*:owed": { type: "liability" },
  },
};

const emptyChart = '{"zone":"UTC","currencies":{},"accounts":{}}';
const paddedChart = (version: number, bytes: number): Item => ({
  kind: Kind.chart,
  content: [version].concat(text(emptyChart.padEnd(bytes))),
});

export class Level7Requests extends Level6Requests {
  /** What became of the writes of the random days at level 7, for the test to check. */
  readonly fates = new Set<Fate>();
  protected isRandomAt7 = false;
  /** Request numbers rise across all clients. */
  private lastRequest = 0;
  private readonly sessions = new Map<bigint, { session: number; replyOp: number }>();
  private readonly chartSizes = new Map<string, number>();

  override *all(): Steps {
    yield* this.opening();
    yield* this.round(0);
    yield* this.raise(6);
    this.hasMarks = true;
    yield* this.change(["ok", chartItem(2, sellersChart)]);
    for (const client of [ada, bob]) yield* this.register(client);
    for (let round = 1; round < 8; round += 1) yield* this.round(round);
    yield* this.guardsAt(6);
    yield* this.retriesAcrossRaise();
    this.isRandomAt7 = true;
    for (let round = 8; round < 28; round += 1) {
      yield* this.round(round);
      yield* this.randomBundles();
      yield* this.totals();
    }
    this.isRandomAt7 = false;
    // The random holds expire now, so that the scripted steps meet only their own.
    this.nowNs += 10n * 86_400n * second;
    yield* this.guardsAt(7);
    yield* this.cutoffs();
    yield* this.shortSteps();
    yield* this.expiryPulses();
    yield* this.fullWindows();
    yield* this.brokenWindows();
    yield* this.victims();
    yield* this.everyRead();
  }

  *groups(): Steps {
    yield* this.emptyBook();
    yield* this.manyGroups();
    yield* this.raise(7);
    yield* this.moreGroups();
  }

  *books(): Steps {
    yield* this.emptyBook();
    yield* this.register(ada);
    yield* this.fillBooks(1000);
    yield* this.fillCharts(2 ** 24);
    yield* this.raise(7);
    yield* this.settledDeadlines();
    yield* this.fillBooks(10_000);
    yield* this.fillCharts(2 ** 26);
  }

  // Prepares.

  protected *op(
    requests: Logged[],
    expiry = noStep,
    baseNs = this.nowNs + second / 4n,
  ): Steps<Reply[]> {
    this.nowNs = baseNs;
    const replies = repliesIn(yield prepareOf(requests, baseNs, expiry));
    for (const { client, op } of replies)
      this.sessions.set(client, { session: op, ...this.sessions.get(client), replyOp: op });
    return replies;
  }

  protected *register(client: bigint, words = repeat(64, () => 0)): Steps {
    yield* this.op([{ operation: Operation.register, body: bytesOf(words), client }]);
  }

  /** A request outside any window. */
  protected from(client: bigint, { operation, body }: Logged): Logged {
    this.lastRequest += 1;
    return { operation, body, client, request: this.lastRequest };
  }

  /** A write of a client that has all its replies. */
  private first(client: bigint, write = refusedAccounts(1)): Logged {
    return { ...this.from(client, write), keepFrom: this.lastRequest };
  }

  private behind({ client, keepFrom, request }: Logged, write = refusedAccounts(1)): Logged {
    return { ...this.from(client!, write), keepFrom: keepFrom!, previous: request! };
  }

  protected posting(items: Item[], head: Partial<BookRequest> = {}): Logged {
    return this.section(BookOperation.post, items, head);
  }

  private bundleOf(...sections: Logged[]): Logged {
    return { operation: BundleOperation.write, body: encodeBundle(sections) };
  }

  /** Logs the writes as one op, and checks that each has its fate. */
  private *writes(cases: [Fate, Logged][], expiry = noStep): Steps<Reply[]> {
    const replies = yield* this.op(
      cases.map(([, write]) => write),
      expiry,
    );
    deepStrictEqual(
      cases.map(([, write]) => fateOf(replies.find(({ request }) => request === write.request))),
      cases.map(([fate]) => fate),
    );
    return replies;
  }

  // Sides and holds.

  private *guardsAt(level: 6 | 7): Steps {
    for (const cases of guardCases(level)) {
      yield* this.entries(...cases.slice(0, -1));
      yield* this.entries(...cases.slice(-1));
    }
  }

  /** The memos move the end of the entry across that of a cell, where a stored side may begin. */
  private *retriesAcrossRaise(): Steps {
    const entries = (status: Status, key: string, marks: number, ...free: Item[]) =>
      repeat<Case>(32, (words) => {
        const expectations = [bound("bank", -(2n ** 100n), null, marks)];
        return [
          status,
          post(`${key}-${10 + words}`, { ...sale, memo: "memo".repeat(words), expectations, free }),
        ];
      });
    const [debits, credits] = [sidesOf(0, 1), sidesOf(0, 2)];
    const later = { kind: 131, content: [0] };
    yield* this.entries(
      ...entries("ok", "bare", 0),
      ...entries("ok", "sided", 0, debits),
      ...entries("key_reused", "bare", 0, debits),
      ...entries("key_reused", "sided", 0),
    );
    yield* this.raise(7);
    yield* this.entries(
      ...entries("exists", "bare", debit, debits),
      ...entries("exists", "sided", 0),
      ...entries("exists", "sided", credit | guessed, credits),
      ...listed(...entries("ok", "not-last", debit, debits, later)),
      ...entries("key_reused", "not-last", credit, credits, later),
      ...entries("key_reused", "not-last", 0),
    );
    yield* this.readEntries("bare-10", "sided-10", "not-last-10");
  }

  // Expiry steps.

  /** A deadline is at the cutoff, or a nanosecond later. A hold that the step leaves counts, but cannot be captured. */
  private *cutoffs(): Steps {
    for (const kind of ["alone", "group", "pulse"]) {
      for (const earlyNs of [1n, 0n]) {
        const name = `income:${kind}:${earlyNs}`;
        const hold = post(name, { lines: [line(name, "bank", 5n)], hold: true, seconds: 1 });
        yield* this.entries(["ok", hold]);
        const cutoffNs = this.nowNs + BigInt(spanOf([hold])) + second - earlyNs;
        const items = [guarded(`${name}-free`, bound(name, 0n, null)), act("bad", "capture", name)];
        const requests = [this.from(ada, this.posting(items))];
        if (kind === "group") requests.push(this.from(bob, refusedAccounts(3)));
        if (kind === "pulse") yield* this.op([pulse], fewRows, cutoffNs);
        const [reply] = yield* this.op(
          requests,
          kind === "pulse" ? noRows : fewRows,
          cutoffNs + 9190n,
        );
        deepStrictEqual(statusesOf(reply!), [
          earlyNs === 0n ? "ok" : "expectation_failed",
          "hold_expired",
        ]);
        yield* this.readEntries(name);
      }
    }
  }

  /** Whether an op with this step executes its entry. */
  private *passes(expiry: number, expected: boolean): Steps {
    const write = this.first(ada, this.posting([post(`step-${this.lastRequest}`, sale)]));
    const [reply] = yield* this.writes([[expected ? "answered" : "stops", write]], expiry);
    deepStrictEqual(statusesOf(reply!), expected ? ["ok"] : []);
  }

  /** A step that leaves a hold keeps only entries from executing. A hold takes a row for each of its lines. */
  private *shortSteps(): Steps {
    const hold = (count: number): Case => [
      "ok",
      post(`rows-${count}`, { lines: repeat(count, () => sale.lines[0]!), hold: true, seconds: 1 }),
    ];
    yield* this.entries(hold(63));
    this.nowNs += second;
    yield* this.passes(noRows, false);
    yield* this.passes(fewRows, true);
    yield* this.entries(hold(1), hold(64));
    this.nowNs += second;
    const entry = this.posting([post("waits", sale)]);
    const lock = this.section(BookOperation.change, [lockItem(this.today - 690)]);
    const plain = this.first(ada);
    const change = this.behind(plain, lock);
    const noBook = this.behind(change, this.posting([post("waits", sale)], { book: "none" }));
    const waits = this.behind(noBook, entry);
    yield* this.writes(
      [
        ["answered", plain],
        ["answered", change],
        ["answered", noBook],
        ["stops", waits],
        ["skipped", this.behind(waits)],
        ["stops", this.first(bob, this.bundleOf(entry, lock))],
      ],
      fewRows,
    );
    yield* this.passes(fewRows, false);
    yield* this.op([pulse]);
    yield* this.passes(noRows, true);
  }

  /** The holds need two pulses. Neither ends the plain transfer that is due too. */
  private *expiryPulses(): Steps {
    const batch = (operation: number, events: Uint8Array) =>
      this.from(ada, { operation, body: encodeRequest(operation, [events]) });
    const [payer, payee] = [2n ** 125n, 2n ** 125n + 1n];
    const accounts = encodeArray(accountCodec, [makeAccount(payer), makeAccount(payee)]);
    const pending = makeTransfer(payer, payer, payee, 5n, {
      flags: TransferFlag.pending,
      timeout: 9,
    });
    yield* this.op([batch(Operation.createAccounts, accounts)]);
    yield* this.op([batch(Operation.createTransfers, transferCodec.encode(pending))]);
    const lines = repeat(1000, (at) => line(`costs:due:${at % 100}`, "capital", 1n));
    for (let at = 0; at < 9; at += 1)
      yield* this.entries(["ok", post(`due-${at}`, { lines, hold: true, seconds: 9 })]);
    this.nowNs += 10n * second;
    for (const isDone of [false, true]) {
      yield* this.op([pulse], allRows);
      yield* this.passes(noRows, isDone);
    }
    for (const amount of [5n, 0n]) {
      const [reply] = yield* this.op([
        batch(Operation.lookupAccountsUnbatched, idCodec.encode(payer)),
      ]);
      deepStrictEqual(accountCodec.decode(reply!.body).debits_pending, amount);
      yield* this.op([pulse]);
    }
  }

  /** A step needs no rows for the deadlines of settled holds, but it examines only 4,096. */
  private *settledDeadlines(): Steps {
    for (const count of [4096, 4097]) {
      const all = repeat(count, (at) => `settled-${count}-${at}`);
      while (all.length > 0) {
        const keys = all.splice(0, 256);
        yield* this.entries(
          ...keys.map((key): Case => ["ok", post(key, { ...sale, hold: true, seconds: 60 })]),
        );
        yield* this.entries(...keys.map((key): Case => ["ok", act(`${key}-end`, "release", key)]));
      }
      this.nowNs += 60n * second;
      yield* this.passes(noRows, count === 4096);
      yield* this.passes(noRows, true);
    }
  }

  // Sessions.

  /** One window has 8 replies and the other 32,768 bytes, also after a restart. */
  private *fullWindows(): Steps {
    const chain = [this.first(ada)];
    while (chain.length < 8) chain.push(this.behind(chain.at(-1)!));
    const large = this.first(bob, refusedAccounts(4000));
    const filling = this.behind(large, refusedAccounts(32));
    yield* this.writes([...chain, large].map((write) => ["answered", write]));
    yield* this.writes([["answered", filling]]);
    yield* this.awaitRestart();
    const slides = { ...this.behind(chain[7]!), keepFrom: chain[1]!.request! };
    const ninth = this.behind(slides);
    yield* this.writes([["answered", slides]]);
    yield* this.writes([
      ["stops", ninth],
      ["stops", this.behind(filling, refusedAccounts(0))],
    ]);
    yield* this.awaitRestart();
    yield* this.writes([["skipped", this.behind(ninth)]]);
    yield* this.writes([["stops", this.first(bob, refusedAccounts(4065))]]);
    yield* this.writes([["answered", this.first(bob, refusedAccounts(4064))]]);
  }

  private *brokenWindows(): Steps {
    const entry = (key: string, head: Partial<BookRequest> = {}) =>
      this.posting([post(key, sale)], head);
    const chart = this.section(BookOperation.change, [chartItem(0, laterChart)], { book: "third" });
    const cases: [Fate, Logged][] = [
      ["answered", entry("")],
      ["answered", this.bundleOf(entry("bundled-1"), entry("bundled-2"))],
      ["stops", this.posting(repeat(20, (at) => post(`no-room-${at}`, sale)))],
      ["stops", entry("old-chart", { chartVersion: 1 })],
      ["stops", this.bundleOf(entry("bundled-3"), entry("old-chart", { chartVersion: 1 }))],
      ["stops", this.bundleOf(chart, entry("omitted"))],
    ];
    for (const [index, [fate, request]] of cases.entries()) {
      const write = this.first(ada, request);
      const next = this.behind(write, entry(`next-${index}`));
      // A skipped write still takes its time, and leaves its key free.
      const again = this.first(bob, entry(`next-${index}`));
      const replies = yield* this.writes(
        [
          [fate, write],
          [fate === "stops" ? "skipped" : "answered", next],
          ["answered", again],
        ],
        noRows,
      );
      deepStrictEqual(statusesOf(replies.at(-1)!), [fate === "stops" ? "ok" : "exists"]);
    }
    // The write that they name is not in the log, is not the latest, or is outside the window.
    const write = this.first(ada);
    yield* this.writes([
      ["answered", write],
      ["skipped", this.behind(this.behind(write))],
    ]);
    yield* this.writes([
      ["answered", this.behind(write)],
      ["skipped", this.behind(write)],
    ]);
    const outside = this.from(ada, refusedAccounts(1));
    yield* this.writes([["answered", outside]]);
    yield* this.writes([["skipped", { ...this.behind(outside), keepFrom: outside.request! }]]);
  }

  /**
   * The table of four sessions is full. A list names 13 sessions that have ended, then one that has written since, and then
   * an idle one. The writer makes way only if it is among the absent ones. The other list's count must not matter.
   */
  private *victims(): Steps {
    let clients = [ada, bob, clientOf(1, 3), clientOf(1, 4)];
    for (const client of clients.slice(2)) yield* this.register(client);
    for (const list of [0, 1]) {
      for (const absent of [0, 13, 14, 15]) {
        const [writer, idle] = clients.slice(2) as [bigint, bigint];
        const named = [writer, idle].map((client) => this.sessions.get(client)!);
        const entries = [
          ...repeat(26, () => 1),
          ...named.flatMap((each) => [each.session, each.replyOp]),
        ];
        const counts = [15 - absent, 15 - absent].with(list, absent);
        const ownedMax = 4 * list;
        yield* this.writes([["answered", this.first(writer)]]);
        const newcomer = clientOf(1, 1 + this.sessions.size);
        yield* this.register(newcomer, [0, ownedMax, ...entries, ...entries, ...counts]);
        const victim = absent >= 14 ? writer : idle;
        yield* this.writes(
          clients.flatMap((client): [Fate, Logged][] => {
            const write = this.first(client);
            return [
              [client === victim ? "stops" : "answered", write],
              [client === victim ? "skipped" : "answered", this.behind(write)],
            ];
          }),
        );
        clients = [...clients.filter((client) => client !== victim), newcomer];
        // A checkpoint records the table.
        yield* this.pulses(8);
      }
    }
  }

  // Limits.

  private *emptyBook(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(6);
    yield* this.change(["ok", chartItem(0, laterChart)]);
  }

  protected override *send(
    operation: number,
    items: Item[],
    head: Partial<BookRequest> = {},
  ): Steps<Result[]> {
    const results = yield* super.send(operation, items, head);
    if (items[0]?.kind === Kind.chart && results[0]?.status === "ok")
      this.chartSizes.set(head.book ?? "main", items[0].content[1]!);
    return results;
  }

  private *fillBooks(booksMax: number): Steps {
    const { chartSizes } = this;
    const chart = paddedChart(0, 0);
    while (chartSizes.size < booksMax) {
      const books = repeat(
        Math.min(50, booksMax - chartSizes.size),
        (at) => `b${chartSizes.size + at}`,
      );
      const requests = books.map((book) =>
        this.from(ada, this.section(BookOperation.change, [chart], { book })),
      );
      deepStrictEqual(
        (yield* this.op(requests)).flatMap(statusesOf),
        books.map(() => "ok"),
      );
      for (const book of books) chartSizes.set(book, emptyChart.length);
    }
    yield* this.cases(BookOperation.change, [["too_many_books", chart]], { book: "over" });
    const [names] = yield* this.send(BookOperation.read, [queryItem(listBooks)], { book: "" });
    deepStrictEqual(decodePage(names!.content)!.count, booksMax);
  }

  /** Pads empty charts until all charts together have exactly so many bytes. */
  private *fillCharts(bytesMax: number): Steps {
    const largest = paddedChart(1, 524_288);
    let left = [...this.chartSizes.values()].reduce((rest, size) => rest - size, bytesMax);
    for (const [book, size] of this.chartSizes) {
      if (size !== emptyChart.length) continue;
      const define = (status: Status, chart: Item) =>
        this.cases(BookOperation.change, [[status, chart]], { book, rows: rowsMax });
      if (size + left < 524_288) {
        yield* define("too_large", paddedChart(1, size + left + 1));
        yield* define("ok", paddedChart(1, size + left));
        return;
      }
      yield* define("ok", largest);
      left -= 524_288 - size;
    }
  }

  /**
   * Level 6 has left 64,537 groups. A new book brings them to 65,536, and then to more, for which the directory of a rollup
   * needs a fifth level. Reads then ask for moments on both sides.
   */
  private *moreGroups(): Steps {
    const head = { book: "five", rows: rowsMax };
    const accounts = Object.fromEntries(repeat(3000, (at) => [`a${at}`, { type: "asset" }]));
    yield* this.cases(
      BookOperation.change,
      [["ok", chartItem(0, { ...laterChart, accounts })]],
      head,
    );
    const moments: bigint[] = [];
    for (const firsts of [[1], [2], [1, 999, 1997]]) {
      for (let entry = 0; entry < 9; entry += 1) {
        const lines = repeat(998, (at) =>
          line(`a${firsts[entry % firsts.length]! + at}`, "a0", 1n),
        );
        yield* this.cases(
          BookOperation.post,
          [["ok", post(`${firsts}-${entry}`, { lines })]],
          head,
        );
      }
      yield* this.pulses(16);
      moments.push(this.nowNs);
    }
    // The first book is at its own limit. The fourth was at the ledger's, and gets groups again.
    const accountsOfOld = Object.fromEntries(repeat(73, (at) => [`a${at}`, { type: "asset" }]));
    const currencies = Object.fromEntries(repeat(250, (at) => [`C${at}`, 0]));
    for (const book of ["one", "four"]) {
      const chart = chartItem(1, { zone: "UTC", currencies, accounts: accountsOfOld });
      yield* this.cases(BookOperation.change, [["ok", chart]], { book });
      yield* this.cases(
        BookOperation.post,
        [["ok", post("late", { lines: [line("a72", "a0", 1n)] })]],
        { book },
      );
    }
    yield* this.awaitRestart();
    const debits = { a998: [9, 18, 21], a999: [0, 9, 12], a2994: [0, 0, 3] };
    for (const [name, expected] of Object.entries(debits)) {
      for (const [at, knownAt] of moments.entries()) {
        const query = queryItem(Kind.listTotals, { name, knownAt, tags: ["sums:1"] });
        const [result] = yield* this.send(BookOperation.read, [query], head);
        // An item ends with its debits and credits.
        deepStrictEqual(decodePage(result!.content)!.items.at(-8) ?? 0, expected[at]);
      }
    }
  }

  // Random days.

  /** Entries travel in a window, and their op has a step, which may lack the rows for a hold that is due. */
  protected override *request(operation: number, body: Uint8Array): Steps<Uint8Array> {
    const posts = operation === BookOperation.post || operation === BundleOperation.write;
    if (!this.isRandomAt7 || !posts) return yield* super.request(operation, body);
    const write = this.first(this.any([ada, bob]), { operation, body });
    const [reply] = yield* this.op([write], this.any([noRows, fewRows, fewRows]));
    const [next] = yield* this.op([this.behind(write)]);
    this.fates.add(fateOf(reply)).add(fateOf(next));
    return reply!.body;
  }

  protected override name(): string {
    const seller = `sellers:${this.random.below(6)}:${this.any(["fees", "owed"])}`;
    return this.random.chance(0.3) ? seller : super.name();
  }

  protected override entry(): Entry {
    const entry = super.entry();
    if (!this.isRandomAt7) return entry;
    for (const guard of entry.expectations) {
      guard.flags &= ~this.any([0, 1, 2]);
      guard.flags |= this.any([0, 0, 0, debit, credit, debit | guessed, credit | guessed]);
      [guard.min, guard.max] = [this.any([0n, -300n, -3000n]), this.any([0n, 300n, 3000n])];
    }
    if (entry.onBranches && this.random.chance(0.5)) {
      entry.onSides = true;
      entry.free = [...entry.free, sidesOf(...entry.lines.map(() => this.random.below(3)))];
    }
    return entry;
  }
}

function fateOf(reply: Reply | undefined): Fate {
  if (reply === undefined) return "skipped";
  return reply.stops ? "stops" : "answered";
}
