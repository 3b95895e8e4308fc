/**
 * A map from numbers to small places that lives for one record, and is emptied without touching its memory. It finds an
 * account or a term that occurs twice.
 */
import { assert } from "../../core/assert.ts";
import { none } from "./disk.ts";

export class Places {
  private readonly keys: Float64Array;
  private readonly places: Int32Array;
  /** A slot is in use if it has the current round. */
  private readonly rounds: Float64Array;
  private round = 0;
  private mask = 0;

  constructor(countMax: number) {
    const slots = slotsFor(countMax);
    this.keys = new Float64Array(slots);
    this.places = new Int32Array(slots);
    this.rounds = new Float64Array(slots);
  }

  /** Few keys use few slots, which stay in the processor's cache. */
  clear(countMax: number): void {
    this.round += 1;
    this.mask = slotsFor(countMax) - 1;
    assert(this.mask < this.keys.length, "the keys fit");
  }

  /**
   * Returns the place that the key has. If it has none, it gets this one, and the result is `none`.
   * @param key - Its lower bits are well mixed.
   */
  claim(key: number, place: number): number {
    let slot = key & this.mask;
    for (; this.rounds[slot] === this.round; slot = (slot + 1) & this.mask) {
      if (this.keys[slot] === key) return this.places[slot]!;
    }
    this.rounds[slot] = this.round;
    this.keys[slot] = key;
    this.places[slot] = place;
    return none;
  }
}

function slotsFor(count: number): number {
  return 2 << (32 - Math.clz32(count));
}
