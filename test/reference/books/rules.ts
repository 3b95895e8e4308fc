/** The rules for an entry (docs/protocol/books.md §2), as functions that change nothing. */
import {
  type Book,
  type Booked,
  heldBy,
  isUnder,
  movedBy,
  namedBy,
  postedBy,
  type Resolved,
  settlesForced,
  sum,
  type Totals,
} from "./book.ts";
import { Branch, backwards, branchOfLine, cut, guardedBy, ownBranchOfLine } from "./branches.ts";
import { boundOf, covers, limitsBranch } from "./chart.ts";
import { sharedBound, sumGrowsByDebit, sumsAbove } from "./shared.ts";
import {
  type AccountKey,
  accountsOf,
  amountMax,
  currencyOf,
  dayAt,
  type Entry,
  isAsked,
  isOfBranch,
  isPart,
  type Line,
  nameOf,
  type Status,
  second,
  statedByGuard,
} from "./wire.ts";

export interface Refusal {
  readonly status: Status;
  readonly isBackwards?: boolean;
  /** The line's two accounts have enough left, but not its item. */
  readonly isOfItem?: boolean;
  /** A reversal without lines would miss what an old bounce has taken back. */
  readonly isShort?: boolean;
  /** If a sum refuses: whether the entry leaves it worse only because it diverts a hold. */
  readonly ofSum?: { readonly diverts: boolean; readonly isOfName: boolean };
  readonly about?: {
    readonly account: AccountKey;
    readonly line: number;
    readonly figures: bigint[];
  };
}

export function dateFault(date: number, today: number, time: bigint): Status | null {
  if (date > today || date > dayAt(time, 15)) return "future_date";
  return date === 0 && (today < dayAt(time, -13) || today > dayAt(time, 15)) ? "clock_skew" : null;
}

export function deadlineOf({ time, entry }: Booked): bigint {
  return entry.seconds === 0 ? 2n ** 64n : time + BigInt(entry.seconds) * second;
}

export function resolve(
  entry: Entry,
  target: Booked | undefined,
  time: bigint,
): Resolved | Refusal {
  const { accounts, lines } = entry;
  if (entry.link === "") return { entry, accounts, lines, outcome: "none", released: [], left: [] };
  if (target === undefined) return { status: "entry_not_found" };
  if (entry.reverses) return reverse(entry, target);
  if (!target.entry.hold) return { status: "not_a_hold" };
  if (target.followers[0]?.kind === "entry") return { status: "hold_ended" };
  if (time >= deadlineOf(target)) return { status: "hold_expired" };
  return isPart(entry) ? adjust(entry, target) : settle(entry, target);
}

export function accountsOfBoth(entry: Entry, target: Booked): AccountKey[] {
  return [...new Set([...entry.accounts, ...accountsOf(target.lines)])];
}

export function settle(entry: Entry, target: Booked): Resolved {
  const released = heldBy(target, target.parts);
  const lines = entry.hasLines ? entry.lines : released;
  const outcome = lines.length > 0 ? "settled" : "released";
  return {
    entry,
    target,
    accounts: accountsOfBoth(entry, target),
    lines,
    outcome,
    released,
    left: [],
  };
}

function between(open: readonly Line[], { debit, credit }: Line): Line[] {
  return open.filter((source) => source.debit === debit && source.credit === credit);
}

/** Lowers the amounts of `open`. */
function take(open: Line[], lines: readonly Line[], status: Status): Refusal | null {
  for (const [line, { debit, amount }] of lines.entries()) {
    const sources = between(open, lines[line]!);
    const most = sum(sources.map((source) => source.amount));
    if (sources.length === 0 || amount > most)
      return { status, about: { account: debit, line, figures: [amount, most] } };
    let wanted = amount;
    for (const source of sources) {
      const rest = source.amount - wanted;
      [source.amount, wanted] = rest < 0n ? [0n, -rest] : [rest, 0n];
    }
  }
  return null;
}

/** Raises the amounts of `open`. */
function add(open: Line[], lines: readonly Line[]): Refusal | null {
  for (const [line, { debit, amount }] of lines.entries()) {
    const [first] = between(open, lines[line]!);
    const about = { account: debit, line, figures: [amount, 0n] };
    if (first === undefined) return { status: "exceeds_hold", about };
    first.amount += amount;
    if (first.amount > amountMax) return { status: "overflow", about };
  }
  return null;
}

