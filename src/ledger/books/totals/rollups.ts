/**
 * A *rollup* has the totals of all groups after a number of postings. Rollups never change, so any past moment finds one
 * shortly before it. They are rows of a table of their own, in order, and refer to these rows in the table of sums:
 *
 *   directory ─▶ three more levels of 16 branches, by the group's number ─▶ its totals ─▶ its sums by day (day-tree.ts)
 *   the changes of what is held, since the rollup before
 *
 * Once the ledger has more groups than those four levels can tell apart, new rollups have a fifth level on top.
 *
 * A rollup writes only the paths to the groups that have changed, and shares all others. References are a row plus one,
 * or 0.
 */
import { assert } from "../../../core/assert.ts";
import { copyWords } from "../../../core/copy-words.ts";
import { levelLatest } from "../../../core/format-level.ts";
import { u64ReadNumber, u64WriteNumber } from "../../../core/u128.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import { DayTree } from "../day-tree.ts";
import { type Disk, none, type Work } from "../disk.ts";
import { cellsFor } from "../records.ts";
import { carryInto, wideWords } from "./wide-sums.ts";

export interface Rollup {
  readonly postings: number;
  readonly directory: number;
  /** The first row of its changes of what is held, and their number. */
  readonly heldRow: number;
  readonly heldChanges: number;
  /** Of its directory. */
  readonly levels: number;
}
const rollupRow = defineWords({
  postings: 2,
  directory: 2,
  heldRow: 2,
  heldChanges: 1,
  addedLevels: 1,
});

const levelsMin = 4;
const levelsMax = 5;
const levelBits = 4;
const groupsIn = (levels: number): number => 1 << (levels * levelBits);
/** More than the number of any group. */
export const groupRange = groupsIn(levelsMax);

const beforeAll: Rollup = {
  postings: 0,
  directory: 0,
  heldRow: 0,
  heldChanges: 0,
  levels: levelsMin,
};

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

assert(groupTotals.words === cellWords, "the totals of a group fill a row");
assert(levelLatest.groupsMax <= groupRange, "the directory has a place for each group");

/** The totals of a ledger with no more groups stay in the caches, so `warm` would only take time. */
const cachedGroupsMax = 4096;
/** Groups that are warmed together. */
export const warmGroupsMax = 1024;

/** Where a node of this level, counted from 0 at the bottom, has the group's branch. */
const branchAt = (group: number, level: number): number =>
  2 * ((group >>> (level * levelBits)) & (2 ** levelBits - 1));

export class Rollups {
  readonly tree: DayTree;
  /** What `loadTotals` has read. */
  readonly totals = new Uint32Array(cellWords);
  last = beforeAll;
  /** For each level: the node that was used last, and its reference. */
  private readonly nodes = Array.from({ length: levelsMax }, () => new Uint32Array(cellWords));
  private readonly references = new Float64Array(levelsMax);
  private readonly row = new Uint32Array(rollupRow.words);
  private warmed: Uint32Array | null = null;

  constructor(private readonly disk: Disk) {
    this.tree = new DayTree(disk, disk.books.sums, {
      words: 2 * wideWords,
      add: (target, to, source, at) => carryInto(target, to, source, at, 2),
    });
  }

  /** Of the next rollup's directory. */
  private get levels(): number {
    return this.disk.books.groups.count > groupsIn(levelsMin) ? levelsMax : levelsMin;
  }

  /** Rows of the directory that the next rollup writes at most: for each group, and for the two highest levels. */
  get directoryRowsMax(): { each: number; shared: number } {
    const { levels } = this;
    return { each: levels - 2, shared: 1 + 2 ** levelBits + levels - this.last.levels };
  }

  /** At a start. */
  *load(): Work {
    this.last = yield* this.numbered(this.disk.books.rollups.count);
  }

