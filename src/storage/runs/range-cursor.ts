/**
 * Reads the entries of an index with short keys in the order of key and row, up or down from a given entry. It has the
 * shape of the ledger's `RangeCursor` (ledger/store.ts).
 *
 * It merges sorted *sources* with a binary heap: the complete runs, and the segments and tails of both generations.
 * Each entry is in exactly one source, so the result does not depend on cuts, merges, sorting or caches.
 *
 * - A run is read through a small window, which is a copy. The caches may drop its block at any time.
 * - Entries that are not sorted yet are read through sorted copies, which are kept for the next `open`.
 *
 * `open` examines one block of each run that has entries left. After that, the work follows the entries taken.
 */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber, u64WriteNumber } from "../../core/u128.ts";
import { groupEntries } from "../../native/kernels/sorted-runs/entry-groups.ts";
import { entryKeyAt } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { CachedSource } from "../grid/cached-reader.ts";
import { type BlockFetcher, requestBlock } from "./block-fetcher.ts";
import { BlockShape } from "./block-shape.ts";
import type { EntryBuffer } from "./entry-buffer.ts";
import { firstNotBelow, lastNotAbove } from "./entry-search.ts";
import { unread } from "./index-cursor.ts";
import { entryWordsShort } from "./options.ts";
import type { Run } from "./run.ts";
import { SortedCopies } from "./sorted-copies.ts";
import type { SortedIndex } from "./sorted-index.ts";

const entryWords = entryWordsShort;
/** Entries of a run that are copied at a time. */
const windowEntries = 256;
/** A tail is copied in two parts. The first is a multiple of this many entries, so it is rarely sorted again. */
const tailStep = 1024;

class Source {
  /** The entries that are left in memory: from words[at] on, up or down to `end`, which is excluded. */
  words: Uint32Array;
  at = 0;
  end = 0;
  /** Null if the source is in memory as a whole. */
  run: Run | null = null;
  /** Where the run's next window begins: in this block, after so many entries of the walk, or 0 if that is unknown. */
  block = 0;
  place = 0;
  readonly shape = new BlockShape();
  readonly window = new Uint32Array(windowEntries * entryWords);

  constructor() {
    this.words = this.window;
  }
}

export class RangeCursor implements CachedSource {
  private step = 1;
  /** No entry before it is returned. */
  private readonly first = new Uint32Array(entryWords);
  private readonly copies = new SortedCopies();
  /** Those from `sourceCount` on are not in use. */
  private readonly sources: Source[] = [];
  private sourceCount = 0;
  /** The sources with entries in memory, by their next entry. */
  private readonly heap: Source[] = [];
  /** Sources whose next block must be read. Until then, the next entry is unknown. */
  private readonly waiting: Source[] = [];
  /** Sources whose block is being read. */
  private readonly reading: Source[] = [];

  constructor(private readonly fetcher: BlockFetcher) {}

  /** Starts at the first entry that is not before the key at key[keyAt] with this row. A `step` of −1 walks down. */
  open(index: SortedIndex, key: Uint32Array, keyAt: number, row: number, step = 1): void {
    assert(index.entryWords === entryWords, "ranges have keys of two words");
    assert(this.reading.length === 0, "no read is under way");
    const { first } = this;
    u64WriteNumber(first, 0, row);
    first[entryKeyAt] = key[keyAt]!;
    first[entryKeyAt + 1] = key[keyAt + 1]!;
    this.step = step;
    this.sourceCount = 0;
    this.heap.length = 0;
    this.waiting.length = 0;
    this.copies.begin(index.kernels);
    for (const runs of index.levels) for (const run of runs) this.addRun(run);
    if (index.sealed !== null) this.addBuffer(index.sealed);
    this.addBuffer(index.active);
  }

  private addRun(run: Run): void {
    if (this.step * run.compareFence(this.step > 0 ? run.blocks : 0, this.first, 0) < 0) return;
    const source = this.addSource();
    source.run = run;
    source.block = Math.max(0, run.fenceAbove(this.first, 0) - 1);
    source.place = 0;
    this.load(source);
  }

  private addBuffer({ segments, tailWords, tailCount }: EntryBuffer): void {
    for (const { words, count, sorted } of segments) {
      if (sorted) this.addSorted(words, count);
      else this.addUnsorted(words, 0, count);
    }
    const settled = tailCount - (tailCount % tailStep);
    this.addUnsorted(tailWords, 0, settled);
    this.addUnsorted(tailWords, settled, tailCount - settled);
  }

  private addUnsorted(words: Uint32Array, from: number, count: number): void {
    if (count > 0) this.addSorted(this.copies.of(words, from * entryWords, count), count);
  }

  private addSorted(words: Uint32Array, count: number): void {
    const place = this.passed(words, 0, count);
    if (place === count) return;
    const source = this.addSource();
    source.run = null;
    this.offer(source, words, place, count);
  }

  /** How many of the `count` entries at words[at] come before `first` in the walk. */
  private passed(words: Uint32Array, at: number, count: number): number {
    if (this.step > 0) return firstNotBelow(words, at, count, 0, this.first, entryWords);
    return count - 1 - lastNotAbove(words, at, count - 1, this.first, entryWords);
  }

  /** The source goes on with the `count` entries of `words`, of which the walk has `passed` some. */
  private offer(source: Source, words: Uint32Array, passed: number, count: number): void {
    source.words = words;
    source.at = (this.step > 0 ? passed : count - 1 - passed) * entryWords;
    source.end = (this.step > 0 ? count : -1) * entryWords;
    this.insert(source);
  }

