/**
 * Compares two collections of pairs, each an id and a number, in any order and in constant memory. One side adds a 64-bit
 * hash of each pair, and the other subtracts it. Like a checksum, it misses a difference only by a collision.
 */
import { wordRange } from "../../../core/u128.ts";
import { hashId } from "../../../ledger/indexes/id-table.ts";

const [seedLow, seedHigh] = [0x243f_6a88, 0x1319_8a2e];

export class PairSum {
  private readonly sums = new Int32Array(2);
  private readonly pair = new Uint32Array(4);

  get isZero(): boolean {
    return this.sums[0] === 0 && this.sums[1] === 0;
  }

  /** The id is at words[at]. */
  add(sign: 1 | -1, words: Uint32Array, at: number, number: number): void {
    const { pair, sums } = this;
    pair[0] = hashId(words, at, seedLow);
    pair[1] = hashId(words, at, seedHigh);
    pair[2] = number;
    pair[3] = Math.floor(number / wordRange);
    sums[0]! += sign * hashId(pair, 0, seedLow);
    sums[1]! += sign * hashId(pair, 0, seedHigh);
  }
}
