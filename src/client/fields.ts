/**
 * Reads and writes the integer fields of records: bigints and numbers on one side, words in memory on the other. Every
 * value from the application is checked here. A value that does not fit its field is never truncated.
 *
 * `put…` returns false for such a value, so writing a record needs no field names; `valueError` then builds the error.
 * Integers of up to 64 bits, the common case, are read without bigint arithmetic.
 */
import { inspect } from "node:util";

/** Three views of a message's memory. */
export interface Memory {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
  readonly wide: BigUint64Array;
}

const u64Max = 2n ** 64n - 1n;
const u128Max = 2n ** 128n - 1n;

/** Returns uninitialised memory: the caller must write every byte. @param size - In bytes, a multiple of 8. */
export function allocateMemory(size: number): Memory {
  const bytes = Buffer.allocUnsafeSlow(size);
  return memoryOf(bytes.buffer as ArrayBuffer, bytes.byteOffset, size);
}

export function memoryOf(buffer: ArrayBuffer, at: number, size: number): Memory {
  return {
    bytes: new Uint8Array(buffer, at, size),
    words: new Uint32Array(buffer, at, size / 4),
    wide: new BigUint64Array(buffer, at, size / 8),
  };
}

/** @param at - Index of the field's lower half in `wide`. */
export function put128(wide: BigUint64Array, at: number, value: bigint): boolean {
  if (typeof value !== "bigint") return false;
  // Each comparison of a wide bigint is a call, so no value takes more than two.
  if (value <= u64Max) {
    if (value < 0n) return false;
    wide[at + 1] = 0n;
  } else {
    if (value > u128Max) return false;
    wide[at + 1] = value >> 64n;
  }
  wide[at] = value;
  return true;
}

export function put64(wide: BigUint64Array, at: number, value: bigint): boolean {
  if (typeof value !== "bigint" || value < 0n || value > u64Max) return false;
  wide[at] = value;
  return true;
}

export function put32(words: Uint32Array, at: number, value: number): boolean {
  if (typeof value !== "number" || value >>> 0 !== value) return false;
  words[at] = value;
  return true;
}

/** Two fields of 16 bits that share a word, the first one in its lower half. */
export function putPair(words: Uint32Array, at: number, low: number, high: number): boolean {
  if (typeof low !== "number" || (low & 0xffff) !== low) return false;
  if (typeof high !== "number" || (high & 0xffff) !== high) return false;
  words[at] = (high << 16) | low;
  return true;
}

export function read128(wide: BigUint64Array, at: number): bigint {
  const high = wide[at + 1]!;
  const low = wide[at]!;
  return high === 0n ? low : (high << 64n) | low;
}

/**
 * The error for a value, or undefined if the value fits: `transfer 17: amount must not be negative, got -5n`.
 * @param name - The start of the message.
 * @param bits - The field's width. Fields of 64 bits and more are bigints.
 */
export function valueError(name: string, value: unknown, bits: number): Error | undefined {
  const got = `got ${shown(value)}`;
  if (bits >= 64) {
    if (typeof value !== "bigint") {
      const remedy = Number.isSafeInteger(value) ? `: write ${value}n` : "";
      return new TypeError(`${name} must be a bigint, ${got}${remedy}`);
    }
    if (value < 0n) return new RangeError(`${name} must not be negative, ${got}`);
    if (value >> BigInt(bits) === 0n) return undefined;
    return new RangeError(`${name} must be less than 2^${bits}, ${got}`);
  }
  const allowed = `a whole number from 0 to ${2 ** bits - 1}`;
  if (typeof value !== "number") return new TypeError(`${name} must be ${allowed}, ${got}`);
  if (Number.isInteger(value) && value >= 0 && value < 2 ** bits) return undefined;
  return new RangeError(`${name} must be ${allowed}, ${got}`);
}

/** Formats a value for messages: on one line, and truncated. */
export function shown(value: unknown): string {
  // `inspect` splits long arrays over several lines regardless.
  const text = inspect(value, { depth: 0, breakLength: Number.POSITIVE_INFINITY }).replace(
    /\s+/g,
    " ",
  );
  return text.length <= 60 ? text : `${text.slice(0, 60)}…`;
}
