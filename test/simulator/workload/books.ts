/**
 * Requests to books, and plain events that try to touch them. The workload looks at the reference model, so that most
 * entries succeed and the others miss a rule narrowly.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { Book, type Booked, heldBy, isForcedHold } from "../../reference/books/book.ts";
import { idAt, type ReferenceBooks } from "../../reference/books/books.ts";
import { BundleOperation, encodeBundle, type Section } from "../../reference/books/bundles.ts";
import type { Chart, Limit, Rule, Settings } from "../../reference/books/chart.ts";
import {
  type AccountKey,
  accountsOf,
  BookOperation,
  type BookRequest,
  blankEntry,
  blankQuery,
  currencyOf,
  dayAt,
  type Entry,
  type Expectation,
  encodeBookRequest,
  encodeEntry,
  encodeExtensions,
  encodeQuery,
  type Item,
  Kind,
  type Line,
  nameOf,
  type Query,
  rowsMax,
  second,
  sidesKind,
  text,
  unmarked,
} from "../../reference/books/wire.ts";
import { accountCodec, transferCodec } from "../../reference/codec.ts";
import { makeAccount, makeSettling, makeTransfer } from "../../reference/make.ts";
import { encodeRequest, Operation } from "../../reference/operations.ts";
import { TransferFlag } from "../../reference/records.ts";
import { BranchMaker } from "./branches.ts";
import { CoverMaker } from "./covered.ts";
import { ExtensionMaker } from "./extensions.ts";
import { ListMaker } from "./lists.ts";
import { RefundMaker, sales } from "./refunds.ts";
import { SharedMaker } from "./shared.ts";
import type { GeneratedRequest } from "./workload.ts";

/** Hours ahead of UTC in winter. */
const zones: Record<string, number> = {
  UTC: 0,
  "Europe/Berlin": 1,
  "Pacific/Kiritimati": 14,
  "Pacific/Pago_Pago": -11,
};

const firstChart: Chart = {
  zone: "Europe/Berlin",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    "bank:loan": { type: "liability" },
    capital: { type: "equity" },
    "income:*": { type: "income" },
    "costs:*": { type: "expense" },
    "wallets:*": { type: "liability", min: "0" },
    "stock:*:cash": { type: "asset", min: "-50.505", max: { USD: "1.50" } },
    "sellers:*:due": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
  },
};

/** The last two would change the type of some names. */
const laterRules: [string, Rule["type"]][] = [
  ["wallets:*", "liability"],
  ["wallets:1", "liability"],
  ["wallets:*:saved", "liability"],
  ["stock:*", "expense"],
  ["costs:*", "expense"],
  ["wallets:2", "asset"],
  ["capital", "income"],
];

const groups = ["bank", "income", "costs", "wallets", "wallets:1", "stock"];
/** Names with others below them. The first chart has no rule for "stock:0". */
const parents = ["wallets:0", "wallets:1", "costs:café", "stock:0"];
const leapDays = [2000, 2020, 2024].map((year) =>
  dayAt(BigInt(Date.UTC(year, 1, 29) / 1000) * second),
);

export interface BookWorkloadOptions {
  /** Names below each pattern. */
  readonly names: number;
  readonly itemsMax: number;
  /** Roughly the time of the next request. */
  now(): bigint;
}

/** Adds the extension of sides, or omits it. */
function withOtherSides({ free }: Entry): Item[] {
  const others = free.filter(({ kind }) => kind < sidesKind);
  return others.length < free.length ? others : [...others, { kind: sidesKind, content: [1] }];
}

export class BookWorkload {
  private keys = 0;
  /** The newest entries that were sent, whatever became of them. */
  private readonly sent: Entry[] = [];
  /** Of the request in progress. */
  private book = new Book(0);
  private readonly lists: ListMaker;

  constructor(
    private readonly random: Prng,
    private readonly books: ReferenceBooks,
    private readonly options: BookWorkloadOptions,
  ) {
    this.lists = new ListMaker(random, {
      entry: (moved) => this.entry(moved),
      now: () => options.now(),
      today: () => this.today,
    });
  }

