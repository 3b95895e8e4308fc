/**
 * Settings and lines that cover a branch (level 9), for the workload of books. Limits are set near the branch's figures, and
 * entries end within a unit of them. New names keep coming, so that limits meet accounts in every order.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { type Book, lineageOf } from "../../reference/books/book.ts";
import { Branch } from "../../reference/books/branches.ts";
import { boundOf, covers, limitsBranch, type Settings } from "../../reference/books/chart.ts";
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
  nameOf,
  plainAsk,
  sidesKind,
  text,
} from "../../reference/books/wire.ts";

/** The first two are often shared too, the third has an account of the other side below it, and the last has no rule. */
const names = ["wallets:1", "costs:café", "bank", "sellers:2"];
const bounds = ["min", "max"] as const;

export class CoverMaker {
  constructor(
    private readonly random: Prng,
    private readonly book: Book,
  ) {}

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }

  /** One of up to six nested names, whose first changes as the book grows. */
  private name(): string {
    if (this.random.chance(0.15)) return this.pick(names);
    const firm = `costs:firm ${this.book.entries.size >> 6}-${this.random.below(2)}`;
    return firm + ":a".repeat(this.pick([0, 0, 0, 0, 1, 1, 2, 3, 4, 5]));
  }

  /** Mostly a recent one. */
  private bound(): string {
    const isBound = (name: string) =>
      limitsBranch(this.book.settingsOf(name)) || this.book.settingsOf(name).frozen;
    const bound = [...this.book.settings.keys()].filter(isBound).slice(-6);
    return bound.length > 0 && this.random.chance(0.75) ? this.pick(bound) : this.name();
  }

  private branchAt(key: AccountKey): Branch {
    const nothing = { accounts: [], lines: [], released: [], left: [] };
    const resolved = { entry: blankEntry, outcome: "none" as const, ...nothing };
    return new Branch(this.book, resolved, key, this.book.growsByDebit(key));
  }

  settings(): Item {
    const { book, random } = this;
    const name = random.chance(0.5) ? this.bound() : this.name();
    const { available, highest } = this.branchAt(`0 ${name}`).figures(new Map());
    const near = (figure: bigint) => ({
      USD: (Number(figure + this.pick([-150n, -20n, 0n, 20n, 150n])) / 100).toFixed(2),
    });
    const { branch, shared: _, ...before } = book.settingsOf(name);
    const change = this.pick<Settings>([
      { min: near(available) },
      { max: near(highest) },
      { max: near(highest) },
      { min: "-2", max: "3" },
      { min: null, max: null },
      { frozen: name !== "bank" && !before.frozen },
      { title: name },
    ]);
    const settings: Settings = { ...before, ...change };
    // Most are what an earlier client sends.
    const stated = this.pick([branch ?? {}, {}, { min: true }, { frozen: true, max: true }]);
    if (random.chance(0.2)) settings.branch = stated as NonNullable<Settings["branch"]>;
    if (random.chance(0.02)) Object.assign(settings, { branch: this.pick([null, { min: 1 }]) });
    const json = (random.chance(0.1) ? " " : "") + JSON.stringify(settings);
    const version = book.settings.get(name)?.length ?? 0;
    return { kind: Kind.settings, content: [version, ...text(name), ...text(json)] };
  }

  /** The name's own account, or one below it. */
  private inside(key: AccountKey): AccountKey {
    const ends = ["", "", ":loan", ":due", ":a", ":a:a:a:a:a", ":b"];
    const keys = ends.map((end) => `${key}${end}` as AccountKey);
    const isAllowed = (one: AccountKey) =>
      lineageOf(one).length <= 10 && this.book.rule(nameOf(one));
    // A name that has only its own account stays so for a while.
    const staysAlone = (this.book.branches.get(key)?.length ?? 0) < 2 && this.random.chance(0.5);
    return this.pick((staysAlone ? [key] : keys).filter(isAllowed)) ?? key;
  }

  /** A line that takes the branch to a bound, or just beside it. */
  private towardsBound(key: AccountKey): Line {
    const { book } = this;
    const settings = book.settingsOf(nameOf(key));
    const bound = this.pick(bounds.filter((one) => covers(settings, one))) ?? this.pick(bounds);
    const limit = boundOf(book.chart, currencyOf(key), bound, settings[bound]);
    const { available, highest } = this.branchAt(key).figures(new Map());
    const room = limit === null ? -1n : bound === "min" ? available - limit : limit - highest;
    const amount =
      room > 0n && room < amountMax
        ? this.pick([room / 3n, room, room + 1n])
        : BigInt(this.random.below(3) * 20);
    const [own, outside]: AccountKey[] = [this.inside(key), `${currencyOf(key)} capital`];
    const debits = book.growsByDebit(key) === (bound === "max");
    return debits !== this.random.chance(0.2)
      ? { debit: own!, credit: outside!, amount }
      : { debit: outside!, credit: own!, amount };
  }

  /**
   * Replaces the entry by one that concerns such a name.
   * @param moved - Accounts of the earlier entries of its list.
   */
  aim(entry: Entry, moved: readonly AccountKey[]): void {
    const { book, random } = this;
    const isLimited = (key: AccountKey) => limitsBranch(book.settingsOf(nameOf(key)));
    const ofList = [...book.limitedAbove(moved), ...moved.filter(isLimited)];
    const key: AccountKey = this.pick(ofList) ?? `${+random.chance(0.1)} ${this.bound()}`;
    const line = this.towardsBound(key);
    Object.assign(entry, { ...blankEntry, key: entry.key, lines: [line] });
    entry.hold = random.chance(0.3);
    if (entry.hold) entry.seconds = this.pick([0, 1, 3, 20]);
    const variant = random.below(10);
    if (variant === 0) {
      entry.lines = [{ ...line, amount: line.amount | 256n }, this.towardsBound(key)];
      entry.forces = accountsOf([line]).map((one) => ({ name: nameOf(one), past: 3 }));
    } else if (variant === 1) {
      const [debit, credit] = [this.inside(key), this.inside(key)];
      if (debit !== credit) entry.lines.push({ debit, credit, amount: line.amount });
    } else if (variant < 5) this.stopAtFloor(entry, key);
  }

  /** Two lines take from the name's own account. The first may stay within the branch. */
  private stopAtFloor(entry: Entry, key: AccountKey): void {
    const { book, random } = this;
    const upTo = book.growsByDebit(key) ? "credit" : "debit";
    const outside: AccountKey = `${currencyOf(key)} capital`;
    const figures = [this.branchAt(key).available(new Map()), book.figures(key).available];
    const floor = this.pick(figures) - BigInt(random.below(40));
    if (floor < -amountMax || floor > amountMax) return;
    const first = this.pick([outside, outside, this.inside(key)]);
    const others = [first === key ? outside : first, outside].slice(0, random.range(1, 2));
    entry.lines = others.map((other) => ({ debit: other, credit: other, [upTo]: key, amount: 0n }));
    entry.asks = others.map(() => ({ ...plainAsk, upTo, amount: 25n, floor }));
    if (random.chance(0.3)) entry.free = [{ kind: sidesKind, content: [3] }];
  }
}
