/**
 * A signed amount of 128 bits as a value, for code that is off the hot paths and so may allocate.
 *
 * Invariant: no value changes. Sums do not overflow, because they add at most some thousand amounts below 2^112.
 */
import { u128Add, u128IsZero, u128Subtract } from "../../core/u128.ts";
import { signedCompare } from "./amounts.ts";

export class Units {
  static readonly zero = new Units(new Uint32Array(4));

  private constructor(readonly words: Uint32Array) {}

  /** @param without - Bits of the top word that are no part of the amount. */
  static at(words: Uint32Array, at: number, without = 0): Units {
    const copy = words.slice(at, at + 4);
    copy[3]! &= ~without;
    return new Units(copy);
  }

  get isZero(): boolean {
    return u128IsZero(this.words, 0);
  }

  get isNegative(): boolean {
    return this.words[3]! >>> 31 === 1;
  }

  /** Zero in place of a negative amount. */
  get orZero(): Units {
    return this.isNegative ? Units.zero : this;
  }

  plus(other: Units): Units {
    const words = new Uint32Array(4);
    u128Add(words, 0, this.words, 0, other.words, 0);
    return new Units(words);
  }

  minus(other: Units): Units {
    const words = new Uint32Array(4);
    u128Subtract(words, 0, this.words, 0, other.words, 0);
    return new Units(words);
  }

  exceeds(other: Units): boolean {
    return signedCompare(this.words, 0, other.words, 0) > 0;
  }

  atMost(other: Units): Units {
    return this.exceeds(other) ? other : this;
  }
}
