/** What the reference model knows of one book. Its lists only grow, so the book at any moment is a filter by time. */
import {
  type Chart,
  covers,
  limitsBranch,
  type Rule,
  ruleOf,
  type Settings,
  types,
} from "./chart.ts";
import { type Count, sumsAbove } from "./shared.ts";
import {
  type AccountKey,
  accountsOf,
  type Entry,
  type Line,
  type Movements,
  nameOf,
  onlyAdjusts,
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
  "adjusted",
] as const;
/** Stands for a word that the model does not predict. */
export const anyWord = -1;

export interface Stored {
  readonly kind: (typeof recordKinds)[number];
  readonly time: bigint;
  /** The first moment that sees it: its time, or that of the first entry of its list. */
  readonly since: bigint;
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
  /** What the hold that it settles has held until now. */
  readonly released: Line[];
  /** What a reversal or a part leaves of each line of its target. */
  readonly left: bigint[];
  /** Of a reversal that nets: one for each entry that it changes, from its target upwards. */
  readonly remainders?: readonly Remainder[];
}

/** What reversals have left of an entry (docs/protocol/books.md §5). */
export interface Remainder {
  readonly owner: Booked;
  /** By line. */
  readonly left: readonly bigint[];
  readonly named: readonly bigint[];
  readonly unknown: readonly boolean[];
  readonly hasBounced: boolean;
}

export interface Booked extends Stored, Resolved {
  readonly book: Book;
  /** The format level at which it was booked. */
  readonly level: number;
  readonly followers: Booked[];
  readonly parts: Booked[];
  /** Its own remainders, each with the first moment that sees it. */
  readonly rests: (Remainder & { readonly since: bigint })[];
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
  /** The book's `freezes` when a line last named it. That decides only the work of a request. */
  freezes: number;
}

/** One version of the chart, with the answers that it has given so far. */
interface StoredChart extends Stored {
  readonly chart: Chart;
  readonly rules: Map<string, Rule | undefined>;
  readonly codes: Map<AccountKey, number>;
}

/** All that the next entry depends on. */
interface AccountState extends Pick<BookAccount, "latestDay" | "freezes"> {
  readonly totals: Totals;
  readonly version: bigint;
}

export const isUnder = (name: string, ancestor: string): boolean =>
  ancestor === "" ||
  name === ancestor ||
  (name[ancestor.length] === ":" && name.startsWith(ancestor));
export const sum = (values: readonly bigint[]): bigint => values.reduce((a, b) => a + b, 0n);

export function knownAt<T extends Stored>(moment: bigint, records: Iterable<T> = []): T[] {
  return [...records].filter(({ since }) => since <= moment);
}

/** What a hold reserves after these of its parts. */
export function heldBy({ lines }: Booked, parts: readonly Resolved[]): Line[] {
  return lines.map((line, at) => ({ ...line, amount: parts.at(-1)?.left[at] ?? line.amount }));
}

/** Whether a hold has `force`, or one of its parts so far. */
export function isForcedHold(hold: Booked): boolean {
  return [hold, ...hold.parts].some(({ entry }) => entry.forces.length > 0);
}

export function settlesForced({ entry, target }: Resolved): boolean {
  return entry.settles && isForcedHold(target!);
}

/** The lines that move money. */
export function postedBy({ entry, lines }: Resolved): Line[] {
  return entry.hold || onlyAdjusts(entry) ? [] : lines;
}

/** The lines that become pending transfers. */
export function pendingOf(resolved: Resolved): Line[] {
  if (resolved.outcome === "adjusted") return heldBy(resolved.target!, [resolved]);
  return resolved.entry.hold ? resolved.lines : [];
}

/** The accounts that a freeze can refuse. */
export function namedBy({ entry, lines }: Resolved): AccountKey[] {
  return entry.action === "release-part" ? [] : accountsOf(lines);
}

/** From the first part of the name to all of it. */
export function lineageOf(name: string): string[] {
  return name.split(":").map((_, at, parts) => parts.slice(0, at + 1).join(":"));
}

/** The accounts that have a line, or had one in the hold. */
export function movedBy({ accounts, lines, released }: Resolved): AccountKey[] {
  const moved = new Set(accountsOf([...lines, ...released]));
  return accounts.filter((key) => moved.has(key));
}

export class Book {
  readonly records: Stored[] = [];
  readonly charts: StoredChart[] = [];
  readonly locks: Stored[] = [];
  readonly settings = new Map<string, (Stored & { settings: Settings })[]>();
  readonly entries = new Map<string, Booked>();
  /** The same entries, oldest first. The newest of a Map can only be reached through all others. */
  readonly history: Booked[] = [];
  readonly accounts = new Map<AccountKey, BookAccount>();
  /** The open accounts at and below each name, oldest first. */
  readonly branches = new Map<string, AccountKey[]>();
  /** While a list is judged: the accounts as its entries so far would leave them. */
  readonly supposed = new Map<AccountKey, AccountState>();
  /** The branches that an account has joined. It decides only the room and the work of a request. */
  readonly sums = new Set<AccountKey>();
  /** The same for the names whose settings limit their branch, or did. */
  readonly nameSums = new Set<AccountKey>();
  /** Null until a count has seen the chart's newest pattern. */
  count: Count | null = null;
  ledgers: number[] = [];
  /** How often accounts had to look at the names above them again. */
  freezes = 0;

  constructor(
    readonly number: number,
    /** Has the format level. */
    readonly ledger = { level: 0 },
  ) {}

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

