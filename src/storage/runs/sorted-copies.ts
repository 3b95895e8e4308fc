/**
 * Sorted copies of the unsorted parts of one index's generations, for range-cursor.ts. The index has short entries,
 * which are distinct and never undone. So a part is identified by its first entry and its length, and its copy stays
 * valid for ever.
 *
 * Memory is bounded by the parts that are unsorted at the same time: a tail and the segments that wait for their task.
 */
import { assert } from "../../core/assert.ts";
import { u128Copy, u128Equal } from "../../core/u128.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { entryWordsShort } from "./options.ts";

const noWords = new Uint32Array(0);

class Copy {
  words: Uint32Array = noWords;
  readonly first = new Uint32Array(entryWordsShort);
  count = 0;
}

export class SortedCopies {
  /** In the order of the calls since `begin`, which rarely changes. */
  private readonly copies: Copy[] = [];
  private used = 0;
  private scratch: Uint32Array = noWords;
  private kernels: RunKernels | null = null;

  /** Earlier copies are no longer in use. */
  begin(kernels: RunKernels): void {
    this.kernels = kernels;
    this.used = 0;
  }

  /** The `count` entries at words[at], which are in the order of rows, by key and row. Valid until `begin`. */
  of(words: Uint32Array, at: number, count: number): Uint32Array {
    assert(this.kernels !== null, "copies are made after begin");
    if (this.used === this.copies.length) this.copies.push(new Copy());
    const copy = this.copies[this.used]!;
    this.used += 1;
    if (u128Equal(copy.first, 0, words, at) && copy.count === count) return copy.words;
    const length = count * entryWordsShort;
    u128Copy(copy.first, 0, words, at);
    copy.count = count;
    copy.words = withRoom(copy.words, length);
    copy.words.set(words.subarray(at, at + length));
    this.scratch = withRoom(this.scratch, length);
    this.kernels.sortEntries(copy.words, 0, count, entryWordsShort, this.scratch);
    return copy.words;
  }
}

function withRoom(words: Uint32Array, length: number): Uint32Array {
  return words.length >= length ? words : new Uint32Array(2 ** Math.ceil(Math.log2(length)));
}
