/** Both sides of a reconciliation are held in memory. These limits on each side keep them within a heap of 1 GiB. */
import { formatCount } from "../../core/count-text.ts";
import { UserError } from "../../core/user-error.ts";
import type { Item } from "./items.ts";

const limits = {
  rows: 250_000,
  entries: 250_000,
  "rows and entries": 500_000,
  lines: 1_000_000,
  references: 1_000_000,
  "characters in memos and references": 40_000_000,
};

/** Counts what one side keeps. Its methods throw a `UserError` beyond a limit. */
export class Usage {
  private readonly counts = new Map<string, number>();

  constructor(
    private readonly subject: string,
    private readonly advice: string,
  ) {}

  add(what: keyof typeof limits, count: number): void {
    const sum = (this.counts.get(what) ?? 0) + count;
    if (sum > limits[what])
      throw new UserError(
        `${this.subject} has more than ${formatCount(limits[what])} ${what}; ${this.advice}.`,
      );
    this.counts.set(what, sum);
  }

  addTexts({ memo, references, mentions }: Item, ...others: string[]): void {
    // A reference with a digit is in both lists.
    this.add("references", Math.max(references.length, mentions.length));
    const texts = [memo, ...references, ...mentions.map(({ value }) => value), ...others];
    this.add(
      "characters in memos and references",
      texts.reduce((sum, { length }) => sum + length, 0),
    );
  }
}
