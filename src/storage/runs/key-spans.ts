/**
 * Says between which positions an unsorted tail (entry-buffer.ts) may have a key. A write that searches an index adds to
 * its tail between two searches, so no sorted copy lasts, and each search would scan thousands of other keys.
 *
 * A table has the first and last position of the keys with each hash. It catches up with the tail only when it is asked.
 *
 * Invariant: every entry with the key lies within the span. Entries with other keys may lie there too.
 */
import { assert } from "../../core/assert.ts";
import { entryKeyAt } from "../../native/kernels/sorted-runs/run-kernels.ts";

export class KeySpans {
  /** The result of `find`. */
  first = 0;
  end = 0;
  /** By slot: `first` and `end`. A free slot has two zeros. */
  private readonly slots: Uint16Array;
  private readonly shift: number;
  /** The entries that the table knows. */
  private count = 0;

  constructor(
    entriesMax: number,
    private readonly entryWords: number,
  ) {
    assert(entriesMax < 2 ** 16, "a position fits a slot");
    this.shift = Math.clz32(entriesMax) - 1;
    this.slots = new Uint16Array(2 * 2 ** (32 - this.shift));
  }

  /** @param words - Since `clear`, the keys of these entries have not changed. */
  find(words: Uint32Array, count: number, sought: Uint32Array): this {
    const { slots } = this;
    for (let entry = this.count; entry < count; entry += 1) {
      const at = this.slotOf(words, entry * this.entryWords);
      if (slots[at + 1] === 0) slots[at] = entry;
      slots[at + 1] = entry + 1;
    }
    this.count = count;
    const at = this.slotOf(sought, 0);
    this.first = slots[at]!;
    this.end = slots[at + 1]!;
    return this;
  }

  clear(): void {
    if (this.count > 0) this.slots.fill(0);
    this.count = 0;
  }

  private slotOf(words: Uint32Array, at: number): number {
    let mixed = 0;
    for (let word = entryKeyAt; word < this.entryWords; word += 1)
      mixed = Math.imul(mixed ^ (mixed >>> 15) ^ words[at + word]!, 0x9e37_79b1);
    return 2 * (mixed >>> this.shift);
  }
}
