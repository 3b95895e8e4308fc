/** Limits an entry of the workload of books by branches, mostly so near a bound that one wrong account shows. */
import type { Prng } from "../../../src/core/prng.ts";
import { type Book, lineageOf, type Resolved } from "../../reference/books/book.ts";
import { Branch, branchAccountsMax } from "../../reference/books/branches.ts";
import {
  type AccountKey,
  accountsOf,
  amountMax,
  currencyOf,
  type Entry,
  lineBranchesKind,
} from "../../reference/books/wire.ts";

/** Its entries are guarded, so it stays at the most accounts that a branch may have. */
const crowd: AccountKey = "1 income:crowd";

export class BranchMaker {
  constructor(
    private readonly random: Prng,
    private readonly book: Book,
    private readonly entry: Entry,
  ) {}

  /** @param others - Accounts that the entry need not move. */
  mark(others: readonly AccountKey[]): void {
    const { random, entry } = this;
    if (entry.asks.length > 0 && random.chance(0.8)) this.limitLines();
    if (entry.link === "" && entry.asks.length === 0 && random.chance(0.12)) {
      this.growCrowd();
      return;
    }
    const guards = entry.onBranches ? random.below(2) : this.pick([1, 1, 2]);
    for (let guard = 0; guard < guards; guard += 1) {
      const account = this.pick([...accountsOf(entry.lines), ...others]);
      this.guard(this.pick(lineageOf(account)) as AccountKey);
    }
    if (random.chance(0.1)) this.unguard();
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }

  /** As if it had no link and no asks. */
  private get resolved(): Resolved {
    const { entry } = this;
    const { lines } = entry;
    return { entry, accounts: accountsOf(lines), lines, outcome: "none", released: [], left: [] };
  }

  private guard(account: AccountKey): void {
    const { book, entry, resolved } = this;
    const branch = new Branch(book, resolved, account);
    const available = branch.available(book.totalsAfter(resolved));
    const slack = (): bigint => this.pick([-1n, 0n, 0n, 0n, 0n, 500n]);
    const [min, max] = [available - slack(), available + slack()];
    const flags = 8 + this.pick([1, 2, 3, 3, 3, 4, 7]);
    entry.expectations = [
      ...entry.expectations,
      { account, flags, version: branch.version, min, max },
    ];
  }

  private limitLines(): void {
    const { random, book, entry, resolved } = this;
    const depths = entry.asks.map((ask, at) => {
      if (ask.upTo === "") return +random.chance(0.03);
      const line = entry.lines[at]!;
      const lineage = lineageOf(line[ask.upTo]) as AccountKey[];
      if (lineage.length === 1) return +random.chance(0.05);
      const depth = random.range(1, lineage.length - 1);
      const available = new Branch(book, resolved, lineage[depth - 1]!).available(new Map());
      const floor = available - this.pick([1n, line.amount / 2n, line.amount]);
      if (random.chance(0.7) && floor >= -amountMax && floor <= amountMax) ask.floor = floor;
      return depth;
    });
    entry.free = [{ kind: lineBranchesKind, content: depths }];
    entry.onBranches = random.chance(depths.some(Boolean) ? 0.95 : 0.05);
  }

  /** Its own name counts too. So the last of these accounts is one too many. */
  private growCrowd(): void {
    const { book, entry } = this;
    const size = new Branch(book, { ...this.resolved, accounts: [], lines: [] }, crowd).accounts
      .length;
    const end = branchAccountsMax - this.pick([0, 1, 1, 2]);
    entry.lines = Array.from({ length: Math.max(1, end - size) }, (_, back) => ({
      debit: `${currencyOf(crowd)} bank`,
      credit: `${crowd}:${end - back}`,
      amount: 1n,
    }));
    entry.expectations = [{ account: crowd, flags: 8 + 1, version: 0n, min: 0n, max: 0n }];
  }

  /** As an import sends it: the expectations are those of the record, and may fail by now. */
  private unguard(): void {
    const { random, entry } = this;
    entry.copied = random.chance(0.9);
    entry.unguarded = random.chance(0.9);
    if (random.chance(0.9))
      entry.expectations = entry.expectations.map((one) => ({ ...one, flags: one.flags % 8 }));
  }
}