function adjust(entry: Entry, target: Booked): Resolved | Refusal {
  if (target.parts.length >= 1000) return { status: "too_many_parts" };
  const open = heldBy(target, target.parts);
  const refusal =
    entry.action === "increase" ? add(open, entry.lines) : take(open, entry.lines, "exceeds_hold");
  const left = open.map(({ amount }) => amount);
  return refusal ?? { ...settle(entry, target), outcome: "adjusted", left };
}

/** The entry with the amounts that its lines get. A copy has them already. */
export function workOut(book: Book, resolved: Resolved): Resolved {
  const { entry } = resolved;
  if (entry.asks.length === 0 || entry.copied) return resolved;
  const lines: Line[] = [];
  let missing = 0n;
  for (const [at, ask] of entry.asks.entries()) {
    const line = entry.lines[at]!;
    const wanted = isAsked(ask)
      ? { amount: ask.amount, rest: missing, all: amountMax }[ask.of]
      : line.amount;
    let amount = wanted;
    if (ask.upTo !== "") {
      const key = line[ask.upTo];
      const totals = book.totalsAfter({ ...resolved, lines });
      const stopAt = (floor: bigint, available: bigint): void => {
        if (available - amount < floor) amount = available > floor ? available - floor : 0n;
      };
      const branch = branchOfLine(book, resolved, at);
      // A line that raises its account is refused, but a freeze comes first unless the line gets zero on the side that it lowers.
      const { debits, credits, debitsHeld, creditsHeld } = totals.get(key)!;
      stopAt(
        branch && ask.floor > 0n ? 0n : ask.floor,
        ask.upTo === "debit" ? credits - debits - debitsHeld : debits - credits - creditsHeld,
      );
      const limiting = branch
        ? new Branch(book, resolved, branch.key, ask.upTo === "credit")
        : ownBranchOfLine(book, resolved, at);
      if (limiting) stopAt(ask.floor, limiting.available(totals));
    }
    missing = wanted - amount;
    lines.push({ ...line, amount });
  }
  return { ...resolved, entry: { ...entry, lines }, lines };
}

function reverse(entry: Entry, target: Booked): Resolved | Refusal {
  const last = target.followers.at(-1);
  if (postedBy(target).length === 0) return { status: "not_posted" };
  if (last?.outcome === "reversed") return { status: "already_reversed" };
  if (entry.hasLines && target.followers.length >= 1000) return { status: "too_many_reversals" };
  const open = target.lines.map(({ debit, credit, amount }, at) => ({
    debit: credit,
    credit: debit,
    amount: last?.left[at] ?? amount,
  }));
  const lines = entry.hasLines
    ? entry.lines
    : open.filter(({ amount }) => amount > 0n).map((line) => ({ ...line }));
  const refusal = take(open, lines, "exceeds_original");
  if (refusal !== null) return refusal;
  const left = open.map(({ amount }) => amount);
  const outcome = sum(left) > 0n ? "partly_reversed" : "reversed";
  return {
    entry,
    target,
    accounts: accountsOfBoth(entry, target),
    lines,
    outcome,
    released: [],
    left,
  };
}

/** The accounts of the lines that do more than post what the hold that the entry ends has held. */
function divertedBy({ entry, lines, released }: Resolved): AccountKey[] {
  if (!entry.settles || isPart(entry)) return [];
  const total = (all: readonly Line[], line: Line) =>
    sum(between(all, line).map((one) => one.amount));
  const isCovered = (line: Line) =>
    !entry.hold &&
    between(released, line).length > 0 &&
    total(lines, line) <= total(released, line);
  return accountsOf(lines.filter((line) => !isCovered(line)));
}

/** The totals from which limits measure an entry. A forced hold counts only for lines that post what it holds. */
function totalsBefore(book: Book, resolved: Resolved): (key: AccountKey) => Totals | undefined {
  if (!settlesForced(resolved) || isPart(resolved.entry)) return () => undefined;
  const diverted = divertedBy(resolved);
  const afterRelease = book.totalsAfter({ ...resolved, lines: [] });
  return (key) => (diverted.includes(key) ? afterRelease.get(key) : undefined);
}

