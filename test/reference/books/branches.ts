/** The figures of a name with all below it, in one currency (docs/protocol/books.md §7). */
import { type Book, isUnder, movedBy, type Resolved, sum, type Totals } from "./book.ts";
import { type AccountKey, isOfBranch, lineBranchesOf, nameOf } from "./wire.ts";

export const branchAccountsMax = 48;
const sumMax = 2n ** 126n;

export class Branch {
  /** Oldest first. */
  readonly accounts: AccountKey[];
  readonly growsByDebit: boolean;

  /** As this entry finds it. */
  constructor(
    private readonly book: Book,
    resolved: Resolved,
    readonly key: AccountKey,
  ) {
    const hasRule = (account: AccountKey) => book.rule(nameOf(account)) !== undefined;
    const unopened = [...book.supposed.keys(), ...movedBy(resolved), ...resolved.accounts].filter(
      (one) => isUnder(one, key) && !book.accounts.has(one) && hasRule(one),
    );
    this.accounts = [...(book.branches.get(key) ?? []), ...new Set(unopened)];
    this.growsByDebit = book.growsByDebit(hasRule(key) ? key : (this.accounts[0] ?? key));
  }

  get version(): bigint {
    const versions = this.accounts.map((key) => this.book.version(key));
    return versions.sort((a, b) => Number(b - a))[0] ?? 0n;
  }

  /** @param changed - The totals of the entry's accounts. */
  available(changed: ReadonlyMap<AccountKey, Totals>): bigint {
    const { book } = this;
    const total = sum(
      this.accounts.map((key) => {
        const { available, held } = book.figures(key, changed.get(key));
        return book.growsByDebit(key) === this.growsByDebit ? available : -(available + held);
      }),
    );
    return total > sumMax ? sumMax : total < -sumMax ? -sumMax : total;
  }
}

/** Null if no branch limits the line. */
export function branchOfLine(book: Book, resolved: Resolved, line: number): Branch | null {
  const key = resolved.entry.copied ? undefined : lineBranchesOf(resolved.entry)[line];
  return key === undefined ? null : new Branch(book, resolved, key);
}

/** All that limit the entry, in order, with the account and line that a refusal names. */
export function branchesOf(book: Book, resolved: Resolved) {
  const { expectations, asks, lines } = resolved.entry;
  const ofGuards = expectations
    .filter(isOfBranch)
    .map(({ account }) => ({ branch: new Branch(book, resolved, account), account, line: -1 }));
  const ofLines = asks.flatMap(({ upTo }, line) => {
    const branch = branchOfLine(book, resolved, line);
    return branch === null || upTo === "" ? [] : { branch, account: lines[line]![upTo], line };
  });
  return [...ofGuards, ...ofLines];
}