  private addSource(): Source {
    if (this.sourceCount === this.sources.length) this.sources.push(new Source());
    this.sourceCount += 1;
    return this.sources[this.sourceCount - 1]!;
  }

  /**
   * Writes the next entries, at least one and at most `countMax`, to `rows` and `keys` (two words each). Returns their
   * number, 0 after the last entry, or `unread`.
   */
  take(rows: Float64Array, keys: Uint32Array, countMax: number): number {
    const { heap, waiting } = this;
    let count = 0;
    while (count < countMax && heap.length > 0 && waiting.length === 0) {
      const source = heap[0]!;
      const { words, at } = source;
      rows[count] = u64ReadNumber(words, at);
      keys[2 * count] = words[at + entryKeyAt]!;
      keys[2 * count + 1] = words[at + entryKeyAt + 1]!;
      count += 1;
      source.at += this.step * entryWords;
      if (source.at !== source.end) {
        this.sink(source);
        continue;
      }
      const last = heap.pop()!;
      if (last !== source) this.sink(last);
      this.load(source);
    }
    return count === 0 && waiting.length > 0 ? unread : count;
  }

  /** Fills the window of a source that is in no list, from the cache. Otherwise the source waits, or has ended. */
  private load(source: Source): void {
    const { fetcher } = this;
    const { run } = source;
    while (run !== null && source.block >= 0 && source.block < run.blocks) {
      const slot = fetcher.find(run, source.block);
      if (slot < 0) {
        this.waiting.push(source);
        return;
      }
      if (this.copyWindow(source, run, fetcher.words(slot), fetcher.blockAt(slot))) return;
    }
  }

  /** Copies from the source's block, at words[blockAt …). Returns false if all its entries are before `first`. */
  private copyWindow(source: Source, run: Run, words: Uint32Array, blockAt: number): boolean {
    const { step } = this;
    const { shape, window } = source;
    const entries = shape.locate(run, source.block).count;
    const place = this.windowPlace(source, words, blockAt);
    // A window of a sheet begins with a group. Only the block's last group may be short.
    const reach = step > 0 ? place + windowEntries : entries - place - windowEntries;
    const first = step > 0 ? place : Math.max(0, Math.ceil(reach / groupEntries) * groupEntries);
    const end = step > 0 ? Math.min(entries, reach) : entries - place;
    const count = Math.max(0, end - first);
    source.place = place + count;
    if (source.place === entries) {
      source.block += step;
      source.place = 0;
    }
    shape.copy(this.fetcher.kernels, words, blockAt, first, end, window, 0);
    const passed = this.passed(window, 0, count);
    if (passed === count) return false;
    this.offer(source, window, passed, count);
    return true;
  }

  /** How many entries of the walk in the source's block come before its next window. A few more may be before `first`. */
  private windowPlace({ shape, place }: Source, words: Uint32Array, blockAt: number): number {
    if (place > 0) return place;
    const { count } = shape;
    if (!shape.isPacked) return this.passed(words, blockAt + shape.plainAt(0), count);
    const first = shape.seekGroup(words, blockAt, 0, count - 1, this.first, 0, 0);
    return this.step > 0 ? first : Math.max(0, count - first - groupEntries);
  }

  /**
   * After `unread`: loads the missing blocks. Returns true if already done; otherwise calls `onDone` later, never
   * synchronously. No other fetch may run meanwhile.
   */
  read(onDone: () => void): boolean {
    if (!this.findMissing()) return true;
    this.fetcher.read(this, onDone);
    return false;
  }

  /** Loads waiting sources whose blocks have come into the cache, until the last one needs a read. */
  private findMissing(): boolean {
    const { waiting } = this;
    for (let source = waiting.pop(); source !== undefined; source = waiting.pop()) {
      const others = waiting.length;
      this.load(source);
      if (waiting.length > others) return true;
    }
    return false;
  }

  /** Internal: the next block to read. */
  next(request: BlockRequest): boolean {
    if (!this.findMissing()) return false;
    const source = this.waiting.pop()!;
    assert(source.run !== null, "only runs are read");
    requestBlock(request, source.run, source.block);
    this.reading.push(source);
    return true;
  }

  /** Internal: copies the window at once, because the cache may not keep the block. */
  received(request: BlockRequest, words: Uint32Array, at: number): void {
    const { reading } = this;
    let place = 0;
    while (reading[place]!.run!.refs.address(reading[place]!.block) !== request.ref[0]) place += 1;
    const source = reading[place]!;
    reading[place] = reading[reading.length - 1]!;
    reading.pop();
    if (!this.copyWindow(source, source.run!, words, at)) {
      this.waiting.push(source);
    }
  }

  private insert(source: Source): void {
    const { heap, step } = this;
    let place = heap.length;
    heap.push(source);
    while (place > 0 && isBefore(source, heap[(place - 1) >>> 1]!, step)) {
      heap[place] = heap[(place - 1) >>> 1]!;
      place = (place - 1) >>> 1;
    }
    heap[place] = source;
  }

  /** Puts the source at the top of the heap, or below it. */
  private sink(source: Source): void {
    const { heap, step } = this;
    let place = 0;
    for (let child = 1; child < heap.length; child = 2 * place + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!, step)) child += 1;
      if (isBefore(source, heap[child]!, step)) break;
      heap[place] = heap[child]!;
      place = child;
    }
    heap[place] = source;
  }
}

function isBefore(a: Source, b: Source, step: number): boolean {
  for (let word = entryWords - 1; word >= 0; word -= 1) {
    const left = a.words[a.at + word]!;
    const right = b.words[b.at + word]!;
    if (left !== right) return step > 0 ? left < right : left > right;
  }
  return false;
}