/** What a bound limits, added up from the branch's accounts and not cut. */
export function sumFigure(
  book: Book,
  resolved: Resolved,
  key: AccountKey,
  bound: "min" | "max",
  totalsOf: (account: AccountKey) => Totals | undefined,
  byDebit?: boolean,
): bigint {
  const { accounts, growsByDebit } = new Branch(book, resolved, key, byDebit);
  const shares = accounts.map((account) => {
    const { debits, credits, debitsHeld, creditsHeld } = totalsOf(account) ?? book.totals(account);
    const [posted, up, down] = growsByDebit
      ? [debits - credits, debitsHeld, creditsHeld]
      : [credits - debits, creditsHeld, debitsHeld];
    return bound === "min" ? posted - down : posted + up;
  });
  return sum(shares);
}

/** The limit that the settings of a name put on its branch, or null (§9.3). */
function nameBound(book: Book, key: AccountKey, bound: "min" | "max"): bigint | null {
  const settings = book.settingsOf(nameOf(key));
  return covers(settings, bound)
    ? boundOf(book.chart, currencyOf(key), bound, settings[bound])
    : null;
}

/** The sums that judge the entry, in order. A name without an account below it has none. */
function sumsOf(book: Book, resolved: Resolved): { key: AccountKey; isOfName: boolean }[] {
  const moved = movedBy(resolved);
  const others = () => [...book.supposed.keys(), ...moved];
  const hasSum = (key: AccountKey) =>
    limitsBranch(book.settingsOf(nameOf(key))) &&
    [...(book.branches.get(key) ?? []), ...others()].some(
      (one) => one !== key && isUnder(one, key),
    );
  const ofNames = new Set([...book.limitedAbove(moved), ...moved.filter(hasSum)]);
  return [
    ...sumsAbove(book, moved).map((key) => ({ key, isOfName: false })),
    ...[...ofNames].map((key) => ({ key, isOfName: true })),
  ];
}

/** The first limit on a sum that the entry breaks (§10 and §9.3). */
function judgeSums(
  book: Book,
  resolved: Resolved,
  isForced: (account: AccountKey) => boolean,
): Refusal | null {
  const { lines, released } = resolved;
  for (const { key, isOfName } of sumsOf(book, resolved)) {
    const byDebit = isOfName ? book.growsByDebit(key) : sumGrowsByDebit(book.chart, nameOf(key));
    const has = (account: AccountKey) => isUnder(account, key);
    const isWithin = ({ debit, credit }: Line) => has(debit) && has(credit);
    const diverts =
      divertedBy(resolved).some(has) && (settlesForced(resolved) || released.some(isWithin));
    const before = diverts ? book.totalsAfter({ ...resolved, lines: [] }) : new Map();
    const after = book.totalsAfter(resolved);
    for (const bound of ["min", "max"] as const) {
      const limit = (isOfName ? nameBound : sharedBound)(book, key, bound);
      if (limit === null) continue;
      const figure = (totalsOf: (account: AccountKey) => Totals | undefined) =>
        sumFigure(book, resolved, key, bound, totalsOf, byDebit);
      const isBeyond = (a: bigint, b: bigint) => (bound === "min" ? a < b : a > b);
      const earlier = figure((one) => before.get(one));
      const whole = figure((one) => after.get(one));
      const unforced = figure((one) => (isForced(one) ? before : after).get(one));
      if (![whole, unforced].every((end) => isBeyond(end, limit) && isBeyond(end, earlier)))
        continue;
      const side = byDebit === (bound === "max") ? "debit" : "credit";
      const line = lines.findIndex((one) => has(one[side]) && !isWithin(one));
      const present = figure(() => undefined);
      return {
        status: bound === "min" ? "below_minimum" : "above_maximum",
        about: { account: key, line, figures: [cut(whole), limit] },
        ofSum: { diverts: !isBeyond(whole, present), isOfName },
      };
    }
  }
  return null;
}

