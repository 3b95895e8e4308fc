/**
 * A *rollup* has the totals of all groups after a number of postings. Rollups never change, so any past moment finds one
 * shortly before it. They are rows of a table of their own, in order, and refer to these rows in the table of sums:
 *
 *   directory ─▶ three more levels of 16 branches, by the group's number ─▶ its totals ─▶ its sums by day (day-tree.ts)
 *   the changes of what is held, since the rollup before
 *
 * A rollup writes only the paths to the groups that have changed, and shares all others. References are a row plus one,
 * or 0.
 */
import { assert } from "../../../core/assert.ts";
import { copyWords } from "../../../core/copy-words.ts";
import { u64ReadNumber, u64WriteNumber } from "../../../core/u128.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import { DayTree } from "../day-tree.ts";
import type { Disk, Work } from "../disk.ts";
import { cellsFor } from "../records.ts";
import { groupsMax } from "./groups.ts";
import { carryInto, wideWords } from "./wide-sums.ts";

export interface Rollup {
  readonly postings: number;
  readonly directory: number;
  /** The first row of its changes of what is held, and their number. */
  readonly heldRow: number;
  readonly heldChanges: number;
}
const rollupFields = ["postings", "directory", "heldRow", "heldChanges"] as const;
const beforeAll: Rollup = { postings: 0, directory: 0, heldRow: 0, heldChanges: 0 };

/** The totals of one group, in one row. `version` is the time of its newest posting. */
export const groupTotals = defineWords({
  tree: 2,
  version: 2,
  lastDay: 1,
  reserved: 3,
  held: wideWords,
  incoming: wideWords,
  debits: wideWords,
  credits: wideWords,
});

/** `index` is the posting's position in the rollup's span. */
export const heldChange = defineWords({ index: 1, amount: 4 });

const levels = 4;
const levelBits = 4;
assert(groupTotals.words === cellWords, "the totals of a group fill a row");
assert(2 ** (levels * levelBits) === groupsMax, "the directory has a place for each group");

/** Rows of the directory that a rollup writes at most: for each group, and for the two highest levels. */
export const directoryRowsMax = { each: levels - 2, shared: 1 + 2 ** levelBits } as const;

/** Where a node of this level, counted from 0 at the bottom, has the group's branch. */
const branchAt = (group: number, level: number): number =>
  2 * ((group >>> (level * levelBits)) & (2 ** levelBits - 1));

export class Rollups {
  readonly tree: DayTree;
  /** What `loadTotals` has read. */
  readonly totals = new Uint32Array(cellWords);
  last = beforeAll;
  /** For each level: the node that was used last, and its reference. */
  private readonly nodes = Array.from({ length: levels }, () => new Uint32Array(cellWords));
  private readonly references = new Float64Array(levels);
  private readonly row = new Uint32Array(2 * rollupFields.length);

  constructor(private readonly disk: Disk) {
    this.tree = new DayTree(disk, disk.books.sums, {
      words: 2 * wideWords,
      add: (target, to, source, at) => carryInto(target, to, source, at, 2),
    });
  }

  /** At a start. */
  *load(): Work {
    this.last = yield* this.numbered(this.disk.books.rollups.count);
  }

  /** The newest rollup with at most so many postings, and the one after it. */
  *around(postings: number): Work<readonly [Rollup, Rollup | null]> {
    if (this.last.postings <= postings) return [this.last, null];
    let [before, after] = [beforeAll, this.last];
    for (let low = 0, high = this.disk.books.rollups.count; low + 1 < high; ) {
      const middle = Math.floor((low + high) / 2);
      const rollup = yield* this.numbered(middle);
      if (rollup.postings <= postings) [low, before] = [middle, rollup];
      else [high, after] = [middle, rollup];
    }
    return [before, after];
  }

  /** A group that had no postings by then has zeros. Groups in the order of their numbers take the fewest reads. */
  *loadTotals({ directory }: Rollup, group: number): Work {
    let reference = directory;
    for (let level = levels - 1; level >= 0; level -= 1) {
      if (this.references[level] !== reference) yield* this.loadNode(level, reference);
      reference = u64ReadNumber(this.nodes[level]!, branchAt(group, level));
    }
    yield* this.loadRow(reference, this.totals);
  }

  /** Appends whole rows to the table of sums. Returns the number of the first. */
  appendWords(words: Uint32Array, length: number): number {
    const { sums } = this.disk.books;
    const first = sums.count;
    words.fill(0, length, cellsFor(length) * cellWords);
    for (let at = 0; at < length; at += cellWords) {
      sums.append();
      copyWords(sums.tailWords, sums.tailAt, words, at, cellWords);
    }
    return first;
  }

  /** @param changed - Groups with the rows of their new totals, in the order of their numbers. */
  *append(rollup: Omit<Rollup, "directory">, changed: readonly Changed[]): Work {
    const { rollups } = this.disk.books;
    const directory = yield* this.writeNode(levels - 1, this.last.directory, changed);
    this.last = { ...rollup, directory };
    rollups.append();
    for (const [index, name] of rollupFields.entries())
      u64WriteNumber(rollups.tailWords, rollups.tailAt + 2 * index, this.last[name]);
  }

  private *writeNode(level: number, old: number, changed: readonly Changed[]): Work<number> {
    if (level < 0) return changed[0]!.row + 1;
    const node = this.nodes[level]!;
    yield* this.loadNode(level, old);
    for (let from = 0, end = 0; from < changed.length; from = end) {
      const at = branchAt(changed[from]!.group, level);
      while (end < changed.length && branchAt(changed[end]!.group, level) === at) end += 1;
      const below = changed.slice(from, end);
      u64WriteNumber(node, at, yield* this.writeNode(level - 1, u64ReadNumber(node, at), below));
    }
    this.references[level] = this.appendWords(node, cellWords) + 1;
    return this.references[level]!;
  }

  private *loadNode(level: number, reference: number): Work {
    yield* this.loadRow(reference, this.nodes[level]!);
    this.references[level] = reference;
  }

  private *loadRow(reference: number, into: Uint32Array): Work {
    if (reference === 0) into.fill(0);
    else yield* this.disk.fetchRun(this.disk.books.sums, reference - 1, 1, into);
  }

  /** From 1. */
  private *numbered(number: number): Work<Rollup> {
    if (number === 0) return beforeAll;
    const { disk, row } = this;
    yield* disk.fetchRun(disk.books.rollups, number - 1, 1, row);
    const rollup = { ...beforeAll };
    for (const [index, name] of rollupFields.entries())
      rollup[name] = u64ReadNumber(row, 2 * index);
    return rollup;
  }
}

export interface Changed {
  readonly group: number;
  readonly row: number;
}
