/**
 * Shared limits for the workload of books: the three steps of a declaration, and entries that end within a unit of a sum's
 * bound. Counts are small, so that entries, expiries and crashes come between them.
 */
import type { Prng } from "../../../src/core/prng.ts";
import {
  type Book,
  type Booked,
  heldBy,
  isForcedHold,
  isUnder,
} from "../../reference/books/book.ts";
import { Branch } from "../../reference/books/branches.ts";
import type { Chart, SharedLimit, SharedLimits, SharedRule } from "../../reference/books/chart.ts";
import { settle } from "../../reference/books/rules.ts";
import {
  countingIn,
  sharedBound,
  sumGrowsByDebit,
  sumsAbove,
} from "../../reference/books/shared.ts";
import {
  type AccountKey,
  accountsOf,
  amountMax,
  blankEntry,
  currencyOf,
  type Entry,
  type Item,
  Kind,
  type Line,
  lineBranchesKind,
  nameOf,
  plainAsk,
  text,
} from "../../reference/books/wire.ts";

/** They have four depths, and leave the kernel some accounts. The last is only for every second book, as it covers all. */
const patterns: [string, SharedRule["side"]][] = [
  ["wallets:*", "credit"],
  ["wallets", "credit"],
  ["wallets:1", "credit"],
  ["wallets:*:*", "credit"],
  ["wallets:*:new:*", "credit"],
  ["*:1:saved", "credit"],
  ["costs:café", "debit"],
  ["costs:*", "debit"],
  ["stock:*", "credit"],
  ["sellers:0", "debit"],
  ["sellers:1", "credit"],
  ["income:many", "credit"],
  ["*", "credit"],
];

/** Two of each branch, so that money can move within it. */
const members = [
  ["wallets:0", "wallets:0:saved"],
  ["wallets:1", "wallets:1:saved"],
  ["wallets:1:new:0", "wallets:1:new:0:pot"],
  ["costs:café:0", "costs:café:1"],
  ["stock:0:cash", "stock:0:cash"],
  ["sellers:0:due", "sellers:0:owes"],
  ["sellers:1:due", "sellers:1:owes"],
  ["income:many:0", "income:many:1"],
];

/** Each is malformed or a conflict, at least beside the usual patterns. */
const wrongRules: [string, unknown][] = [
  ["a:b:c:d:e", { side: "debit", counting: true, max: null }],
  ["capital", { side: "credit" }],
  ["capital", { side: "credit", counting: false }],
  ["capital", { counting: true }],
  ["capital", null],
  ["wallets:*", { side: "debit", max: "1" }],
  ["wallets:*", { side: "credit", max: { "*": { USD: "1" } } }],
  ["wallets:*", { side: "credit", min: { JPY: "0.5" } }],
  ["wallets:*", { side: "credit", min: { XYZ: null } }],
  ["wallets:*", { side: "credit", type: "asset" }],
  ["wallets*", { side: "credit", counting: true }],
];