  next(bodySizeMax = 1_048_320): GeneratedRequest {
    const { post, change, read } = BookOperation;
    if (this.random.chance(0.07)) return this.intrusion();
    const name = this.books.byName.size === 0 || this.random.chance(0.85) ? "main" : "side";
    const defines = !this.books.byName.has(name) && this.random.chance(0.85);
    this.use(name);
    const declares = this.shares(0.25) && this.shared.isUrgent;
    const operation =
      defines || declares ? change : this.pick([post, post, post, post, change, read, read]);
    for (const request = this.request(operation, name); ; request.items.pop()) {
      const body = encodeBookRequest(request);
      if (body.length <= bodySizeMax) return { operation, body };
    }
  }

  /** As `next`, but often a bundle once the level has them. */
  nextOrBundle(bodySizeMax = 1_048_320): GeneratedRequest {
    const { random } = this;
    if (this.books.level < 6 || !random.chance(0.25)) return this.next(bodySizeMax);
    const writes = random.chance(0.75);
    const count = random.range(1, this.pick([3, 3, 6]));
    const sections = Array.from({ length: count }, (_, index) => ({
      ...this.section(writes, Math.floor((rowsMax - 1) / count)),
      follows: writes && index > 0 && random.chance(0.4),
    }));
    const body = encodeBundle(sections);
    const operation = writes ? BundleOperation.write : BundleOperation.read;
    return body.length <= bodySizeMax ? { operation, body } : this.next(bodySizeMax);
  }

  /** Holds that end within seconds. Together they may have more lines than the smallest expiry step has rows. */
  shortHolds(bodySizeMax: number): GeneratedRequest {
    const operation = BookOperation.post;
    const items = this.some(2, 5, () => {
      this.keys += 1;
      const line: Line = { debit: "0 bank", credit: `0 wallets:${this.keys % 2}`, amount: 1n };
      const lines = this.some(1, this.pick([1, 40]), () => line);
      const hold = {
        hold: true,
        seconds: this.pick([1, 1, 2, 5]),
        lines,
        accounts: accountsOf(lines),
      };
      return this.frame({ ...blankEntry, key: `k${this.keys}`, ...hold }, 0);
    });
    const body = encodeBookRequest({ ...this.request(operation, "main", 1), rows: 200, items });
    return body.length <= bodySizeMax ? { operation, body } : this.next(bodySizeMax);
  }

  private section(writes: boolean, writeRowsMax: number): Section {
    const { post, change, read } = BookOperation;
    const name = this.pick(["main", "side"]);
    const changes = this.random.chance(this.books.byName.has(name) ? 0.2 : 0.85);
    const operation = writes ? (changes ? change : post) : read;
    const request = this.request(operation, name, Math.ceil(this.options.itemsMax / 2));
    if (writes) request.rows = Math.min(request.rows, writeRowsMax);
    return { operation, body: encodeBookRequest(request) };
  }

  request(operation: number, name = "main", entriesMax = this.options.itemsMax): BookRequest {
    const { random } = this;
    this.use(name);
    const length = random.range(1, operation === BookOperation.post ? entriesMax : 4);
    const items: Item[] = [];
    while (items.length < length) {
      if (operation !== BookOperation.post || !this.marks(0.12)) items.push(this.item(operation));
      else if (items.length === 0 && random.chance(0.03))
        items.push(...this.lists.tooLarge().map((entry) => this.frame(entry, 0)));
      else items.push(...this.lists.next(this.book).map((entry) => this.frame(entry, 0.2)));
    }
    // A count needs a room of its own size.
    const countRows = items[0]?.kind === Kind.count ? 4 * (items[0].content[0] ?? 0) : 0;
    const request = {
      rows: random.chance(0.15)
        ? random.range(1, 4 * items.length)
        : Math.min(rowsMax, this.pick([40 * items.length, 40 * items.length, rowsMax])),
      chartVersion: this.nearly(this.book.charts.length),
      today: this.today + (random.chance(0.04) ? random.range(-2, 2) : 0),
      book: name,
      poster: this.pick(["", "shop", "Büro für Zahlungen"]),
      items,
    };
    if (countRows > 0) request.rows = countRows + this.pick([0, 1, 1, 1, 40, 40]);
    return request;
  }

