/**
 * The reference model of books: docs/protocol/books.md in Maps and bigint, with no code from src/. It predicts every
 * reply to a write byte for byte, and adds the plain rows to its reference ledger. A read has many right answers, so
 * reads.ts judges one instead.
 *
 * This file has the state, and what is stored. rules.ts decides entries, and posts.ts and writes.ts execute requests.
 *
 * A stored record lists its own fields before a spread. In V8, `{ ...record, added }` gives each object a
 * hidden class of its own, which makes every pass over a large book many times slower.
 */
import type { ReferenceLedger } from "../ledger.ts";
import { makeAccount, makeTransfer } from "../make.ts";
import { AccountFlag, TransferFlag } from "../records.ts";
import {
  anyWord,
  type Book,
  type Booked,
  lineageOf,
  movedBy,
  namedBy,
  noTotals,
  outcomes,
  pendingOf,
  postedBy,
  type Resolved,
  recordKinds,
  type Stored,
  settlesForced,
} from "./book.ts";
import { type lawSituations, requireLaws } from "./laws.ts";
import { encodeRemainder } from "./refunds.ts";
import { sumsAbove } from "./shared.ts";
import {
  type AccountKey,
  accountsOf,
  amounts,
  cellsOf,
  currencyOf,
  encodeEntry,
  encodeMovements,
  isPart,
  listWord,
  nameOf,
  type Status,
  text,
  unmarked,
  wide,
} from "./wire.ts";

export const idAt = (time: bigint): bigint =>
  (time << 64n) + (0x626f_6f6bn << 32n) + BigInt.asUintN(32, time);

export interface NewRecord {
  readonly kind: Stored["kind"];
  readonly content: number[];
  readonly poster?: string;
  readonly derived?: number[];
  readonly day?: number;
  readonly target?: Stored | undefined;
  readonly sequence?: number;
  readonly detail?: number;
  readonly postings?: number;
}

/** When a record is written. That of an entry in a list also has the list's first time, and its `listWord`. */
interface Occasion {
  readonly time: bigint;
  readonly since?: bigint;
  readonly place?: number;
}

export function sizeOf({ content, poster = "", derived = [] }: NewRecord): number {
  return 16 + content.length + text(poster).length + derived.length;
}

function chainOf(target: Booked, { entry }: Resolved): Booked[] {
  return isPart(entry) ? target.parts : target.followers;
}

/** What even the short runs of the simulator reach with lists and branches. */
export const markSituations = [
  "marked below level 6",
  "list booked",
  "list repeated",
  "list partly repeated",
  "list refused after its first entry",
  "list without room",
  "list with a duplicate",
  "broken list",
  "list moves an account twice",
  "list moves an account that it opened",
  "list with a link",
  "moment inside a list",
  "branch with both sides",
  "branch with holds",
  "branch with the most accounts",
  "branch without a rule",
  "branch with an account that its list opened",
  "stopped at the floor of a branch",
  "unguarded",
  "side below level 7",
  "branch on a stated side",
  "branch with incoming holds",
  "refused as backwards",
] as const;

/** What tests want a workload to reach, beside statuses and outcomes. */
export const situations = [
  "backdated",
  "cut short",
  "id taken",
  "capture",
  "release",
  "capture-part",
  "release-part",
  "increase",
  "part of a hold of level 4",
  "expiry after a part",
  "stopped at a floor",
  "booked a rest",
  "forced past a limit",
  "forced past a freeze",
  "forced hold not diverted",
  "entry with its own poster",
  "frozen from above",
  "release in a locked period",
  "extended below level 5",
  "list is late after itself",
  ...markSituations,
] as const;

export const bundleSituations = [
  "bundle of several books",
  "bundle cut short",
  "section held back",
] as const;

export const sharedSituations = [
  "count is incomplete",
  "count visits an account with holds",
  "count begins again",
  "entry during a count",
  "pattern in force after a count",
  "pattern in force too early",
  "shared carried over a chart",
  "shared carried over settings",
  "shared hidden from a reader",
  "sums read",
  "refused by a sum",
  "refused by a sum's own limit",
  "refused by a sum after its list moved it",
  "hold not diverted past a sum",
  "forced past a sum",
  "passed beyond a sum's limit",
  "expiry in a sum",
  "guard on a sum",
  "line limited by a sum",
  "guard on a sum of over 48 accounts",
] as const;

/** Those of level 9. */
export const branchSituations = [
  "zero passes a freeze",
  "frozen by a name above",
  "old field keeps its meaning",
  "branch inferred",
  "limit counts older accounts",
  "limit counts again",
  "count lacks room",
  "name's sum begins with its own account",
  "refused by a name's sum",
  "refused by a name's sum after its list moved it",
  "forced past a name's sum",
  "expiry in a name's sum",
  "stopped by the accounts below",
  "exact line above other accounts",
] as const;

export const refundSituations = [
  "bounce gives back",
  "bounce is taken again",
  "refund after a bounce",
  "refused above its target",
  "refused by an item",
  "refused as short",
  "reversal of an old bounce",
  "list changes an entry twice",
] as const;

