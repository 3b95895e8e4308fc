/** Adds asked amounts, `force` and free extensions to an entry of the workload of books. A few make it malformed. */
import type { Prng } from "../../../src/core/prng.ts";
import type { Book } from "../../reference/books/book.ts";
import {
  type Ask,
  accountsOf,
  amountMax,
  currencyOf,
  type Entry,
  isPart,
  type Line,
  lineMemosKind,
  nameOf,
  plainAsk,
  text,
} from "../../reference/books/wire.ts";

export class ExtensionMaker {
  constructor(
    private readonly random: Prng,
    private readonly book: Book,
  ) {}

  extend(entry: Entry): void {
    const { random, book } = this;
    if (book.charts.length === 0) return;
    if (random.chance(entry.reverses || isPart(entry) ? 0.02 : 0.5)) this.ask(entry);
    if (random.chance(0.3)) {
      const target = book.entries.get(entry.link)?.lines ?? [];
      entry.forces = accountsOf([...entry.lines, ...target])
        .filter(() => random.chance(0.7))
        .map((key) => ({ name: this.nearly(nameOf(key)), past: random.range(1, 3) }));
    }
    const memos = entry.lines.flatMap(() => text(this.pick(["", "Gebühr"])));
    entry.free = [
      { kind: lineMemosKind, content: memos },
      { kind: this.pick([129, 2 ** 32 - 1]), content: this.pick([[], [random.u32()]]) },
    ].filter(() => random.chance(0.15));
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.random.below(values.length)]!;
  }

  /** Sometimes the name above, which forces nothing below it. */
  private nearly(name: string): string {
    return this.random.chance(0.1) ? name.replace(/:[^:]*$/, "") : name;
  }

  private lowers(line: Line, side: "debit" | "credit"): boolean {
    return this.book.growsByDebit(line[side]) === (side === "credit");
  }

  private ask(entry: Entry): void {
    const { random } = this;
    const asks: Ask[] = [];
    entry.lines = entry.lines.map((given, at) => {
      const side = this.pick(["debit", "credit"] as const);
      const turns = !this.lowers(given, side) && random.chance(0.95);
      const line = turns ? { ...given, debit: given.credit, credit: given.debit } : given;
      const ask = { ...plainAsk };
      if (at === 0 || random.chance(0.5)) {
        ask.upTo = turns === (side === "debit") ? "credit" : "debit";
        ask.of = random.chance(0.2) ? "all" : "amount";
        ask.floor = this.floor(line, ask.upTo);
      }
      const before = asks[at - 1] ?? plainAsk;
      const hasRest =
        before.upTo !== "" &&
        before.of !== "all" &&
        currencyOf(entry.lines[at - 1]!.debit) === currencyOf(line.debit);
      if (random.chance(hasRest ? 0.7 : 0.01)) ask.of = "rest";
      if (ask.upTo !== "" && ask.of === "amount") ask.amount = line.amount;
      asks.push(ask);
      return line;
    });
    entry.asks = asks;
  }

  /** Often so near the balance that the line gets only a part. */
  private floor(line: Line, side: "debit" | "credit"): bigint {
    const { available } = this.book.figures(line[side]);
    const lowest = currencyOf(line.debit) > 0 && this.random.chance(0.1) ? -amountMax - 1n : -20n;
    return this.pick([0n, 0n, 20n, lowest, available - line.amount / 2n, available - line.amount]);
  }
}
