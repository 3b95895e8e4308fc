/**
 * Memory for pages that were frozen, not yet written, and then touched: the frozen content is kept
 * here until it is written. Grows in chunks and keeps them. Ops wait while more than the limit is
 * in use, so it holds at most the limit and what one op touches.
 */
import { assert } from "../../core/assert.ts";
import { pageWords } from "../format.ts";

const chunkPages = 256;
const chunkShift = 8;

export class PageCopies {
  private readonly chunks: Uint32Array[] = [];
  private free: Int32Array = new Int32Array(chunkPages);
  private freeCount = 0;
  inUse = 0;
  inUseMax = 0;

  /** @param limitPages - Above it, `overLimit` tells the engine to let ops wait. */
  constructor(
    private readonly limitPages: number,
    private readonly allocateWords: (count: number) => Uint32Array,
  ) {}

  get overLimit(): boolean {
    return this.inUse > this.limitPages;
  }

  /**
   * Allocates ahead, a chunk at a time, for one copy per changed page. The next freeze takes all those pages, and the
   * op after it may change most of them again.
   */
  growAhead(changedPages: number): void {
    const capacity = this.chunks.length * chunkPages;
    if (capacity + chunkPages <= Math.min(changedPages, this.limitPages)) this.grow();
  }

  /** Copies the page at source[at …) and returns the number of the copy. */
  take(source: Uint32Array, at: number): number {
    if (this.freeCount === 0) this.grow();
    this.freeCount -= 1;
    const copy = this.free[this.freeCount]!;
    this.inUse += 1;
    if (this.inUse > this.inUseMax) this.inUseMax = this.inUse;
    const target = this.chunks[copy >>> chunkShift]!;
    const targetAt = (copy & (chunkPages - 1)) * pageWords;
    copyPage(target, targetAt, source, at);
    return copy;
  }

  /** Moves a copy out to target[targetAt …): its memory may be taken again. */
  give(copy: number, target: Uint32Array, targetAt: number): void {
    assert(this.inUse > 0, "the copy is in use");
    copyPage(
      target,
      targetAt,
      this.chunks[copy >>> chunkShift]!,
      (copy & (chunkPages - 1)) * pageWords,
    );
    this.free[this.freeCount] = copy;
    this.freeCount += 1;
    this.inUse -= 1;
  }

  private grow(): void {
    const first = this.chunks.length * chunkPages;
    this.chunks.push(this.allocateWords(chunkPages * pageWords));
    if (this.free.length < first + chunkPages) {
      const larger = new Int32Array(Math.max(this.free.length * 2, first + chunkPages));
      larger.set(this.free);
      this.free = larger;
    }
    // The lowest on top.
    for (let page = chunkPages - 1; page >= 0; page -= 1) {
      this.free[this.freeCount] = first + page;
      this.freeCount += 1;
    }
  }
}

/** A view per page is cheaper than a loop over its words: 140 ns against 1,500. */
export function copyPage(
  target: Uint32Array,
  targetAt: number,
  source: Uint32Array,
  at: number,
): void {
  target.set(source.subarray(at, at + pageWords), targetAt);
}