type Situation = (
  | typeof situations
  | typeof bundleSituations
  | typeof sharedSituations
  | typeof branchSituations
  | typeof refundSituations
  | typeof lawSituations
)[number];

/** What booking an entry would do. */
export function planOf(book: Book, resolved: Resolved, day: number, poster: string) {
  const { entry, target, accounts, released, outcome, left } = resolved;
  const moved = movedBy(resolved);
  const after = book.totalsAfter(resolved);
  const posted = new Set(accountsOf(postedBy(resolved)));
  const mark =
    outcome === "adjusted" ? [+(settlesForced(resolved) || entry.forces.length > 0)] : [];
  const { remainders = [] } = resolved;
  const content = encodeEntry(unmarked(entry));
  const moves = target ? encodeMovements(resolved) : [];
  const padding = -sizeOf({ kind: "entry", content, poster, derived: moves }) & 31;
  const rests = remainders.flatMap((one) => encodeRemainder(one, one.owner.rests.length + 1));
  const zeros = new Array<number>(rests.length > 0 ? padding : 0).fill(0);
  const record: NewRecord = {
    kind: outcome === "expired" ? "expiry" : "entry",
    content,
    poster,
    day,
    target,
    derived: target ? moves.concat(mark, zeros, rests, amounts(...left)) : [],
    sequence: target ? chainOf(target, resolved).length + 1 : 0,
    detail: outcomes.indexOf(outcome) + 65_536 * remainders.length,
    postings: moved.length,
  };
  return {
    book,
    resolved,
    day,
    record,
    moved,
    after,
    posted,
    transfers: released.length + postedBy(resolved).length + pendingOf(resolved).length,
    opened: moved.filter((key) => book.state(key) === undefined),
    sums: book.newSums(resolved),
    nameSums: book.newNameSums(resolved),
    late: [...posted].filter((key) => day < (book.state(key)?.latestDay ?? 0)),
    totals: ([] as number[]).concat(
      ...moved.map((key) => {
        const totals = after.get(key)!;
        return [
          book.code(key) + 256 * accounts.indexOf(key),
          ...amounts(book.figures(key, totals).held, totals.debits, totals.credits),
        ];
      }),
    ),
  };
}
export type Plan = ReturnType<typeof planOf>;

export class ReferenceBooks {
  readonly byName = new Map<string, Book>();
  readonly claimedLedgers = new Set<number>();
  /** Entries and expiries of all books, in order. */
  readonly booked: Booked[] = [];
  readonly openHolds = new Set<Booked>();
  /** How often each thing has happened, so that tests can tell what a workload reaches. */
  readonly seen = new Map<string, number>();
  /** The format level. Set it when the ledger's is raised, or is not the latest. */
  level = 9;
  /** The expiry step of this op has left an overdue hold. */
  skipsEntries = false;
  /** The time of the newest record. */
  moment = 0n;
  cells = 0;
  postings = 0;
  /** The accounts and sums that entries have added. */
  accounts = 0;

  constructor(readonly ledger: ReferenceLedger) {}

  count(what: Status | Booked["outcome"] | Situation): void {
    this.seen.set(what, (this.seen.get(what) ?? 0) + 1);
  }

  store(book: Book, { time, since = time, place = 0 }: Occasion, record: NewRecord): Stored {
    const {
      kind,
      content,
      poster = "",
      derived = [],
      day = 0,
      target,
      sequence = 0,
      detail = 0,
      postings = 0,
    } = record;
    const words = [
      recordKinds.indexOf(kind) + 1,
      sizeOf(record),
      book.number,
      day,
      ...wide(time),
      ...wide(target?.row ?? 0),
      sequence,
      detail,
      anyWord,
      anyWord,
      ...wide(this.postings),
      postings + place,
      content.length,
    ].concat(content, text(poster), derived);
    const stored = { kind, time, since, day, row: this.cells, words };
    book.records.push(stored);
    this.moment = time;
    this.cells += cellsOf(words.length);
    this.postings += postings;
    return stored;
  }