  /** The types of the rules that spell out this name or match one below it. */
  typesBelow(name: string): Rule["type"][] {
    const parts = name.split(":");
    return Object.entries(this.chart.accounts)
      .filter(([pattern]) =>
        parts.every((part, index) => [part, "*"].includes(pattern.split(":")[index]!)),
      )
      .map(([, { type }]) => type);
  }

  isGroup(name: string): boolean {
    return this.typesBelow(name).length > 0;
  }

  isMixed(name: string): boolean {
    const sides = new Set(this.typesBelow(name).map((type) => types.indexOf(type) < 2));
    return this.rule(name) === undefined && sides.size === 2;
  }

  settingsOf(name: string): Settings {
    return this.settings.get(name)?.at(-1)?.settings ?? {};
  }

  /** The shortest name whose `frozenBelow` covers this one, or whose `frozen` does from above. */
  frozenBranch(name: string): string | undefined {
    return lineageOf(name).find((above) => {
      const settings = this.settingsOf(above);
      return settings.frozenBelow || (above !== name && covers(settings, "frozen"));
    });
  }

  /** The names above these accounts whose settings limit their branch. Those of each account begin with the narrowest. */
  limitedAbove(accounts: readonly AccountKey[]): AccountKey[] {
    const above = accounts.flatMap((key) => lineageOf(key).slice(0, -1).reverse() as AccountKey[]);
    return [...new Set(above)].filter((key) => limitsBranch(this.settingsOf(nameOf(key))));
  }

  /** The open accounts below a name, in all currencies. */
  accountsBelow(name: string): AccountKey[] {
    return [...this.accounts.keys()].filter((key) => nameOf(key).startsWith(`${name}:`));
  }

  /** The code of its plain account. */
  code(key: AccountKey): number {
    const { codes } = this.charts.at(-1)!;
    let code = codes.get(key);
    if (code === undefined) {
      code = types.indexOf(this.rule(nameOf(key))?.type ?? "asset") + 1;
      codes.set(key, code);
    }
    return code;
  }

  growsByDebit(key: AccountKey): boolean {
    return this.code(key) <= 2;
  }

  /** Undefined if the account is not open. */
  state(key: AccountKey): AccountState | undefined {
    const account = this.accounts.get(key);
    if (account === undefined || this.supposed.has(key)) return this.supposed.get(key);
    const { latestDay, freezes, postings } = account;
    const last = postings.at(-1);
    return { latestDay, freezes, totals: last?.after ?? noTotals, version: last?.of.time ?? 0n };
  }

  /** Lets the later entries of a list see this one. */
  suppose(resolved: Resolved, day: number, time: bigint): void {
    const after = this.totalsAfter(resolved);
    const [posted, named] = [new Set(accountsOf(postedBy(resolved))), new Set(namedBy(resolved))];
    for (const key of movedBy(resolved)) {
      const { latestDay = 0, freezes = 0 } = this.state(key) ?? {};
      this.supposed.set(key, {
        totals: after.get(key)!,
        version: time,
        latestDay: posted.has(key) ? Math.max(latestDay, day) : latestDay,
        freezes: named.has(key) ? this.freezes : freezes,
      });
    }
  }

  /** The sums that the entry would add. */
  newSums(resolved: Resolved): AccountKey[] {
    const opened = movedBy(resolved).filter((key) => this.state(key) === undefined);
    const sums = sumsAbove(this, opened).filter((key) => !this.sums.has(key));
    const openedByList = [...this.supposed.keys()].filter((key) => !this.accounts.has(key));
    return sums.filter((key) => !openedByList.some((account) => isUnder(account, key)));
  }

  /** The same for the sums of names, which only an account below the name begins. */
  newNameSums(resolved: Resolved): AccountKey[] {
    const opened = movedBy(resolved).filter((key) => this.state(key) === undefined);
    const planned = this.limitedAbove([...this.supposed.keys()]);
    return this.limitedAbove(opened).filter(
      (key) => !this.nameSums.has(key) && !planned.includes(key),
    );
  }

  version(key: AccountKey): bigint {
    return this.state(key)?.version ?? 0n;
  }

  totals(key: AccountKey): Totals {
    return this.state(key)?.totals ?? noTotals;
  }

  totalsAfter(resolved: Resolved): Map<AccountKey, Totals> {
    const { accounts, released } = resolved;
    const after = new Map(accounts.map((key) => [key, { ...this.totals(key) }]));
    for (const { debit, credit, amount } of released) {
      after.get(debit)!.debitsHeld -= amount;
      after.get(credit)!.creditsHeld -= amount;
    }
    for (const { debit, credit, amount } of postedBy(resolved)) {
      after.get(debit)!.debits += amount;
      after.get(credit)!.credits += amount;
    }
    for (const { debit, credit, amount } of pendingOf(resolved)) {
      after.get(debit)!.debitsHeld += amount;
      after.get(credit)!.creditsHeld += amount;
    }
    return after;
  }

  figures(key: AccountKey, { debits, credits, debitsHeld, creditsHeld } = this.totals(key)) {
    const { posted, held, coming } = this.growsByDebit(key)
      ? { posted: debits - credits, held: creditsHeld, coming: debitsHeld }
      : { posted: credits - debits, held: debitsHeld, coming: creditsHeld };
    return { held, coming, available: posted - held, highest: posted + coming };
  }

  postings(key: AccountKey, moment: bigint): Posting[] {
    return this.accounts.get(key)?.postings.filter(({ of }) => of.since <= moment) ?? [];
  }

  /** Debits and credits. */
  postedThrough(key: AccountKey, moment: bigint, day: number): [bigint, bigint] {
    const postings = this.postings(key, moment).filter(({ of }) => of.day <= day);
    return [sum(postings.map(({ debit }) => debit)), sum(postings.map(({ credit }) => credit))];
  }
}