/** The first rule about accounts that the entry breaks. */
export function judge(
  book: Book,
  resolved: Resolved,
  forces = resolved.entry.forces,
): Refusal | null {
  const { entry, accounts, lines } = resolved;
  const after = book.totalsAfter(resolved);
  const settingsOf = (key: AccountKey) => book.settingsOf(nameOf(key));
  const isForced = (key: AccountKey, bit: number) =>
    forces.some(({ name, past }) => name === nameOf(key) && past & bit);
  const moves = ({ amount }: Line) => amount > 0n || book.ledger.level < 9;
  const named = new Set(namedBy({ ...resolved, lines: lines.filter(moves) }));
  const refuse = (
    status: Status,
    account: AccountKey,
    raises = false,
    figures = [0n, 0n],
  ): Refusal => {
    const side = book.growsByDebit(account) === raises ? "debit" : "credit";
    const counts = (line: Line) => status !== "account_frozen" || moves(line);
    const blamed = lines.findIndex((line) => counts(line) && line[side] === account);
    const line =
      blamed >= 0
        ? blamed
        : lines.findIndex((one) => counts(one) && accountsOf([one]).includes(account));
    return { status, about: { account, line, figures } };
  };
  const expectations = entry.unguarded ? [] : entry.expectations;
  const isOnlyBranch = (key: AccountKey) =>
    entry.expectations.some(({ account }) => account === key) &&
    expectations.every((one) => one.account !== key || isOfBranch(one)) &&
    !movedBy(resolved).includes(key);
  for (const key of accounts) {
    if (book.rule(nameOf(key)) === undefined) {
      if (isOnlyBranch(key) && book.isGroup(nameOf(key))) continue;
      return refuse("unknown_account", key);
    }
    const branch = book.frozenBranch(nameOf(key)) ?? "";
    if ((settingsOf(key).frozen || branch !== "") && named.has(key) && !isForced(key, 2))
      return refuse("account_frozen", key, false, [BigInt(Buffer.byteLength(branch)), 0n]);
  }
  for (const [line, { upTo }] of entry.asks.entries()) {
    if (upTo === "") continue;
    const account = lines[line]![upTo];
    const branch = branchOfLine(book, resolved, line);
    const sparesBranch =
      branch !== null &&
      (branch.growsByDebit !== book.growsByDebit(account) ||
        accountsOf([lines[line]!]).every((key) => branch.accounts.includes(key)));
    if (book.growsByDebit(account) === (upTo === "debit") || sparesBranch)
      return { status: "not_lowered", about: { account, line, figures: [0n, 0n] } };
  }
  for (const { account, flags, version } of expectations) {
    const actual = flags & 8 ? new Branch(book, resolved, account).version : book.version(account);
    if (flags & 4 && !entry.copied && actual !== version)
      return refuse("version_changed", account, false, [actual, version]);
  }
  const totalsOf = totalsBefore(book, resolved);
  for (const [key, totals] of after) {
    if (Object.values(totals).some((total) => total >= 2n ** 125n))
      return refuse("overflow", key, true);
    if (isForced(key, 1) || book.rule(nameOf(key)) === undefined) continue;
    const bound = (side: "min" | "max") =>
      boundOf(
        book.chart,
        currencyOf(key),
        side,
        settingsOf(key)[side],
        book.rule(nameOf(key))![side],
      );
    const { available, highest } = book.figures(key, totals);
    const before = book.figures(key, totalsOf(key));
    const min = available < before.available ? bound("min") : null;
    const max = highest > before.highest ? bound("max") : null;
    if (min !== null && available < min)
      return refuse("below_minimum", key, false, [available, min]);
    if (max !== null && highest > max) return refuse("above_maximum", key, true, [highest, max]);
  }
  const bySum = judgeSums(book, resolved, (key) => isForced(key, 1));
  if (bySum !== null) return bySum;
  for (const guard of expectations) {
    const guarded = guardedBy(book, resolved, guard);
    const side = guarded.isShared ? guarded.growsByDebit : statedByGuard(guard);
    const isTurned = side === !book.growsByDebit(guard.account);
    for (const bound of ["min", "max"] as const) {
      if ((guard.flags & (bound === "min" ? 1 : 2)) === 0) continue;
      const figure = bound === "min" ? guarded.available(after) : guarded.highest(after);
      const fails = bound === "min" ? figure < guard.min : figure > guard.max;
      const shown = fails ? figure : backwards(book, resolved, guard, bound);
      if (shown === null) continue;
      const raises = (bound === "max") !== isTurned;
      const refusal = refuse("expectation_failed", guard.account, raises, [shown, guard[bound]]);
      return { ...refusal, isBackwards: !fails };
    }
  }
  return null;
}