export class SharedMaker {
  constructor(
    private readonly random: Prng,
    private readonly book: Book,
  ) {}

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }

  /** A declaration should begin or go on soon, because most seeds are short. */
  get isUrgent(): boolean {
    const { chart } = this.book;
    return chart.shared === undefined || countingIn(chart).length > 0;
  }

  /** A name whose sum may be in force. */
  branch(): string {
    const key = this.member(0);
    const sums = this.book.charts.length === 0 ? [] : sumsAbove(this.book, [key]);
    if (this.random.chance(0.05)) return this.pick(["", "wallets:*", "capital"]);
    return nameOf(this.pick([...sums, ...sums, ...sums, key]));
  }

  /** Now and then, a first chart has patterns, which are in force at once. */
  first(chart: Chart): Chart {
    if (this.random.chance(0.5)) return chart;
    const rules = Array.from({ length: this.random.below(5) }, () =>
      this.pick(patterns.slice(0, -1)),
    );
    const shared = rules.map(([pattern, side]) => [pattern, { side, ...this.limits() }]);
    return { ...chart, shared: Object.fromEntries(shared) };
  }

  change(): Item {
    const { book, random } = this;
    const isCounting = countingIn(book.chart).length > 0;
    if (random.chance(isCounting && !book.count?.isComplete ? 0.75 : 0.05)) return this.count();
    return random.chance(this.isUrgent ? 0.85 : 0.25) ? this.chart() : this.settings();
  }

  private count(): Item {
    const { random, book } = this;
    if (random.chance(0.04))
      return { kind: Kind.count, content: this.pick([[], [0], [257], [1, 1]]) };
    const share = Math.min(256, 1 + Math.ceil(book.accounts.size / 4));
    return { kind: Kind.count, content: [this.pick([1, 2, 3, 5, 18, 40, share])] };
  }

  private chart(): Item {
    const { book, random } = this;
    const rules = new Map<string, unknown>(Object.entries(book.chart.shared ?? {}));
    const counting = countingIn(book.chart);
    for (const [pattern, { side }] of Object.entries(book.chart.shared ?? {})) {
      const share = counting.includes(pattern) ? (book.count?.isComplete ? 0.9 : 0.2) : 0.3;
      if (random.chance(share)) rules.set(pattern, { side, ...this.limits() });
    }
    const additions = rules.size === 0 ? 3 : this.pick(counting.length > 0 ? [0, 1] : [0, 1, 2]);
    for (let added = 0; added < additions; added += 1) {
      const [pattern, side] = this.pick(book.number % 2 === 0 ? patterns : patterns.slice(0, -1));
      if (!rules.has(pattern)) rules.set(pattern, { side, counting: true });
    }
    if (random.chance(0.12)) this.spoil(rules);
    const json = JSON.stringify({ ...book.chart, shared: Object.fromEntries(rules) });
    const noted = random.chance(0.3) ? `{"zone":[0,"04-01"],${json.slice(1)}` : json;
    return { kind: Kind.chart, content: [book.charts.length, ...text(noted)] };
  }

  private spoil(rules: Map<string, unknown>): void {
    const [pattern, rule] = this.pick([...rules]) as [string, SharedRule];
    const turned = rule.side === "debit" ? "credit" : "debit";
    const counting = (...names: string[]) => {
      for (const name of names) rules.set(name, { side: "debit", counting: true });
    };
    this.pick([
      () => rules.delete(pattern),
      () => rules.set(pattern, { ...rule, side: turned }),
      () => rules.set(pattern, { side: rule.side, counting: true }),
      () => counting("a", "a:b", "a:b:c", "a:b:c:d", "a:b:c:d:e"),
      () => counting("*:*", "wallets:2") ?? rules.set("*:2", { side: "credit", counting: true }),
      () => rules.set(...this.pick(wrongRules)),
      () => rules.set(...this.pick(wrongRules)),
    ])();
  }

  private limits(): SharedLimits {
    const some = (...limits: SharedLimit[]) => this.pick([undefined, undefined, null, ...limits]);
    return {
      min: some("-3.005", { USD: "-1", JPY: null }, { "*": "-200.5", USD: "0" }),
      max: some("30.999", { USD: "8" }, { "*": "500", JPY: null }),
    };
  }

  private settings(): Item {
    const { book, random } = this;
    const limited = [...book.settings.keys()].filter((name) => book.settingsOf(name).shared);
    const name = limited.length > 0 && random.chance(0.5) ? this.pick(limited) : this.branch();
    const branch = this.branchAt(`0 ${name}`);
    const near = (figure: bigint): SharedLimit => ({
      USD: (Number(figure + this.pick([-150n, -20n, 0n, 20n, 150n])) / 100).toFixed(2),
    });
    const tight = { min: near(branch.available(new Map())), max: near(branch.highest(new Map())) };
    const shared = random.chance(0.05)
      ? this.pick([null, { side: "debit" }, { max: 1 }])
      : this.pick([{}, this.limits(), tight, { min: tight.min }, { max: tight.max }]);
    // Without the field, they are what an earlier client sends.
    const settings = this.pick([
      { shared },
      { shared },
      { shared, frozenBelow: false },
      { shared, title: name },
      { frozenBelow: false },
      { frozenBelow: false },
      {},
    ]);
    const json = JSON.stringify(settings, null, random.chance(0.2) ? 1 : 0);
    const version = book.settings.get(name)?.length ?? 0;
    return { kind: Kind.settings, content: [version, ...text(name), ...text(json)] };
  }

  private member(currency: number): AccountKey {
    return `${currency} ${this.pick(this.pick(members))}`;
  }

  private branchAt(key: AccountKey): Branch {
    const nothing = { accounts: [], lines: [], released: [], left: [] };
    return new Branch(this.book, { entry: blankEntry, outcome: "none", ...nothing }, key);
  }

  /** An account of the branch, often one that the entry opens. */
  private inside(key: AccountKey): AccountKey {
    const names = [...members.flat(), `${nameOf(key)}:${this.random.below(4)}`];
    const known = names.filter((name) => isUnder(name, nameOf(key)) && this.book.rule(name));
    return `${currencyOf(key)} ${this.pick(known) ?? nameOf(key)}`;
  }

  /**
   * Replaces the entry by one that concerns a sum, if it finds one.
   * @param moved - Accounts of the earlier entries of its list.
   */
  aim(entry: Entry, holds: readonly Booked[], moved: readonly AccountKey[]): void {
    const { book, random } = this;
    if (random.chance(0.3) && this.divert(entry, holds)) return;
    const drawn = Array.from({ length: 3 }, () => this.member(+random.chance(0.15)));
    const sums = sumsAbove(book, moved.length > 0 && random.chance(0.7) ? moved : drawn);
    if (sums.length === 0) return;
    const key = this.pick([...sums.filter((sum) => this.bounds(sum).length > 0), this.pick(sums)]);
    const line = this.towardsBound(key, new Map());
    const [first, other] = [this.inside(key), this.inside(key)];
    Object.assign(entry, { ...blankEntry, key: entry.key, lines: [line] });
    entry.hold = random.chance(0.4);
    const variant = random.below(10);
    if (variant < 2) {
      const forced = this.towardsBound(key, new Map());
      const lines = [{ ...forced, amount: forced.amount | 256n }, line];
      entry.lines = lines.slice(0, random.range(1, 2));
      entry.forces = accountsOf([forced]).map((one) => ({ name: nameOf(one), past: 1 }));
    } else if (variant < 4 && first !== other) {
      entry.lines = [{ debit: first, credit: other, amount: this.pick([line.amount, 300n]) }];
      entry.hold = random.chance(0.8);
      // An unforced hold within a branch is beyond a bound only if it is older than that bound. So it must last.
      return;
    } else if (variant === 4) this.stopAtFloor(entry, key);
    else if (variant === 5) this.guard(entry, key);
    if (entry.hold) entry.seconds = this.pick([0, 0, 1, 3, 20]);
  }

  private bounds(key: AccountKey): ("min" | "max")[] {
    return (["min", "max"] as const).filter((bound) => sharedBound(this.book, key, bound) !== null);
  }

  private isBeyond(key: AccountKey): boolean {
    return this.bounds(key).some((bound) => {
      const [branch, limit] = [this.branchAt(key), sharedBound(this.book, key, bound)!];
      return bound === "min"
        ? branch.available(new Map()) < limit
        : branch.highest(new Map()) > limit;
    });
  }

  /** A line that takes the branch from these totals to a bound, or just beside it. */
  private towardsBound(key: AccountKey, totals: Parameters<Branch["available"]>[0]): Line {
    const branch = this.branchAt(key);
    const bound = this.pick(this.bounds(key)) ?? this.pick(["min", "max"] as const);
    const limit = sharedBound(this.book, key, bound);
    let room = -1n;
    if (limit !== null)
      room = bound === "min" ? branch.available(totals) - limit : limit - branch.highest(totals);
    const amount =
      room > 0n && room < amountMax
        ? this.pick([room / 2n, room, room + 1n])
        : BigInt(this.random.below(60));
    const [own, outside]: AccountKey[] = [this.inside(key), `${currencyOf(key)} bank`];
    return branch.growsByDebit === (bound === "max")
      ? { debit: own!, credit: outside!, amount }
      : { debit: outside!, credit: own!, amount };
  }

  /** Ends a hold that is forced or within a branch beyond its bound, and takes money out in another way. */
  private divert(entry: Entry, holds: readonly Booked[]): boolean {
    const { book, random } = this;
    const found = holds.slice(-40).flatMap((hold) =>
      sumsAbove(book, accountsOf(hold.lines))
        .filter((key) => this.isBeyond(key))
        .filter(
          (key) =>
            isForcedHold(hold) ||
            hold.lines.some(({ debit, credit }) => isUnder(debit, key) && isUnder(credit, key)),
        )
        .map((key) => ({ hold, key })),
    );
    if (found.length === 0) return false;
    const unforced = found.filter(({ hold }) => !isForcedHold(hold));
    const { hold, key } = this.pick(unforced.length > 0 && random.chance(0.7) ? unforced : found);
    Object.assign(entry, { ...blankEntry, key: entry.key, link: hold.entry.key, settles: true });
    const line = this.towardsBound(key, book.totalsAfter(settle(entry, hold)));
    const held = heldBy(hold, hold.parts);
    entry.lines = this.pick([[line], [line], [line], [...held, line], held]);
    entry.hold = random.chance(0.15);
    return true;
  }

  private stopAtFloor(entry: Entry, key: AccountKey): void {
    const { book } = this;
    const [own, outside]: AccountKey[] = [this.inside(key), `${currencyOf(key)} bank`];
    const upTo = book.growsByDebit(own!) ? "credit" : "debit";
    const floor = this.branchAt(key).available(new Map()) - BigInt(this.random.below(40));
    if (own === key || floor < -amountMax || floor > amountMax) return;
    entry.lines = [{ debit: outside!, credit: outside!, [upTo]: own!, amount: 0n }];
    entry.asks = [{ ...plainAsk, upTo, of: "all", floor }];
    entry.free = [{ kind: lineBranchesKind, content: [key.split(":").length] }];
    entry.onBranches = true;
  }

  /** In one branch, the entry moves more accounts than a guard could add up without a sum. */
  private guard(entry: Entry, key: AccountKey): void {
    const { book, random } = this;
    const many: AccountKey = "1 income:many";
    const crowds = sumGrowsByDebit(book.chart, nameOf(many)) !== undefined && random.chance(0.3);
    if (crowds && (book.branches.get(many)?.length ?? 0) < 49)
      entry.lines = Array.from({ length: 49 }, (_, at) => ({
        debit: "1 bank",
        credit: `${many}:${at}`,
        amount: 0n,
      }));
    const account = crowds ? many : key;
    const branch = this.branchAt(account);
    const [min, max] = [branch.available(new Map()) - 30n, branch.highest(new Map()) + 30n];
    // The marks of a stated side, and of a guessed one.
    const flags = 8 + random.range(1, 7) + this.pick([0, 0, 16, 32, 80, 96]);
    entry.expectations = [{ account, flags, version: branch.version, min, max }];
  }
}
