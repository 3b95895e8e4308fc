/**
 * What its followers have taken from an entry, by *pair* and by *item*. A pair is the lines between two accounts, and an item
 * is those of them that have one memo. A follower's line counts against its pair, and against the item that its memo names.
 *
 * What is left of each line follows from these sums alone, and so not from the order of the followers: each item first
 * loses what has named it, and the rest is taken from the lines in their order.
 *
 * It allocates freely, because only bounces and entries with several items come here.
 */
import { assert } from "../../core/assert.ts";
import { lineMemosOf } from "../../protocol/books/decode-extensions.ts";
import type { EntryView, Movements } from "../../protocol/books/entry.ts";
import { absent } from "../../protocol/books/extensions.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Units } from "./units.ts";

export interface ItemLine {
  readonly pair: string;
  /** The pair with debit and credit exchanged. */
  readonly back: string;
  readonly currency: number;
  readonly memo: string;
  readonly amount: Units;
}

/** The line of a follower that wants more than is left. */
export interface Excess {
  readonly line: number;
  readonly amount: Units;
  readonly left: Units;
}

/** A pair or an item. */
interface Share {
  /** Positions in the entry. */
  readonly lines: number[];
  amount: Units;
  taken: Units;
}

interface Pair extends Share {
  /** By memo. The lines without one are counted too, but limit nothing. */
  readonly items: Map<string, Share>;
  /** What increases that name no item have added. It counts for each of them. */
  raised: Units;
}

const { zero } = Units;

/** A test that allocates nothing. */
export const mayHaveItems = ({ extensions, moves }: EntryView): boolean =>
  extensions.lineMemosAt !== absent && moves.lines > 1;

export function itemLinesOf(entry: EntryView, moves: Movements = entry.moves): ItemLine[] {
  const memos = lineMemosOf(entry, moves.lines);
  return Array.from({ length: moves.lines }, (_, line) => {
    const debit = textAt(moves.memory, moves.nameAt(moves.debit(line)));
    const credit = textAt(moves.memory, moves.nameAt(moves.credit(line)));
    const currency = moves.currency(moves.debit(line));
    return {
      pair: `${currency}\n${debit}\n${credit}`,
      back: `${currency}\n${credit}\n${debit}`,
      currency,
      memo: memos[line] ?? "",
      amount: Units.at(moves.memory.words, moves.amountAt(line)),
    };
  });
}

/** The lines of a reversal, as its target has them. */
export const turned = (lines: readonly ItemLine[]): ItemLine[] =>
  lines.map((line) => ({ ...line, pair: line.back, back: line.pair }));

export class Items {
  /** Some pair has several. Otherwise only the pairs are counted. */
  readonly areSeveral: boolean;
  private readonly pairs = new Map<string, Pair>();

  constructor(readonly lines: readonly ItemLine[]) {
    let areSeveral = false;
    for (const [line, { pair: name, memo, amount }] of lines.entries()) {
      const pair = this.pairs.get(name) ?? {
        lines: [],
        amount: zero,
        taken: zero,
        items: new Map(),
        raised: zero,
      };
      const item = pair.items.get(memo) ?? { lines: [], amount: zero, taken: zero };
      this.pairs.set(name, pair);
      pair.items.set(memo, item);
      for (const share of [pair, item]) {
        share.lines.push(line);
        share.amount = share.amount.plus(amount);
      }
      areSeveral ||= pair.items.size > 1;
    }
    this.areSeveral = areSeveral;
  }

  /** For each line, with what a record has stored of it. */
  restore(line: number, left: Units, named: Units): void {
    const { pair: name, memo, amount } = this.lines[line]!;
    const pair = this.pairs.get(name)!;
    const item = pair.items.get(memo)!;
    pair.taken = pair.taken.plus(amount).minus(left);
    item.taken = item.taken.plus(named);
  }

  /** What `restore` needs beside what is left. */
  named(line: number): Units {
    const { pair, memo } = this.lines[line]!;
    const { lines, taken } = this.pairs.get(pair)!.items.get(memo)!;
    return lines[0] === line ? taken : zero;
  }

  /** Counts lines without a check. A negative amount gives back. */
  count(lines: readonly ItemLine[]): void {
    for (const { pair: name, memo, amount } of lines) {
      const pair = this.pairs.get(name)!;
      const item = this.areSeveral ? pair.items.get(memo) : undefined;
      pair.taken = pair.taken.plus(amount);
      // Beside a bounce from before level 9, an item can get back what another has given.
      if (item !== undefined) item.taken = item.taken.plus(amount).orZero;
    }
  }

  /** Counts lines up to the first that exceeds its pair or its item. */
  take(lines: readonly ItemLine[]): Excess | null {
    for (const [line, one] of lines.entries()) {
      const { amount, memo } = one;
      const pair = this.pairs.get(one.pair);
      if (pair === undefined) return { line, amount, left: zero };
      const item = memo === "" ? undefined : pair.items.get(memo);
      const ofItem = item?.amount.plus(pair.raised).minus(item.taken).orZero;
      const ofPair = pair.amount.minus(pair.taken);
      const left = ofPair.atMost(ofItem ?? ofPair);
      if (amount.exceeds(left)) return { line, amount, left };
      this.count([one]);
    }
    return null;
  }

  /** For the increase of a hold. A line that names no item may be meant for any. */
  raise(lines: readonly ItemLine[]): void {
    for (const { pair: name, memo, amount } of lines) {
      const pair = this.pairs.get(name)!;
      const item = memo === "" ? undefined : pair.items.get(memo);
      pair.amount = pair.amount.plus(amount);
      if (item === undefined) pair.raised = pair.raised.plus(amount);
      else item.amount = item.amount.plus(amount);
    }
  }

  /** What is left of each line, and the lines of which it is not known that this belongs to their memo. */
  left(): { amounts: Units[]; unknown: Set<number> } {
    const amounts = this.lines.map(({ amount }) => amount);
    const unknown = new Set<number>();
    const memoOf = (line: number): string => this.lines[line]!.memo;
    /** Returns the lines that it has reached. */
    const takeFrom = (lines: readonly number[], amount: Units): number[] => {
      let reached = 0;
      for (let wanted = amount; !wanted.isZero; reached += 1) {
        const line = lines[reached]!;
        const part = wanted.atMost(amounts[line]!);
        amounts[line] = amounts[line]!.minus(part);
        wanted = wanted.minus(part);
      }
      return lines.slice(0, reached);
    };
    for (const pair of this.pairs.values()) {
      assert(!pair.taken.isNegative, "no more is given back than was taken");
      assert(!pair.taken.exceeds(pair.amount), "no more is taken than the lines have moved");
      let unnamed = pair.taken;
      for (const [memo, { lines, amount, taken }] of pair.items) {
        // Entries from before level 9 may have exceeded an item. They then say nothing about it.
        if (memo === "" || taken.exceeds(amount)) continue;
        takeFrom(lines, taken.atMost(unnamed));
        unnamed = unnamed.minus(taken.atMost(unnamed));
      }
      const open = pair.lines.filter((line) => !amounts[line]!.isZero);
      const reached = takeFrom(open, unnamed);
      // A missing memo may just have been left out. So it names the lines without one only if their order agrees.
      const isBare =
        !unnamed.exceeds(pair.items.get("")?.taken ?? zero) &&
        reached.every((line) => !memoOf(line));
      const isOneItem = open.every((line) => memoOf(line) === memoOf(open[0]!));
      if (isBare || isOneItem || !pair.amount.exceeds(pair.taken)) continue;
      for (const line of open) unknown.add(line);
    }
    return { amounts, unknown };
  }
}
