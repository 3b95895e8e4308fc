/** Writes numbers and times as ASCII, straight from their words. Each function returns the end of what it wrote. */
import { formatTimestamp } from "./timestamps.ts";

const zero = 0x30;
/** Six digits: a group times a word is then exact in a double. */
const groupRange = 1_000_000;

/** Least significant first. 39 digits make seven groups. */
const groups = new Int32Array(7);

function putPadded(out: Uint8Array, at: number, value: number, digits: number): number {
  let rest = value;
  for (let to = at + digits - 1; to >= at; to -= 1) {
    const next = (rest / 10) | 0;
    out[to] = zero + rest - 10 * next;
    rest = next;
  }
  return at + digits;
}

/** The three digits of 0 to 999, one per byte. */
const triples = Int32Array.from({ length: 1000 }, (_, value) =>
  Buffer.from(String(value).padStart(3, "0")).readUIntLE(0, 3),
);

function putGroup(out: Uint8Array, at: number, value: number): number {
  const thousands = (value / 1000) | 0;
  const first = triples[thousands]!;
  const second = triples[value - 1000 * thousands]!;
  out[at] = first;
  out[at + 1] = first >> 8;
  out[at + 2] = first >> 16;
  out[at + 3] = second;
  out[at + 4] = second >> 8;
  out[at + 5] = second >> 16;
  return at + 6;
}

/** Sets one group, and returns the carry. */
function carry(index: number, value: number): number {
  const whole = Math.floor(value / groupRange);
  groups[index] = value - whole * groupRange;
  return whole;
}

/**
 * Divides the integer of `count` words at words[from…] into `groups`. Returns how many it needs.
 *
 * Each word is multiplied by the groups of its weight, which takes a third of the divisions of long division:
 *
 *   2^32 =                       4294 967296
 *   2^64 =           18 446744 073709 551616
 *   2^96 = 79228 162514 264337 593544 000000 − 49664, so that the first sum stays below 2^53
 */
function divide(words: Uint32Array, from: number, count: number): number {
  const second = count > 1 ? words[from + 1]! : 0;
  const third = count > 2 ? words[from + 2]! : 0;
  const fourth = count > 3 ? words[from + 3]! : 0;
  let rest = carry(0, words[from]! + second * 967_296 + third * 551_616 - fourth * 49_664);
  rest = carry(1, rest + second * 4294 + third * 73_709 + fourth * 593_544);
  rest = carry(2, rest + third * 446_744 + fourth * 264_337);
  rest = carry(3, rest + third * 18 + fourth * 162_514);
  rest = carry(4, rest + fourth * 79_228);
  groups[6] = carry(5, rest);
  let length = groups.length;
  while (length > 1 && groups[length - 1] === 0) length -= 1;
  return length;
}

/** The unsigned integer of 1 to 4 words at words[from…]. */
export function putDecimal(
  out: Uint8Array,
  at: number,
  words: Uint32Array,
  from: number,
  count: number,
): number {
  // Most optional fields are 0.
  let upper = 0;
  for (let index = 1; index < count; index += 1) upper |= words[from + index]!;
  if (upper === 0 && words[from]! < 10) {
    out[at] = zero + words[from]!;
    return at + 1;
  }
  const last = divide(words, from, count) - 1;
  const leading = groups[last]!;
  let digits = 1;
  for (let limit = 10; leading >= limit; limit *= 10) digits += 1;
  let end = putPadded(out, at, leading, digits);
  for (let index = last - 1; index >= 0; index -= 1) end = putGroup(out, end, groups[index]!);
  return end;
}

export function putAscii(out: Uint8Array, at: number, text: string): number {
  for (let index = 0; index < text.length; index += 1) out[at + index] = text.charCodeAt(index);
  return at + text.length;
}

let cachedSeconds = -1;
let cachedDate = "";

/** The timestamp at words[from…], as `formatTimestamp` writes it. The date is computed only when the second changes. */
export function putTime(out: Uint8Array, at: number, words: Uint32Array, from: number): number {
  divide(words, from, 2);
  const ms = (groups[3]! * groupRange + groups[2]!) * groupRange + groups[1]!;
  const seconds = Math.floor(ms / 1000);
  if (seconds !== cachedSeconds) {
    cachedSeconds = seconds;
    cachedDate = formatTimestamp(BigInt(seconds) * 1_000_000_000n).slice(0, -10);
  }
  const end = putPadded(out, putAscii(out, at, cachedDate), ms - 1000 * seconds, 3);
  return putAscii(out, putGroup(out, end, groups[0]!), "Z");
}