  /** The newest rollup with at most so many postings, and the one after it. */
  *around(postings: number): Work<readonly [Rollup, Rollup | null]> {
    if (this.last.postings <= postings) return [this.last, null];
    let [before, after] = [beforeAll, this.last];
    for (let low = 0, high = this.disk.books.rollups.count; low + 1 < high;) {
      const middle = Math.floor((low + high) / 2);
      const rollup = yield* this.numbered(middle);
      if (rollup.postings <= postings) [low, before] = [middle, rollup];
      else [high, after] = [middle, rollup];
    }
    return [before, after];
  }

  /** A group that had no postings by then has zeros. Groups in the order of their numbers take the fewest reads. */
  *loadTotals({ directory, levels }: Rollup, group: number): Work {
    let reference = group < groupsIn(levels) ? directory : 0;
    for (let level = levels - 1; level >= 0; level -= 1) {
      if (this.references[level] !== reference) yield* this.loadNode(level, reference);
      reference = u64ReadNumber(this.nodes[level]!, branchAt(group, level));
    }
    yield* this.loadRow(reference, this.totals);
  }

  /**
   * Brings the totals of these groups and the roots of their days into the caches, with one wait for each level instead
   * of several for each group. Only speed depends on it.
   */
  *warm({ directory, levels }: Rollup, groups: ArrayLike<number>): Work {
    const { disk } = this;
    if (disk.books.groups.count <= cachedGroupsMax) return;
    assert(groups.length <= warmGroupsMax, "groups are warmed in chunks");
    this.warmed ??= new Uint32Array(warmGroupsMax * cellWords);
    const references = Array.from(groups, (group) => (group < groupsIn(levels) ? directory : 0));
    // Level −1 is the totals, and −2 the roots.
    for (let level = levels - 1; level >= -2; level -= 1) {
      const rows: number[] = [];
      const places = references.map((reference) => {
        if (reference !== 0 && rows.at(-1) !== reference - 1) rows.push(reference - 1);
        return rows.length - 1;
      });
      yield* disk.fetch(disk.books.sums, rows, rows.length, this.warmed);
      for (let index = 0; level >= -1 && index < groups.length; index += 1) {
        if (references[index] === 0) continue;
        const at = level < 0 ? groupTotals.tree : branchAt(groups[index]!, level);
        references[index] = u64ReadNumber(this.warmed, places[index]! * cellWords + at);
      }
    }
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
  *append(rollup: Omit<Rollup, "directory" | "levels">, changed: readonly Changed[]): Work {
    const { rollups } = this.disk.books;
    const { levels, last } = this;
    const old = levels > last.levels ? this.appendAbove(last.directory) : last.directory;
    const directory = yield* this.writeNode(levels - 1, old, changed);
    this.last = { ...rollup, directory, levels };
    rollups.append();
    const { tailWords, tailAt } = rollups;
    u64WriteNumber(tailWords, tailAt + rollupRow.postings, rollup.postings);
    u64WriteNumber(tailWords, tailAt + rollupRow.directory, directory);
    u64WriteNumber(tailWords, tailAt + rollupRow.heldRow, rollup.heldRow);
    tailWords[tailAt + rollupRow.heldChanges] = rollup.heldChanges;
    tailWords[tailAt + rollupRow.addedLevels] = levels - levelsMin;
  }

  /** Returns a directory with one more level, whose first branch is this one. */
  private appendAbove(directory: number): number {
    const node = new Uint32Array(cellWords);
    u64WriteNumber(node, 0, directory);
    return this.appendWords(node, cellWords) + 1;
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
    // A read may be dropped once the node has arrived.
    this.references[level] = none;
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
    return {
      postings: u64ReadNumber(row, rollupRow.postings),
      directory: u64ReadNumber(row, rollupRow.directory),
      heldRow: u64ReadNumber(row, rollupRow.heldRow),
      heldChanges: row[rollupRow.heldChanges]!,
      levels: levelsMin + row[rollupRow.addedLevels]!,
    };
  }
}

export interface Changed {
  readonly group: number;
  readonly row: number;
}
