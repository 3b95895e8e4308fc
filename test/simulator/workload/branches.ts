/** Limits an entry of the workload of books by branches, mostly so near a bound that one wrong account shows. */
import type { Prng } from "../../../src/core/prng.ts";
import { type Book, lineageOf, type Resolved } from "../../reference/books/book.ts";
import { Branch, branchAccountsMax, guardedBy } from "../../reference/books/branches.ts";
import {
  type AccountKey,
  accountsOf,
  amountMax,
  currencyOf,
  type Entry,
  lineBranchesKind,
  sidesKind,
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
    if (entry.link === "" && entry.asks.length === 0 && random.chance(0.3)) {
      this.trade();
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

  /** 1 for the debit side, 2 for the credit side, or 0. Below level 7, a side is tried now and then. */
  private side(): number {
    return this.random.chance(this.book.ledger.level < 7 ? 0.08 : 0.3) ? this.pick([1, 2]) : 0;
  }

  private guard(account: AccountKey, kinds = [1, 2, 3, 3, 3, 4, 7]): void {
    const { book, entry, resolved } = this;
    const side = this.side();
    const isExact = side > 0 && this.random.chance(0.2);
    const isGuessed = this.random.chance(side > 0 ? 0.4 : 0.01);
    const flags = this.pick(kinds) + (isExact ? 0 : 8) + 16 * side + 64 * +isGuessed;
    const guard = { account, flags, version: 0n, min: 0n, max: 0n };
    const branch = guardedBy(book, resolved, guard);
    const { available, highest } = branch.figures(book.totalsAfter(resolved));
    const slack = (): bigint => this.pick([-1n, 0n, 0n, 0n, 0n, 500n]);
    const [min, max] = [available - slack(), highest + slack()];
    entry.expectations = [...entry.expectations, { ...guard, version: branch.version, min, max }];
  }

  /** Moves the accounts of a seller, which have both sides, under bounds that may hold on one side only. */
  private trade(): void {
    const { random, entry } = this;
    const seller: AccountKey = `0 sellers:${random.below(4)}`;
    const own: AccountKey[] = [`${seller}:due`, `${seller}:owes`];
    entry.lines = Array.from({ length: this.pick([1, 1, 2]) }, () => {
      const account = this.pick(own);
      const other = random.chance(0.85) ? "0 capital" : own.find((one) => one !== account)!;
      const [debit, credit] = random.chance(0.5) ? [account, other] : [other, account];
      return { debit, credit, amount: BigInt(random.below(100)) };
    });
    entry.expectations = [];
    for (let guards = this.pick([1, 1, 1, 2]); guards > 0; guards -= 1)
      this.guard(seller, [1, 1, 2, 3]);
    if (random.chance(0.6))
      Object.assign(entry.expectations[0]!, this.pick([{ min: 0n }, { min: -50n, max: 50n }]));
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
    const sides = depths.map(() => this.side());
    if (!sides.some(Boolean)) return;
    entry.free.push({ kind: sidesKind, content: sides });
    entry.onSides = random.chance(0.9);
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
