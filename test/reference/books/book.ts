/** What the reference model knows of one book. Its lists only grow, so the book at any moment is a filter by time. */
import { type Chart, type Rule, ruleOf, type Settings, types } from "./chart.ts";
import {
  type AccountKey,
  accountsOf,
  type Entry,
  type Line,
  type Movements,
  nameOf,
} from "./wire.ts";

/** In the order of their numbers, from 1. */
export const recordKinds = ["entry", "expiry", "chart", "lock", "settings", "account"] as const;
/** From 0. */
export const outcomes = [
  "none",
  "settled",
  "released",
  "expired",
  "partly_reversed",
  "reversed",
] as const;
/** Stands for a word that the model does not predict. */
export const anyWord = -1;

export interface Stored {
  readonly kind: (typeof recordKinds)[number];
  readonly time: bigint;
  readonly day: number;
  /** Its first cell. */
  readonly row: number;
  readonly words: number[];
}

/** An entry with the movements that its link gives it. */
export interface Resolved extends Movements {
  readonly entry: Entry;
  readonly target?: Booked;
  readonly outcome: (typeof outcomes)[number];
  /** The lines of the hold that it ends. */
  readonly released: Line[];
  /** What a reversal leaves of each line of its target. */
  readonly left: bigint[];
}

export interface Booked extends Stored, Resolved {
  readonly book: Book;
  readonly followers: Booked[];
  /** The totals of its accounts right after it, as replies have them. */
  readonly totals: number[];
}

export const noTotals = { debits: 0n, credits: 0n, debitsHeld: 0n, creditsHeld: 0n };
export type Totals = typeof noTotals;

export interface Posting {
  readonly of: Booked;
  readonly row: number;
  /** It does more than hold or release. */
  readonly posts: boolean;
  readonly debit: bigint;
  readonly credit: bigint;
  readonly after: Totals;
}

export interface BookAccount extends Stored {
  readonly id: bigint;
  readonly postings: Posting[];
  /** The latest day that it has posted on, and the days of postings that came after a later one. */
  latestDay: number;
  readonly lateDays: Set<number>;
}

export const isUnder = (name: string, ancestor: string): boolean =>
  ancestor === "" || `${name}:`.startsWith(`${ancestor}:`);
export const sum = (values: readonly bigint[]): bigint => values.reduce((a, b) => a + b, 0n);

export function knownAt<T extends Stored>(moment: bigint, records: Iterable<T> = []): T[] {
  return [...records].filter(({ time }) => time <= moment);
}

/** The accounts that have a line, or had one in the hold. */
export function movedBy({ accounts, lines, released }: Resolved): AccountKey[] {
  const moved = new Set(accountsOf([...lines, ...released]));
  return accounts.filter((key) => moved.has(key));
}

export class Book {
  readonly records: Stored[] = [];
  readonly charts: (Stored & { chart: Chart; rules: Map<string, Rule | undefined> })[] = [];
  readonly locks: Stored[] = [];
  readonly settings = new Map<string, (Stored & { settings: Settings })[]>();
  readonly entries = new Map<string, Booked>();
  readonly accounts = new Map<AccountKey, BookAccount>();
  ledgers: number[] = [];

  constructor(readonly number: number) {}

  get chart(): Chart {
    return this.charts.at(-1)!.chart;
  }

  get lockedThrough(): number {
    return this.locks.at(-1)?.day ?? 0;
  }

  rule(name: string): Rule | undefined {
    const { chart, rules } = this.charts.at(-1)!;
    if (!rules.has(name)) rules.set(name, ruleOf(chart, name));
    return rules.get(name);
  }

  /** The code of its plain account. */
  code(key: AccountKey): number {
    return types.indexOf(this.rule(nameOf(key))?.type ?? "asset") + 1;
  }

  growsByDebit(key: AccountKey): boolean {
    return this.code(key) <= 2;
  }

  version(key: AccountKey): bigint {
    return this.accounts.get(key)?.postings.at(-1)?.of.time ?? 0n;
  }

  totals(key: AccountKey): Totals {
    return this.accounts.get(key)?.postings.at(-1)?.after ?? noTotals;
  }

  totalsAfter({ entry, accounts, lines, released }: Resolved): Map<AccountKey, Totals> {
    const after = new Map(accounts.map((key) => [key, { ...this.totals(key) }]));
    for (const { debit, credit, amount } of released) {
      after.get(debit)!.debitsHeld -= amount;
      after.get(credit)!.creditsHeld -= amount;
    }
    for (const { debit, credit, amount } of lines) {
      after.get(debit)![entry.hold ? "debitsHeld" : "debits"] += amount;
      after.get(credit)![entry.hold ? "creditsHeld" : "credits"] += amount;
    }
    return after;
  }

  figures(key: AccountKey, { debits, credits, debitsHeld, creditsHeld } = this.totals(key)) {
    const [posted, held, coming] = this.growsByDebit(key)
      ? [debits - credits, creditsHeld, debitsHeld]
      : [credits - debits, debitsHeld, creditsHeld];
    return { held, available: posted - held, highest: posted + coming };
  }

  postings(key: AccountKey, moment: bigint): Posting[] {
    return this.accounts.get(key)?.postings.filter(({ of }) => of.time <= moment) ?? [];
  }

  /** Debits and credits. */
  postedThrough(key: AccountKey, moment: bigint, day: number): [bigint, bigint] {
    const postings = this.postings(key, moment).filter(({ of }) => of.day <= day);
    return [sum(postings.map(({ debit }) => debit)), sum(postings.map(({ credit }) => credit))];
  }
}
