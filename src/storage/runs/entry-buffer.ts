/**
 * The entries of one generation of an index that no run holds yet, in memory:
 *
 *   segments; each of the rows before the next one's              tail, in the order of rows
 *   ┌──────────────────────────────┬───────┬────────────────────┐┌────────────┐
 *   │ class 1: four times as many  │ class 0       │ not sorted ││ filling    │
 *   └──────────────────────────────┴───────┴────────────────────┘└────────────┘
 *
 * A full tail becomes a segment unchanged. It is sorted later, and four segments of a class are merged into one of the
 * next class, either by `tidy` or by tasks in another thread. For one key, the rows of the segments in order, followed
 * by those of the tail, are sorted both before and after this work. `seal` ends the generation: the remaining segments,
 * at most eight, can be merged in one pass. None of this affects the data file.
 *
 * Used-up ids are numbered separately: an index that has them is never asked here for the rows of a key.
 */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import type { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import { columnEntriesUnchecked } from "../../native/kernels/sorted-runs/column-entries.ts";
import {
  entryKeyAt,
  mergeCursorWords,
  mergeInputsMax,
  type RunKernels,
} from "../../native/kernels/sorted-runs/run-kernels.ts";
import { KeySpans } from "./key-spans.ts";
import { type EntryWords, entryWordsLong, entryWordsShort } from "./options.ts";
import { addToSpan, spanRows } from "./row-masks.ts";

/** Segments of a class that are merged into one of the next. */
const classSegments = 4;

/** A row times this, rounded down, is its upper word. */
const rowHighScale = 2 ** -32;

/** Fewer rows than these do not pay for a call into the addon. */
const kernelRowsMin = 64;

const noWords = new Uint32Array(0);

/** Walks through unsorted entries before they are worth sorting: a request may have thousands of filters, and each walks. */
const sortedAfter = 16;

/** Where a key is in a record: the `Column` of ledger/store.ts. */
export interface Column {
  readonly recordWords: number;
  readonly keyAt: number;
  /** The bits of a short key's two words. */
  readonly lowMask: number;
  readonly highMask: number;
}

/** Entries from the first word on. */
interface Segment {
  readonly words: Uint32Array;
  /** Entries. */
  readonly count: number;
  /** The memory is that of `segmentEntries` times four to this power. */
  readonly size: number;
  /** By key and row; otherwise in the order of rows. */
  readonly sorted: boolean;
}

/** A task's output, made from adjacent segments. */
interface Tidying {
  readonly first: number;
  readonly count: number;
  readonly result: Segment;
  readonly scratch: Uint32Array | null;
}

export class EntryBuffer {
  /** Oldest first. */
  readonly segments: Segment[] = [];
  /** The entries behind those of the segments, as they were added. */
  tailWords: Uint32Array = noWords;
  tailCount = 0;
  /** Entries in segments and tail. */
  count = 0;
  sealed = false;
  /** The task that is under way. */
  private tidying: Tidying | null = null;
  /** For `sortedTail`: the sorted copy, and how often it was requested at the current tail length. */
  private tailCopy: Uint32Array = noWords;
  private askedCount = 0;
  private asked = 0;
  /** The same for `sortedWords`, by unsorted segment. */
  private readonly walked = new Map<Segment, { asked: number; copy: Uint32Array | null }>();
  /** For `tailSpan`. Most indexes never need them. */
  private keySpans: KeySpans | null = null;
  /** The youngest row. */
  private lastRow = 0;
  /** For `appendMasks`: the row at which the youngest span ends, and the span's first entry in the tail. */
  private spanEnd = 0;
  private spanFirst = 0;
  /** Memory that is not in use, by class. */
  private readonly spare: Uint32Array[][] = [];
  /**
   * After `seal`: the segments as inputs of `RunKernels.mergeEntries`, and a cursor at the beginning
   * of each, of which the caller makes a copy.
   */
  readonly inputs: Uint32Array[] = [];
  readonly cursors: Uint32Array = new Uint32Array(mergeInputsMax * mergeCursorWords);

  /** @param segmentEntries - Entries of a tail. Sizes memory, not format. */
  constructor(
    readonly entryWords: EntryWords,
    private readonly kernels: RunKernels,
    private readonly allocateWords: (count: number) => Uint32Array,
    private readonly segmentEntries: number,
  ) {}

  /** @param flags - Bits to set in the row's upper word. */
  appendShort(row: number, flags: number, low: number, high: number): void {
    assert(this.entryWords === entryWordsShort, "the keys have two words");
    const at = this.append(row, flags);
    const words = this.tailWords;
    words[at] = row;
    words[at + 1] = flags | (row * rowHighScale);
    words[at + entryKeyAt] = low;
    words[at + entryKeyAt + 1] = high;
    if (this.tailCount === this.segmentEntries) this.endTail();
  }

  /** The key is at key[keyAt]. */
  appendLong(row: number, flags: number, key: Uint32Array, keyAt: number): void {
    assert(this.entryWords === entryWordsLong, "the keys have four words");
    const at = this.append(row, flags);
    const words = this.tailWords;
    words[at] = row;
    words[at + 1] = flags | (row * rowHighScale);
    words[at + entryKeyAt] = key[keyAt]!;
    words[at + entryKeyAt + 1] = key[keyAt + 1]!;
    words[at + entryKeyAt + 2] = key[keyAt + 2]!;
    words[at + entryKeyAt + 3] = key[keyAt + 3]!;
    if (this.tailCount === this.segmentEntries) this.endTail();
  }

  // The methods for many rows update the counts once per call or tail, which makes them several times as fast.

  /** Appends entries with keys of two words. They are in the order of their rows. */
  appendEntries(entries: Uint32Array, count: number): void {
    assert(this.entryWords === entryWordsShort, "the keys have two words");
    if (count === 0) return;
    const firstRow = u64ReadNumber(entries, 0);
    this.beginRows(firstRow, u64ReadNumber(entries, (count - 1) * entryWordsShort) - firstRow + 1);
    for (let done = 0; done < count;) {
      const used = this.tailCount;
      const end = Math.min(count, done + this.segmentEntries - used);
      const part = entries.subarray(done * entryWordsShort, end * entryWordsShort);
      this.openTail().set(part, used * entryWordsShort);
      this.fillTail(used + end - done);
      done = end;
    }
  }

  /** Appends the entries of `count` rows, whose records start at source[at]. Skips keys that are zero. */
  appendColumn(
    firstRow: number,
    count: number,
    source: Uint32Array,
    at: number,
    column: Column,
  ): void {
    const { recordWords, lowMask, highMask } = column;
    const { entryWords, segmentEntries } = this;
    this.beginRows(firstRow, count);
    for (let done = 0; done < count;) {
      const used = this.tailCount;
      const rows = Math.min(count - done, segmentEntries - used);
      const write = rows < kernelRowsMin ? columnEntriesUnchecked : this.kernels.columnEntries;
      const written = write(
        this.openTail(),
        used * entryWords,
        entryWords,
        firstRow + done,
        source,
        at + done * recordWords + column.keyAt,
        recordWords,
        rows,
        lowMask,
        highMask,
      );
      this.fillTail(used + written);
      done += rows;
    }
  }

  /** Appends two entries for each of `count` rows, with the keys debitRows[at + i] · 2 and creditRows[at + i] · 2 + 1. */
  appendSides(
    firstRow: number,
    count: number,
    debitRows: Float64Array,
    creditRows: Float64Array,
    at: number,
  ): void {
    assert(this.entryWords === entryWordsShort, "the keys have two words");
    const { segmentEntries } = this;
    this.beginRows(firstRow, count);
    let words = this.tailWords;
    let used = this.tailCount;
    for (let entry = 0; entry < 2 * count; entry += 1) {
      const index = entry >>> 1;
      const side = entry & 1;
      const key = (side === 0 ? debitRows : creditRows)[at + index]! * 2 + side;
      if (used === 0) words = this.openTail();
      const to = used * entryWordsShort;
      words[to] = firstRow + index;
      words[to + 1] = (firstRow + index) * rowHighScale;
      words[to + entryKeyAt] = key;
      words[to + entryKeyAt + 1] = key * rowHighScale;
      used += 1;
      if (used === segmentEntries) used = this.fillTail(used);
    }
    this.fillTail(used);
  }

  /** As `appendColumn`, with an entry per key and span (row-masks.ts). No other entries may follow. */
  appendMasks(
    firstRow: number,
    count: number,
    source: Uint32Array,
    at: number,
    column: Column,
  ): void {
    assert(column.highMask === 0, "keys with masks have one word");
    this.beginRows(firstRow, count);
    // Entries may change without getting more.
    this.askedCount = 0;
    const end = firstRow + count;
    for (let row = firstRow; row < end; row = this.spanEnd) {
      if (row >= this.spanEnd) {
        // A span's entries change until it ends, so all of them must fit the tail.
        if (this.tailCount + spanRows > this.segmentEntries) this.endTail();
        this.spanEnd = row - (row % spanRows) + spanRows;
        this.spanFirst = this.tailCount;
      }
      const { spanFirst, tailCount } = this;
      const rows = Math.min(end, this.spanEnd) - row;
      const from = at + (row - firstRow) * column.recordWords;
      const tail = this.openTail();
      this.tailCount = addToSpan(tail, spanFirst, tailCount, row, rows, source, from, column);
      this.count += this.tailCount - tailCount;
    }
  }

  private beginRows(firstRow: number, count: number): void {
    assert(!this.sealed, "nothing is added to a sealed generation");
    assert(firstRow >= this.lastRow, "rows are added in their order");
    this.lastRow = firstRow + count - 1;
  }

  private openTail(): Uint32Array {
    if (this.tailWords.length === 0) this.tailWords = this.take(0);
    return this.tailWords;
  }

  /** The tail has `used` entries now. Returns how many it has after a full one became a segment. */
  private fillTail(used: number): number {
    this.count += used - this.tailCount;
    this.tailCount = used;
    if (used === this.segmentEntries) this.endTail();
    return this.tailCount;
  }

  /** Where the next entry is to be written. */
  private append(row: number, flags: number): number {
    assert(!this.sealed, "nothing is added to a sealed generation");
    if (flags === 0) {
      assert(row >= this.lastRow, "rows are added in their order");
      this.lastRow = row;
    }
    this.openTail();
    const at = this.tailCount * this.entryWords;
    this.tailCount += 1;
    this.count += 1;
    return at;
  }

  /**
   * The tail's entries by key and row, valid until the next entry is added. Returns null if few callers have asked
   * since the last entry was added, because sorting then costs more than it saves.
   */
  sortedTail(): Uint32Array | null {
    const { tailCount } = this;
    if (this.askedCount !== tailCount) {
      this.askedCount = tailCount;
      this.asked = 0;
    }
    this.asked += 1;
    if (this.asked < sortedAfter) return null;
    if (this.asked === sortedAfter) {
      if (this.tailCopy.length === 0) this.tailCopy = this.take(0);
      this.sortInto(this.tailCopy, this.tailWords, tailCount);
    }
    return this.tailCopy;
  }

  /** Narrows down where the tail may have the key of the entry `sought`. The result is valid until the next call. */
  tailSpan(sought: Uint32Array): { readonly first: number; readonly end: number } {
    this.keySpans ??= new KeySpans(this.segmentEntries, this.entryWords);
    return this.keySpans.find(this.tailWords, this.tailCount, sought);
  }

  /**
   * As `sortedTail` for a segment, valid as long as it is. Tasks advance only with ops, so after the last write a segment can
   * stay unsorted for any number of reads.
   */
  sortedWords(segment: Segment): Uint32Array | null {
    if (segment.sorted) return segment.words;
    const walks = this.walked.get(segment) ?? { asked: 0, copy: null };
    if (walks.asked === 0) this.walked.set(segment, walks);
    walks.asked += 1;
    if (walks.asked === sortedAfter) {
      walks.copy = this.take(0);
      this.sortInto(walks.copy, segment.words, segment.count);
    }
    return walks.copy;
  }

  private sortInto(target: Uint32Array, source: Uint32Array, count: number): void {
    if (target !== source) target.set(source.subarray(0, count * this.entryWords));
    const scratch = this.take(0);
    this.kernels.sortEntries(target, 0, count, this.entryWords, scratch);
    this.give(0, scratch);
  }

  private releaseCopy(segment: Segment): void {
    const copy = this.walked.get(segment)?.copy;
    if (copy) this.give(0, copy);
    this.walked.delete(segment);
  }

  private release(segment: Segment): void {
    this.releaseCopy(segment);
    this.give(segment.size, segment.words);
  }

  /** The tail becomes a segment. */
  private endTail(): void {
    this.askedCount = 0;
    const { tailWords, tailCount } = this;
    this.segments.push({ words: tailWords, count: tailCount, size: 0, sorted: false });
    this.tailWords = noWords;
    this.tailCount = 0;
    this.keySpans?.clear();
  }

  /** Sorts the unsorted segments, and merges while four adjacent segments have the same class. */
  tidy(): void {
    this.sortSegments();
    for (let first = this.fullClass(); first >= 0; first = this.fullClass()) {
      this.merge(first, classSegments);
    }
  }

  private sortSegments(): void {
    const { segments } = this;
    for (let index = 0; index < segments.length; index += 1) {
      const { words, count, size, sorted } = segments[index]!;
      if (sorted) continue;
      this.releaseCopy(segments[index]!);
      this.sortInto(words, words, count);
      segments[index] = { words, count, size, sorted: true };
    }
  }

  /** The first of four sorted neighbours of a class, or −1. */
  private fullClass(): number {
    const { segments } = this;
    for (let first = 0; first + classSegments <= segments.length; first += 1) {
      const last = segments[first + classSegments - 1]!;
      if (last.sorted && last.size === segments[first]!.size) return first;
    }
    return -1;
  }

  /**
   * Describes the next step of `tidy` as a task. Returns false if there is nothing to do. Like `takeOver`, it may run
   * only between ops: released memory may be reused, and waiting queries still refer to segments.
   */
  describe(task: BuildTask): boolean {
    assert(this.tidying === null, "a task at a time");
    const { segments, entryWords } = this;
    const unsorted = segments.findIndex(({ sorted }) => !sorted);
    const first = unsorted >= 0 ? unsorted : this.fullClass();
    if (first < 0) return false;
    const inputs = unsorted >= 0 ? 1 : classSegments;
    task.begin(entryWords);
    let count = 0;
    for (let index = first; index < first + inputs; index += 1) {
      const segment = segments[index]!;
      task.addInput(segment.words, false);
      task.addPart(0, segment.count * entryWords);
      count += segment.count;
    }
    const size = this.sizeOf(count, segments[first]!.size);
    const result = { words: this.take(size), count, size, sorted: true };
    const scratch = unsorted >= 0 ? this.take(size) : null;
    task.setTarget(result.words);
    if (scratch !== null) task.sortWith(scratch);
    task.addOutput(0, count);
    this.tidying = { first, count: inputs, result, scratch };
    return true;
  }

  /** The task is done: its result replaces its inputs. */
  takeOver(task: BuildTask): void {
    const { tidying } = this;
    assert(tidying !== null && task.built === 1, "a task was done");
    this.tidying = null;
    if (tidying.scratch !== null) this.give(tidying.result.size, tidying.scratch);
    this.replace(tidying.first, tidying.count, tidying.result);
  }

  private replace(first: number, count: number, result: Segment): void {
    for (const segment of this.segments.splice(first, count, result)) this.release(segment);
  }

  /** The class of memory, `least` or higher, that holds so many entries. */
  private sizeOf(count: number, least: number): number {
    let size = least;
    while (this.segmentEntries * classSegments ** size < count) size += 1;
    return size;
  }

  /** Merges neighbouring segments into one. */
  private merge(first: number, inputCount: number): void {
    const { segments } = this;
    let count = 0;
    for (let index = first; index < first + inputCount; index += 1) count += segments[index]!.count;
    const size = this.sizeOf(count, segments[first]!.size);
    const words = this.take(size);
    this.describeInputs(first, inputCount);
    const merged = this.kernels.mergeEntries(
      words,
      0,
      count,
      this.entryWords,
      this.inputs,
      this.cursors,
    );
    assert(merged === count, "a merge has all entries of its inputs");
    this.inputs.length = 0;
    this.replace(first, inputCount, { words, count, size, sorted: true });
  }

  /**
   * Ends the generation: nothing is added until `clear`. Afterwards all entries are in segments, few enough for one
   * merge. It merges no more than that requires, because an op waits for it.
   */
  seal(): void {
    assert(
      !this.sealed && this.tidying === null,
      "a generation is sealed once, and not during a task",
    );
    if (this.tailCount > 0) this.endTail();
    this.sortSegments();
    // The youngest are the smallest.
    while (this.segments.length > mergeInputsMax) {
      const count = Math.min(this.segments.length - mergeInputsMax + 1, mergeInputsMax);
      this.merge(this.segments.length - count, count);
    }
    this.describeInputs(0, this.segments.length);
    this.sealed = true;
  }

  /** Makes `count` segments from `first` on the inputs of a merge. */
  private describeInputs(first: number, count: number): void {
    const { segments, inputs, cursors } = this;
    inputs.length = count;
    for (let input = 0; input < count; input += 1) {
      const segment = segments[first + input]!;
      inputs[input] = segment.words;
      cursors[input * mergeCursorWords] = 0;
      cursors[input * mergeCursorWords + 1] = segment.count * this.entryWords;
      cursors[input * mergeCursorWords + 2] = 0;
    }
  }

  /** Empties the buffer for a new generation, and keeps the memory. */
  clear(): void {
    for (const segment of this.segments) this.release(segment);
    this.segments.length = 0;
    this.inputs.length = 0;
    this.tailCount = 0;
    this.keySpans?.clear();
    this.askedCount = 0;
    this.count = 0;
    this.lastRow = 0;
    this.spanEnd = 0;
    this.sealed = false;
  }

  private take(size: number): Uint32Array {
    const words = this.spare[size]?.pop();
    if (words !== undefined) return words;
    return this.allocateWords(this.segmentEntries * classSegments ** size * this.entryWords);
  }

  private give(size: number, words: Uint32Array): void {
    while (this.spare.length <= size) this.spare.push([]);
    this.spare[size]!.push(words);
  }
}
