/** The figures of a name with all below it, in one currency (docs/protocol/books.md §7, §9.3 and §10). */
import { type Book, isUnder, movedBy, type Resolved, sum, type Totals } from "./book.ts";
import { sumGrowsByDebit } from "./shared.ts";
import {
  type AccountKey,
  type Expectation,
  isExactLine,
  isOfBranch,
  type Line,
  lineBranchesOf,
  nameOf,
  statedByGuard,
  statedByLine,
} from "./wire.ts";

export const branchAccountsMax = 48;
const sumMax = 2n ** 126n;

export const cut = (total: bigint): bigint =>
  total > sumMax ? sumMax : total < -sumMax ? -sumMax : total;

/** The totals of an entry's accounts. */
type Changed = ReadonlyMap<AccountKey, Totals>;

export class Branch {
  /** Oldest first. */
  readonly accounts: AccountKey[];
  readonly growsByDebit: boolean;
  /** It has a sum in force. */
  readonly isShared: boolean;

  /** As this entry finds it. @param byDebit - The stated side. @param isExact - Only the name's own account. */
  constructor(
    private readonly book: Book,
    resolved: Resolved,
    readonly key: AccountKey,
    byDebit?: boolean,
    isExact = false,
  ) {
    const hasRule = (account: AccountKey) => book.rule(nameOf(account)) !== undefined;
    const unopened = [...book.supposed.keys(), ...movedBy(resolved), ...resolved.accounts].filter(
      (one) => isUnder(one, key) && !book.accounts.has(one) && hasRule(one),
    );
    this.accounts = isExact ? [key] : [...(book.branches.get(key) ?? []), ...new Set(unopened)];
    const ofSum = isExact ? undefined : sumGrowsByDebit(book.chart, nameOf(key));
    this.isShared = ofSum !== undefined;
    this.growsByDebit =
      byDebit ?? ofSum ?? book.growsByDebit(hasRule(key) ? key : (this.accounts[0] ?? key));
  }

  get version(): bigint {
    const versions = this.accounts.map((key) => this.book.version(key));
    let newest = 0n;
    for (const version of versions) if (version > newest) newest = version;
    return newest;
  }

  /** A minimum bounds `available`, and a maximum bounds `highest`. One pass gives both, as branches grow large. */
  figures(changed: Changed): { available: bigint; highest: bigint } {
    const { book } = this;
    const countsAll = book.ledger.level >= 7;
    let [available, highest] = [0n, 0n];
    for (const key of this.accounts) {
      const own = book.figures(key, changed.get(key));
      const isAlike = book.growsByDebit(key) === this.growsByDebit;
      available += isAlike ? own.available : countsAll ? -own.highest : -(own.available + own.held);
      highest += isAlike ? own.highest : -own.available;
    }
    return { available: cut(available), highest: cut(countsAll ? highest : available) };
  }

  available(changed: Changed): bigint {
    return this.figures(changed).available;
  }

  highest(changed: Changed): bigint {
    return this.figures(changed).highest;
  }

  /** By how much these lines raise it. @param only - Counts only the accounts of its side. */
  rise(lines: readonly Line[], only = false): bigint {
    const counted = this.accounts.filter(
      (key) => !only || this.book.growsByDebit(key) === this.growsByDebit,
    );
    const total = (side: "debit" | "credit") =>
      sum(lines.filter((line) => counted.includes(line[side])).map(({ amount }) => amount));
    return (total("debit") - total("credit")) * (this.growsByDebit ? 1n : -1n);
  }
}

/** What an expectation is about: a branch, or one account. */
export function guardedBy(book: Book, resolved: Resolved, guard: Expectation): Branch {
  const branch = new Branch(
    book,
    resolved,
    guard.account,
    statedByGuard(guard),
    !isOfBranch(guard),
  );
  return branch.isShared && guard.flags >= 64 ? new Branch(book, resolved, guard.account) : branch;
}

/** For a bound that holds. Returns the figure of the other side if the entry passes only backwards, or else null. */
export function backwards(
  book: Book,
  resolved: Resolved,
  guard: Expectation,
  bound: "min" | "max",
): bigint | null {
  const isGuessed = isOfBranch(guard) && (statedByGuard(guard) === undefined || guard.flags >= 64);
  if (book.ledger.level < 7 || !isGuessed || !book.isMixed(nameOf(guard.account))) return null;
  const own = guardedBy(book, resolved, guard);
  if (own.isShared) return null;
  const other = new Branch(book, resolved, guard.account, !own.growsByDebit);
  const [before, after] = [new Map(), book.totalsAfter(resolved)];
  // With this sign, a greater amount is nearer to the bound, or further beyond it.
  const sign = bound === "min" ? -1n : 1n;
  const figure = (branch: Branch, totals: Changed) =>
    bound === "min" ? branch.available(totals) : branch.highest(totals);
  const breaks = (branch: Branch, totals: Changed) =>
    sign * figure(branch, totals) > sign * guard[bound];
  const lines = resolved.entry.action === "release-part" ? [] : resolved.lines;
  if (sign * other.rise(lines) <= 0n || !breaks(other, after)) return null;
  const guards = resolved.entry.expectations.filter(({ account }) => account === guard.account);
  const hasBoth = [1, 2].every((bit) => guards.some(({ flags }) => flags & bit));
  const isTopUp = bound === "min" && !own.growsByDebit;
  const keeps =
    sign * other.rise(lines, true) <= 0n && (isTopUp || (hasBoth && !breaks(own, before)));
  return keeps ? null : figure(other, after);
}

/** Null if no branch limits the line. */
export function branchOfLine(book: Book, resolved: Resolved, line: number): Branch | null {
  const { entry } = resolved;
  const key = entry.copied ? undefined : lineBranchesOf(entry)[line];
  return key === undefined ? null : new Branch(book, resolved, key, statedByLine(entry, line));
}

/** From level 9: the branch of the line's own `upTo` account, on the side that the line lowers. Null if it does not limit the line. */
export function ownBranchOfLine(book: Book, resolved: Resolved, line: number): Branch | null {
  const { entry } = resolved;
  const { upTo } = entry.asks[line]!;
  if (book.ledger.level < 9 || upTo === "" || entry.copied || isExactLine(entry, line)) return null;
  const { debit, credit, [upTo]: key } = entry.lines[line]!;
  if (lineBranchesOf(entry)[line] !== undefined || (isUnder(debit, key) && isUnder(credit, key)))
    return null;
  return new Branch(book, resolved, key, upTo === "credit");
}

/** All that limit the entry, in order, with the account and line that a refusal names. */
export function branchesOf(book: Book, resolved: Resolved) {
  const { expectations, asks, lines } = resolved.entry;
  const ofGuards = expectations.filter(isOfBranch).map((guard) => ({
    branch: guardedBy(book, resolved, guard),
    account: guard.account,
    line: -1,
  }));
  const ofLines = asks.flatMap(({ upTo }, line) => {
    const branch = branchOfLine(book, resolved, line);
    return branch === null || upTo === "" ? [] : { branch, account: lines[line]![upTo], line };
  });
  return [...ofGuards, ...ofLines];
}
