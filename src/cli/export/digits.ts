/** Writes numbers and times as ASCII, straight from their words. Each function returns the end of what it wrote. */
import { formatTimestamp } from "../repl/timestamps.ts";

const zero = 0x30;
/** Six digits: a remainder times 2^32, plus a word, is then exact in a double. */
const groupRange = 1_000_000;
const wordRange = 2 ** 32;

const quotient = new Float64Array(4);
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

/** Divides the integer of `count` words at words[from…] into `groups`. Returns how many it needs. */
function divide(words: Uint32Array, from: number, count: number): number {
  for (let index = 0; index < count; index += 1) quotient[index] = words[from + index]!;
  let top = count - 1;
  for (let groupCount = 0; ; groupCount += 1) {
    while (top > 0 && quotient[top] === 0) top -= 1;
    if (top === 0 && quotient[0]! < groupRange) {
      groups[groupCount] = quotient[0]!;
      return groupCount + 1;
    }
    let remainder = 0;
    for (let index = top; index >= 0; index -= 1) {
      const value = remainder * wordRange + quotient[index]!;
      const whole = Math.floor(value / groupRange);
      quotient[index] = whole;
      remainder = value - whole * groupRange;
    }
    groups[groupCount] = remainder;
  }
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
  groups.fill(0, divide(words, from, 2));
  const ms = (groups[3]! * groupRange + groups[2]!) * groupRange + groups[1]!;
  const seconds = Math.floor(ms / 1000);
  if (seconds !== cachedSeconds) {
    cachedSeconds = seconds;
    cachedDate = formatTimestamp(BigInt(seconds) * 1_000_000_000n).slice(0, -10);
  }
  const end = putPadded(out, putAscii(out, at, cachedDate), ms - 1000 * seconds, 3);
  return putAscii(out, putGroup(out, end, groups[0]!), "Z");
}