  /** @param since - The time of the first entry of its list. */
  book(plan: Plan, time: bigint, since = time): void {
    const { book, resolved, day, moved, opened, totals } = plan;
    const when = { time, since, place: listWord(resolved.entry) };
    const firstTime = time + 1n - BigInt(plan.transfers + opened.length);
    for (const key of moved) {
      if (opened.includes(key)) this.open(book, key, when, firstTime + BigInt(opened.indexOf(key)));
      if (plan.late.includes(key)) this.backdate(book.accounts.get(key)!.lateDays, day);
    }
    for (const key of plan.sums) book.sums.add(key);
    for (const key of plan.nameSums) book.nameSums.add(key);
    if (plan.nameSums.some((key) => book.totals(key) !== noTotals))
      this.count("name's sum begins with its own account");
    this.accounts += opened.length + plan.sums.length + plan.nameSums.length;
    const booked: Booked = {
      book,
      totals,
      level: this.level,
      followers: [],
      parts: [],
      rests: [],
      ...this.store(book, when, plan.record),
      ...resolved,
    };
    for (const [at, key] of moved.entries()) {
      const row = this.postings - moved.length + at;
      const account = book.accounts.get(key)!;
      const [before, after, posts] = [book.totals(key), plan.after.get(key)!, plan.posted.has(key)];
      account.postings.push({
        of: booked,
        row,
        posts,
        after,
        debit: after.debits - before.debits,
        credit: after.credits - before.credits,
      });
      if (posts) account.latestDay = Math.max(account.latestDay, day);
    }
    for (const key of namedBy(resolved)) book.accounts.get(key)!.freezes = book.freezes;
    const { entry, target } = resolved;
    if (booked.kind === "entry") {
      book.entries.set(entry.key, booked);
      book.history.push(booked);
    }
    if (entry.hold) this.openHolds.add(booked);
    this.addTransfers(booked);
    if (target && !isPart(entry)) this.openHolds.delete(target);
    if (target) chainOf(target, resolved).push(booked);
    for (const one of resolved.remainders ?? []) one.owner.rests.push({ since, ...one });
    requireLaws(booked, (situation) => this.count(situation));
    this.booked.push(booked);
    this.countBooked(booked);
  }

  private countBooked({ book, accounts, entry, target, outcome, remainders = [] }: Booked): void {
    this.count(outcome);
    if (remainders.length > 1) this.count("bounce gives back");
    if (remainders.length > 2) this.count("bounce is taken again");
    if (remainders.at(-1)?.owner.entry.reverses) this.count("reversal of an old bounce");
    if (entry.reverses && target!.followers.some((one) => one.rests.length > 0))
      this.count("refund after a bounce");
    if (outcome === "expired" && sumsAbove(book, accounts).length > 0)
      this.count("expiry in a sum");
    if (outcome === "expired" && book.limitedAbove(accounts).length > 0)
      this.count("expiry in a name's sum");
    if (book.count?.isComplete === false) this.count("entry during a count");
    if (entry.action !== "") this.count(entry.action);
    if (entry.size > 0 && target) this.count("list with a link");
    if (entry.unguarded && entry.expectations.length > 0) this.count("unguarded");
    if (isPart(entry) && target!.level < 5) this.count("part of a hold of level 4");
    if (outcome === "expired" && target!.parts.length > 0) this.count("expiry after a part");
    for (const [at, { upTo, of, amount }] of entry.asks.entries()) {
      const got = entry.lines[at]!.amount;
      if (upTo !== "" && got > 0n && got < amount) this.count("stopped at a floor");
      if (of === "rest" && got > 0n) this.count("booked a rest");
    }
  }

  /** The ledger stores sums here, with a branch for each bit in which the day first differs from another. */
  private backdate(days: Set<number>, day: number): void {
    const branches = new Set([...days.add(day)].map((other) => Math.clz32(other ^ day))).size - 1;
    this.cells += cellsOf(12 + 10 * branches);
    this.count("backdated");
  }

  private open(book: Book, key: AccountKey, when: Occasion, timestamp: bigint): void {
    const name = nameOf(key);
    if (!book.settings.has(name)) {
      const first = this.store(book, when, {
        kind: "settings",
        content: [...text(name), ...text("{}")],
      });
      book.settings.set(name, [{ settings: {}, ...first }]);
    }
    const stored = this.store(book, when, {
      kind: "account",
      content: text(name),
      detail: currencyOf(key),
    });
    const id = idAt(timestamp);
    book.accounts.set(key, {
      id,
      postings: [],
      latestDay: 0,
      lateDays: new Set(),
      freezes: 0,
      ...stored,
    });
    for (const above of lineageOf(key))
      if (!book.branches.get(above)?.push(key)) book.branches.set(above, [key]);
    const flags = AccountFlag.history | AccountFlag.closed;
    this.ledger.addBookAccount(
      makeAccount(id, {
        ledger: book.ledgers[currencyOf(key)]!,
        code: book.code(key),
        flags,
        timestamp,
      }),
    );
  }

  /** Before it joins a chain of its target. */
  private addTransfers(booked: Booked): void {
    const { book, target, released, time } = booked;
    const unheld = [...released, ...postedBy(booked)];
    const chain = [...unheld, ...pendingOf(booked)];
    const holder = target?.parts.at(-1) ?? target;
    for (const [at, { debit, credit, amount }] of chain.entries()) {
      const timestamp = time - BigInt(chain.length - 1 - at);
      const voids = at < released.length;
      const flag = voids
        ? TransferFlag.voidPendingTransfer
        : at < unheld.length
          ? 0
          : TransferFlag.pending;
      this.ledger.addBookTransfer(
        makeTransfer(
          idAt(timestamp),
          book.accounts.get(debit)!.id,
          book.accounts.get(credit)!.id,
          amount,
          {
            pending_id: voids ? idAt(holder!.time - BigInt(released.length - 1 - at)) : 0n,
            user_data_64: time,
            ledger: book.ledgers[currencyOf(debit)]!,
            flags: flag | (timestamp < time ? TransferFlag.linked : 0),
            timestamp,
          },
        ),
      );
    }
  }
}