  /** Later draws are for this book. */
  use(name: string): Book {
    this.book = this.books.byName.get(name) ?? new Book(0);
    return this.book;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }

  private some<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.random.range(min, max) }, make);
  }

  private nearly(version: number): number {
    return this.random.chance(0.97) ? version : Math.abs(version - 1);
  }

  /** Whether to use what needs level 5. Below it, that is tried now and then. */
  private extends(chance: number): boolean {
    return this.random.chance(this.books.level < 5 ? chance / 10 : chance);
  }

  /** The same for level 6. */
  private marks(chance: number): boolean {
    const share = this.books.level < 6 ? chance / 20 : chance;
    return this.book.charts.length > 0 && this.random.chance(share);
  }

  /** Level 8 gets them too, so that the raise to level 9 finds old bounces and items. */
  private refunds(chance: number): boolean {
    return this.books.level >= 8 && this.book.charts.length > 0 && this.random.chance(chance);
  }

  /** The same for level 8. Below it, nothing is drawn, so that those seeds stay as they are. */
  private shares(chance: number): boolean {
    return this.books.level >= 8 && this.book.charts.length > 0 && this.random.chance(chance);
  }

  /** The same for level 9. */
  private covers(chance: number): boolean {
    return this.books.level >= 9 && this.book.charts.length > 0 && this.random.chance(chance);
  }

  private get shared(): SharedMaker {
    return new SharedMaker(this.random, this.book);
  }

  private get today(): number {
    return dayAt(this.options.now(), zones[this.book.charts.at(-1)?.chart.zone ?? "UTC"]);
  }

  day(): number {
    const { random } = this;
    if (random.chance(0.1))
      return (
        this.pick([...leapDays, Math.max(2, this.book.lockedThrough), this.today]) +
        random.range(-1, 1)
      );
    return Math.max(1, this.today - random.below(this.pick([3, 10, 10, 70, 800])));
  }

  /** At a record, or just beside it. */
  moment(): bigint {
    const { records } = this.book;
    return (records.length === 0 ? 2n : this.pick(records).time) + BigInt(this.random.range(-1, 1));
  }

  name(): string {
    const some = this.random.below(this.pick([2, this.options.names]));
    if (this.random.chance(0.01))
      return this.pick(["wallets", "stock:0", `costs:${"long ".repeat(38)}name`]);
    return this.pick([
      "bank",
      "bank",
      "bank:loan",
      "capital",
      "income:fees",
      `income:${some}`,
      `costs:café:${some}`,
      `wallets:${some}`,
      this.pick([`wallets:${some}:saved`, `stock:${some}:cash`]),
    ]);
  }

  branch(): string {
    return this.random.chance(0.5) ? this.pick(groups) : this.name();
  }

  tags(): Record<string, string> {
    return Object.fromEntries(
      this.some(0, this.pick([1, 1, 6]), () => [this.pick([..."aaabbcde"]), this.pick(["", "é"])]),
    );
  }

  private tagTexts(): string[] {
    return Object.entries(this.tags()).map((tag) => tag.join("\0"));
  }

  private currency(): number {
    return this.random.chance(0.6) ? 0 : this.random.below(this.book.ledgers.length || 1);
  }

  private item(operation: number): Item {
    const { random } = this;
    if (operation === BookOperation.change) return this.change();
    if (operation === BookOperation.read && this.shares(0.25)) {
      const kind = this.pick([Kind.readSums, Kind.readSums, Kind.readSettings, Kind.readBook]);
      const query = { ...this.query(kind), name: this.shared.branch(), flags: random.below(2) };
      return { kind, content: encodeQuery(query) };
    }
    if (operation === BookOperation.read) {
      const kind = random.chance(0.3)
        ? Kind.listTotals
        : random.range(Kind.readBook, Kind.listPostings);
      return { kind, content: encodeQuery(this.query(kind)) };
    }
    const entry = random.chance(0.1) ? this.retry() : this.entry();
    if (this.sent.push(entry) > 8) this.sent.shift();
    return this.frame(entry, 1);
  }

  /** @param harm - Scales the chances of damage and of a dry run. */
  private frame(entry: Entry, harm: number): Item {
    const { random } = this;
    const content = encodeEntry(entry);
    if (random.chance(0.01 * harm)) content.pop();
    const extensionWords = encodeExtensions(entry).length;
    if (extensionWords > 0 && random.chance(0.06 * harm)) {
      const at = content.length - random.range(1, extensionWords);
      content[at] = (content[at]! ^ (1 << this.pick([0, 1, 2, 3, 7, 16, 31]))) >>> 0;
    }
    if (random.chance(0.03))
      return { kind: Kind.paddedEntry, content: [512 + (content[0]! & 12), 0, ...content] };
    if (random.chance(0.03)) {
      const poster = text(this.pick(["", "till", "a poster with a long name".repeat(10)]));
      const padding = poster.length + this.pick([1, 1, 1, 0]);
      return {
        kind: Kind.entryBy,
        content: [256 * padding + (content[0]! & 12), ...poster, ...content],
      };
    }
    return { kind: random.chance(0.05 * harm) ? Kind.dryRun : Kind.entry, content };
  }

  /** Mostly a recent one. */
  private booked(wanted: (booked: Booked) => boolean = () => true): Booked | undefined {
    const { booked } = this.books;
    const reach = Math.min(booked.length, this.pick([10, 40, booked.length])) || 1;
    return this.some(8, 8, () => booked.at(-1 - this.random.below(reach))).find(
      (one) => one?.book === this.book && one.kind === "entry" && wanted(one),
    );
  }

  private retry(): Entry {
    const known = this.random.chance(0.3) ? this.sent.at(-1) : this.booked()?.entry;
    let first = known ? { ...known, position: 0, size: 0 } : this.entry();
    if (this.marks(0.3)) first = unmarked(first);
    if (this.random.chance(0.6)) return first;
    const lines = first.lines.map((line) => ({ ...line, amount: line.amount ^ 1n }));
    return {
      ...first,
      ...this.pick([
        { lines },
        { lines },
        { memo: `${first.memo}!` },
        { free: withOtherSides(first) },
        {
          asks: first.asks.map((ask) =>
            ask.upTo === "" ? ask : { ...ask, floor: ask.floor ^ 1n },
          ),
        },
        { copied: this.random.chance(0.5), date: this.pick([0, this.day()]), seconds: 0 },
      ]),
    };
  }

  /** @param moved - Accounts to prefer. */
  private line(moved: readonly AccountKey[] = []): Line {
    const { random } = this;
    const follows = moved.length > 0 && random.chance(0.5);
    const debit: AccountKey = follows ? this.pick(moved) : `${this.currency()} ${this.name()}`;
    const currency = currencyOf(debit);
    const credit: AccountKey = `${currency} ${this.name()}`;
    if (debit === credit) return this.line();
    const available = this.book.state(debit) ? this.book.figures(debit).available : 0n;
    let amount = BigInt(random.below(100));
    if (random.chance(follows ? 0.5 : 0.1) && available > 0n && available < 1000n)
      amount = available + BigInt(random.below(2));
    if (random.chance(0.05) && currency > 0)
      amount = 2n ** this.pick([32n, 64n, 96n, 112n]) - 1n - amount;
    return { debit, credit, amount };
  }

  /** @param moved - Accounts of the earlier entries of its list, if it is for one. */
  private entry(moved?: readonly AccountKey[]): Entry {
    const { random } = this;
    this.keys += 1;
    const entry: Entry = {
      ...blankEntry,
      key: `k${this.keys}`.padEnd(random.chance(0.03) ? 256 : 0, "."),
      date: random.chance(0.5) ? 0 : this.day(),
      memo: random.chance(0.5) ? "" : "für 𝄞 ".repeat(random.chance(0.03) ? 60 : 1),
      data: random.chance(0.1) ? `{"n":${this.keys}}` : "",
      copied: random.chance(0.1),
      tags: this.tagTexts(),
      lines: this.some(random.chance(0.02) ? 0 : 1, this.pick([1, 2, 4]), () => this.line(moved)),
    };
    if (random.chance(0.15) && entry.lines.length > 0)
      entry.lines.push({ ...entry.lines[0]!, amount: 7n });
    if (moved?.length === 0 && random.chance(0.6)) {
      // The later entries of its list then meet an account that no table has.
      const credit: AccountKey = `0 wallets:${random.below(2)}:new:${this.keys % 20}`;
      entry.lines = [{ debit: "0 bank", credit, amount: BigInt(random.below(100)) }];
      // Any of them that is backdated is late there.
      entry.date = 0;
    } else if (this.refunds(moved?.includes(sales) ? 0.7 : 0.15))
      return new RefundMaker(random, this.book, entry).make(moved);
    else if (this.extends(0.15)) this.part(entry);
    else if (random.chance(0.35)) this.link(entry);
    entry.hold =
      !entry.reverses &&
      (entry.lines.length > 0 || !entry.hasLines) &&
      random.chance(entry.action === "" ? 0.3 : 0.01);
    if (entry.hold) entry.seconds = this.pick([0, 1, 1, 3, 20, 90, 100_000, 2 ** 32 - 1]);
    if (this.extends(0.5)) new ExtensionMaker(random, this.book).extend(entry);
    if (this.extends(0.06)) this.seize(entry);
    if (random.chance(0.15)) entry.expectations = this.some(1, 2, () => this.expectation(entry));
    if (this.marks(moved?.length || entry.asks.length > 0 ? 0.5 : 0.15)) {
      const opened = moved?.filter((key) => !this.book.accounts.has(key)) ?? [];
      new BranchMaker(random, this.book, entry).mark([...opened, ...opened, this.line().debit]);
    }
    if (this.shares(0.25)) {
      const holds = [...this.books.openHolds].filter(({ book }) => book === this.book);
      this.shared.aim(entry, holds, moved ?? []);
    }
    if (this.covers(moved?.length ? 0.25 : 0.15))
      new CoverMaker(random, this.book).aim(entry, moved ?? []);
    entry.accounts = [
      ...new Set([...accountsOf(entry.lines), ...entry.expectations.map(({ account }) => account)]),
    ];
    return entry;
  }

  private link(entry: Entry): void {
    const { random } = this;
    const settles = random.chance(0.5);
    const followed = random.chance(settles ? 0.15 : 0.4);
    const booked = this.booked(
      (one) => one.entry.hold === settles && one.followers.length > 0 === followed,
    );
    const target =
      booked && random.chance(0.85) ? { ...booked.entry, lines: booked.lines } : this.sent.at(-1);
    if (target === undefined) return;
    entry.link = target.key;
    entry.settles = target.hold !== random.chance(0.06);
    entry.reverses = !entry.settles;
    const lines = target.lines
      .filter(() => random.chance(0.8))
      .map(({ debit, credit, amount }) => ({
        ...(entry.settles ? { debit, credit } : { debit: credit, credit: debit }),
        amount: this.pick([amount, amount / 2n, amount / 3n, amount / 3n, amount + 1n]),
      }));
    if (random.chance(0.92)) entry.lines = random.chance(0.3) ? [] : lines;
    entry.hasLines = entry.lines.length > 0 || (entry.settles && random.chance(0.4));
    if (entry.hasLines && entry.lines.length === 0) this.dateRelease(entry);
    if (entry.settles && this.extends(0.4))
      entry.action =
        (entry.hasLines && entry.lines.length === 0) !== random.chance(0.05)
          ? "release"
          : "capture";
  }

  /** Replaces the entry's lines by a hold that is forced past a limit, or tries to spend one in another way. */
  private seize(entry: Entry): void {
    const { random, book } = this;
    const hold = [...this.books.openHolds].findLast(
      (one) => one.book === book && isForcedHold(one),
    );
    Object.assign(entry, { ...blankEntry, key: entry.key, lines: [this.line()] });
    if (hold === undefined || random.chance(0.4)) {
      entry.hold = true;
      entry.lines[0]!.amount |= 4096n;
      entry.forces = accountsOf(entry.lines).map((key) => ({ name: nameOf(key), past: 3 }));
      return;
    }
    const held = this.pick(heldBy(hold, hold.parts));
    const other: AccountKey = `${currencyOf(held.debit)} ${this.name()}`;
    const half = { ...held, amount: held.amount / 2n };
    entry.link = hold.entry.key;
    entry.settles = true;
    entry.hold = random.chance(0.2);
    entry.lines = [
      half,
      this.pick([half, held, { ...half, debit: other }, { ...half, credit: other }]),
    ];
  }

  private dateRelease(entry: Entry): void {
    if (this.random.chance(0.3)) entry.date = this.book.lockedThrough;
  }

  private part(entry: Entry): void {
    const { random, book } = this;
    const open = [...this.books.openHolds].filter((hold) => hold.book === book);
    const hold = this.pick([
      open.at(-1),
      this.pick(open.slice(-5)),
      this.pick(open.slice(0, 5)),
      this.booked((one) => one.entry.hold),
    ]);
    if (hold === undefined) return;
    entry.link = hold.entry.key;
    entry.settles = true;
    entry.action = this.pick(["capture-part", "capture-part", "release-part", "increase"] as const);
    if (entry.action === "release-part") this.dateRelease(entry);
    if (random.chance(0.05)) return;
    const held = heldBy(hold, hold.parts);
    entry.lines = this.some(1, 2, () => this.pick(held)).map(({ debit, credit, amount }) => ({
      debit,
      credit,
      amount: this.pick([amount, amount / 2n, amount / 3n, amount / 3n, amount / 5n, amount + 1n]),
    }));
  }

  private expectation(entry: Entry): Expectation {
    const { book, random } = this;
    const { lines } = entry;
    const accounts = accountsOf([...lines, this.line()]);
    const account = this.pick(accounts);
    const after = book.totalsAfter({
      entry,
      accounts,
      lines,
      outcome: "none",
      released: [],
      left: [],
    });
    const { available = 0n, highest = 0n } =
      book.charts.length === 0 ? {} : book.figures(account, after.get(account));
    const slack = (): bigint =>
      this.pick([-1n, 0n, 0n, 500n, currencyOf(account) > 0 ? 2n ** 100n : 1n]);
    return {
      account,
      flags: random.range(1, 7),
      version: book.version(account),
      min: available - slack(),
      max: this.pick([available, highest]) + slack(),
    };
  }

  private limits(): { min: Limit; max: Limit } {
    return {
      min: this.pick([undefined, undefined, null, "0", "0.255", "-30.5", { USD: "-0.75" }]),
      max: this.pick([undefined, undefined, undefined, null, "99.999", "-0.001", { JPY: "200" }]),
    };
  }

  private change(): Item {
    const { book, random } = this;
    if (this.covers(0.3)) return new CoverMaker(random, book).settings();
    if (this.shares(0.5) || (this.shares(0.6) && this.shared.isUrgent)) return this.shared.change();
    if (book.charts.length === 0 || random.chance(0.15)) {
      return {
        kind: Kind.chart,
        content: [this.nearly(book.charts.length), ...text(JSON.stringify(this.chart()))],
      };
    }
    if (random.chance(0.25)) {
      const day = random.chance(0.3)
        ? this.day()
        : Math.max(1, this.today - this.pick([60, 700, 20_000]));
      return { kind: Kind.lock, content: [day, +random.chance(0.7)] };
    }
    const ofBranch = this.extends(0.4);
    const name = ofBranch && random.chance(0.8) ? this.pick(parents) : this.name();
    const settings: Settings = {
      title: name,
      tags: this.tags(),
      frozen: random.chance(0.1),
      ...(ofBranch ? { frozenBelow: random.chance(0.4) } : {}),
      ...(random.chance(0.4) ? this.limits() : {}),
    };
    // Below level 9, a name without a rule can have only such settings. They are also short enough to be padded.
    if (ofBranch && random.chance(0.5))
      for (const field of ["title", "tags", "frozen"] as const) delete settings[field];
    const version = this.nearly(book.settings.get(name)?.length ?? 0);
    return {
      kind: Kind.settings,
      content: [version, ...text(name), ...text(JSON.stringify(settings))],
    };
  }

  /** A later one lacks `shared`, like that of an earlier client. */
  private chart(): Chart {
    if (this.book.charts.length === 0)
      return this.books.level < 8 ? firstChart : this.shared.first(firstChart);
    const { currencies, accounts } = this.book.chart;
    const [pattern, type] = this.pick(laterRules);
    return {
      zone: this.pick(Object.keys(zones)),
      currencies: {
        ...currencies,
        ...this.pick<Chart["currencies"]>([{}, {}, {}, { ETH: 18 }, { FUND: 4 }, { USD: 3 }]),
      },
      accounts: { ...accounts, [pattern]: { type, ...this.limits() } },
    };
  }

  private query(kind: number): Query {
    const { random } = this;
    const query = { ...blankQuery, currency: this.currency(), limit: this.pick([1, 3, 20, 300]) };
    if (random.chance(0.5)) query.knownAt = this.moment();
    if (kind === Kind.readEntry) return { ...query, name: this.booked()?.entry.key ?? "k0" };
    if (kind === Kind.readSettings || kind === Kind.listPostings) query.name = this.name();
    else if (random.chance(0.5)) query.name = this.branch();
    if (random.chance(0.2)) query.row = random.below(this.books.cells + 1);
    if (random.chance(0.3)) query.flags = random.range(1, 7);
    query.tags = this.tagTexts();
    if (kind === Kind.listNames || kind === Kind.listRecords) return query;
    const days = [this.day(), this.day()];
    if (random.chance(0.5)) query.from = Math.min(...days);
    if (random.chance(0.7)) query.through = Math.max(...days);
    if (kind === Kind.listTotals && query.limit > 3) query.tags.push(`sums:${1 + (days[0]! % 2)}`);
    if (query.flags < 4) return query;
    return { ...query, from: query.through, through: query.from, row: query.row || 2 ** 48 - 1 };
  }

  /** A plain account in a ledger that is or may be claimed, or a plain transfer on what belongs to a book. */
  private intrusion(): GeneratedRequest {
    const { random } = this;
    const id = BigInt(random.u32()) + 2n ** 70n;
    const booked = this.booked((one) => this.books.openHolds.has(one));
    if (booked === undefined || random.chance(0.2)) {
      const account = makeAccount(id, { ledger: 1_000_000_000 + random.range(1, 6) });
      return {
        operation: Operation.createAccounts,
        body: encodeRequest(Operation.createAccounts, [accountCodec.encode(account)]),
      };
    }
    const held = this.books.ledger.transfers.get(idAt((booked.parts.at(-1) ?? booked).time))!;
    const events = [
      makeSettling(id, held.id, 0n, TransferFlag.voidPendingTransfer),
      makeSettling(id + 1n, held.id, held.amount, TransferFlag.postPendingTransfer),
      makeTransfer(id + 2n, held.debit_account_id, held.credit_account_id, 1n, {
        ledger: held.ledger,
      }),
      { ...held, timestamp: 0n },
    ];
    return {
      operation: Operation.createTransfers,
      body: encodeRequest(
        Operation.createTransfers,
        events.map((event) => transferCodec.encode(event)),
      ),
    };
  }
}
