/**
 * A workload for a rig in which names keep gaining their first account below them, and are guarded and read just before and
 * after. In the usual workload, each of a few names does that once, and no two of them share a term.
 *
 * Each currency is a new start for the same few names. Two of them share a term in every currency.
 */
import { expect } from "vitest";
import type { Books } from "../../src/books/index.ts";
import { isUnder } from "../reference/books/book.ts";
import {
  type AccountKey,
  BookOperation,
  type Item,
  type Line,
  rowsMax,
} from "../reference/books/wire.ts";
import { Operation } from "../reference/operations.ts";
import { chartItem, entryItem, guarded, listOf, times } from "./items.ts";
import { libraryOn } from "./library.ts";
import type { Rig } from "./rig.ts";

/** For the first two, see collisions.test.ts. */
const parents = ["2yj2k", "ldd6l", "x", "x:a"];
const currencies = 20;
const requestsPerCurrency = 3;

export class GrowingNames {
  private currency = 0;
  private keys = 0;
  /** Of the request in progress, as far as they should be booked. */
  private lines: Line[] = [];

  /** @param rig - Has no book yet, and is below level 8. */
  constructor(private readonly rig: Rig) {}

  async run(): Promise<void> {
    const { rig } = this;
    const { random } = rig;
    rig.send(BookOperation.change, chartItem(currencies));
    const books = await libraryOn(rig);
    const raiseAt = random.range(requestsPerCurrency, 4 * requestsPerCurrency);
    for (let request = 0; request < currencies * requestsPerCurrency; request += 1) {
      this.currency = Math.floor(request / requestsPerCurrency);
      if (request === raiseAt) rig.raise(8);
      this.post();
      const isBehind = rig.harness.machine.hasBacklog;
      if (random.chance(isBehind ? 0.6 : 0.03)) rig.restart();
      await this.read(books, this.currency);
      await this.read(books, random.below(this.currency + 1));
      if (isBehind && random.chance(0.6)) rig.submit(Operation.pulse, new Uint8Array(0));
    }
    rig.compareAll();
  }

  private post(): void {
    const { rig } = this;
    const { random } = rig;
    const items = times(random.range(1, 10), () =>
      random.chance(0.2) ? this.list() : [this.entry(random.chance(0.4) ? "own" : "branch")],
    ).flat();
    // A small room may suffice for the entries, but not for their parent rows.
    const rows = random.chance(0.1) ? random.range(2, 12) : rowsMax;
    rig.submit(BookOperation.post, rig.bodyOf(items, { rows }));
    this.lines = [];
  }

  /** Some are refused by their last entry, and so must leave nothing behind. */
  private list(): Item[] {
    const { random } = this.rig;
    const before = this.lines.length;
    const entries = times(random.range(2, 3), () => this.entry("branch"));
    if (random.chance(0.6)) return listOf(...entries);
    entries.push(this.entry("wrong"));
    this.lines.length = before;
    return listOf(...entries);
  }

  /**
   * A guard names one exact sum, so any account too many or too few changes the result. The kernel only books, and leaves every
   * refusal to its twin. So a stale answer shows there only if the guard counts the name's `own` account alone.
   */
  private entry(guard: "branch" | "own" | "wrong"): Item {
    const { random, workload } = this.rig;
    const anyParent = (): AccountKey => `${this.currency} ${workload.pick(parents)}`;
    const parent = anyParent();
    const opens = guard !== "own" && random.chance(0.2);
    const line: Line = {
      debit: opens ? `${parent}:${workload.pick(["a", "b", "b:c"])}` : parent,
      credit: `${this.currency} bank`,
      amount: BigInt(random.range(1, 99)),
    };
    this.lines.push(line);
    this.keys += 1;
    if (guard === "branch" && random.chance(opens ? 0.7 : 0.2))
      return entryItem(`k${this.keys}`, [line]);
    const name = random.chance(0.85) ? parent : anyParent();
    const sum = this.sumOf(name, guard === "own") + (guard === "wrong" ? 1n : 0n);
    if (sum !== this.sumOf(name)) this.lines.pop();
    return entryItem(`k${this.keys}`, [line], guarded([line], name, sum));
  }

  private sumOf(name: AccountKey, isExact = false): bigint {
    const book = this.rig.model.byName.get("main")!;
    const counts = (key: AccountKey): boolean => (isExact ? key === name : isUnder(key, name));
    const amounts = [
      ...[...book.accounts.keys()].filter(counts).map((key) => book.figures(key).available),
      ...this.lines.filter(({ debit }) => counts(debit)).map(({ amount }) => amount),
    ];
    return amounts.reduce((sum, amount) => sum + amount, 0n);
  }

  /** Through the library, because a page may also have the accounts of the other name with that term. */
  private async read(books: Books, currency: number): Promise<void> {
    const balances = await Promise.all(parents.map((name) => books.balance(name, `C${currency}`)));
    expect(
      balances.map(({ posted }) => posted),
      "wrong balances",
    ).toEqual(parents.map((name) => `${this.sumOf(`${currency} ${name}`)} C${currency}`));
  }
}
