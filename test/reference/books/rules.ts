/** The rules for an entry (docs/protocol/books.md §2), as functions that change nothing. */
import { type Book, type Booked, type Resolved, sum } from "./book.ts";
import { boundOf } from "./chart.ts";
import {
  type AccountKey,
  accountsOf,
  currencyOf,
  dayAt,
  type Entry,
  nameOf,
  type Status,
  second,
} from "./wire.ts";

export interface Refusal {
  readonly status: Status;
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
  return time >= deadlineOf(target) ? { status: "hold_expired" } : settle(entry, target);
}

function accountsOfBoth(entry: Entry, target: Booked): AccountKey[] {
  return [...new Set([...entry.accounts, ...accountsOf(target.lines)])];
}

export function settle(entry: Entry, target: Booked): Resolved {
  const { lines } = entry.hasLines ? entry : target;
  const outcome = lines.length > 0 ? "settled" : "released";
  return {
    entry,
    target,
    accounts: accountsOfBoth(entry, target),
    lines,
    outcome,
    released: target.lines,
    left: [],
  };
}

function reverse(entry: Entry, target: Booked): Resolved | Refusal {
  const last = target.followers.at(-1);
  if (target.entry.hold || target.lines.length === 0) return { status: "not_posted" };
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
  for (const [line, { debit, credit, amount }] of lines.entries()) {
    const sources = open.filter((source) => source.debit === debit && source.credit === credit);
    const most = sum(sources.map((source) => source.amount));
    if (sources.length === 0 || amount > most) {
      return {
        status: "exceeds_original",
        about: { account: debit, line, figures: [amount, most] },
      };
    }
    let wanted = amount;
    for (const source of sources) {
      const rest = source.amount - wanted;
      [source.amount, wanted] = rest < 0n ? [0n, -rest] : [rest, 0n];
    }
  }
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

/** The first rule about accounts that the entry breaks. */
export function judge(book: Book, resolved: Resolved): Refusal | null {
  const { entry, accounts, lines } = resolved;
  const after = book.totalsAfter(resolved);
  const settingsOf = (key: AccountKey) => book.settings.get(nameOf(key))?.at(-1)?.settings ?? {};
  const refuse = (
    status: Status,
    account: AccountKey,
    raises = false,
    figures = [0n, 0n],
  ): Refusal => {
    const side = book.growsByDebit(account) === raises ? "debit" : "credit";
    const blamed = lines.findIndex((line) => line[side] === account);
    const line =
      blamed >= 0 ? blamed : lines.findIndex((one) => accountsOf([one]).includes(account));
    return { status, about: { account, line, figures } };
  };
  for (const key of accounts) {
    if (book.rule(nameOf(key)) === undefined) return refuse("unknown_account", key);
    if (settingsOf(key).frozen && accountsOf(lines).includes(key))
      return refuse("account_frozen", key);
  }
  for (const { account, flags, version } of entry.expectations) {
    const actual = book.version(account);
    if (flags & 4 && !entry.copied && actual !== version)
      return refuse("version_changed", account, false, [actual, version]);
  }
  for (const [key, totals] of after) {
    if (Object.values(totals).some((total) => total >= 2n ** 125n))
      return refuse("overflow", key, true);
    const bound = (side: "min" | "max") =>
      boundOf(
        book.chart,
        currencyOf(key),
        side,
        settingsOf(key)[side],
        book.rule(nameOf(key))![side],
      );
    const { available, highest } = book.figures(key, totals);
    const min = available < book.figures(key).available ? bound("min") : null;
    const max = highest > book.figures(key).highest ? bound("max") : null;
    if (min !== null && available < min)
      return refuse("below_minimum", key, false, [available, min]);
    if (max !== null && highest > max) return refuse("above_maximum", key, true, [highest, max]);
  }
  for (const { account, flags, min, max } of entry.expectations) {
    const { available } = book.figures(account, after.get(account));
    if (flags & 1 && available < min)
      return refuse("expectation_failed", account, false, [available, min]);
    if (flags & 2 && available > max)
      return refuse("expectation_failed", account, true, [available, max]);
  }
  return null;
}
