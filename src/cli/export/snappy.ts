/**
 * Compresses in Snappy's raw format: the length, then literals and copies of earlier bytes. Columns of digits give
 * millions of very short literals, and the library's compressor spends most of its time allocating for those.
 *
 * A table remembers where each hash of four bytes was last seen. The output depends only on the input.
 */

const hashBits = 13;
const seen = new Int32Array(2 ** hashBits);
/** Limits of a copy with a two-byte distance. */
const distanceMax = 0xffff;
const copyMax = 64;
/** Longer literals need extra bytes for their length. */
const shortLiteralMax = 60;

/** No copy is longer than what it replaces, and a literal adds at most 5 bytes to 61, or 1 before a copy. */
export function snappySizeMax(size: number): number {
  return 16 + size + (size >>> 3);
}

/** Returns the compressed size. @param out - Has at least `snappySizeMax` bytes. */
export function putSnappy(out: Uint8Array, input: Uint8Array): number {
  const view = new DataView(input.buffer, input.byteOffset, input.length);
  const size = input.length;
  let to = 0;
  let rest = size;
  for (; rest >= 0x80; rest >>>= 7) out[to++] = rest | 0x80;
  out[to++] = rest;

  seen.fill(0);
  let literal = 0;
  for (let at = 1; at + 4 <= size; ) {
    const word = view.getInt32(at, true);
    const slot = Math.imul(word, 0x9e37_79b1) >>> (32 - hashBits);
    const from = seen[slot]!;
    seen[slot] = at;
    const distance = at - from;
    if (distance > distanceMax || view.getInt32(from, true) !== word) {
      // Steps grow in data that does not repeat.
      at += 1 + ((at - literal) >>> 5);
      continue;
    }
    let end = at + 4;
    while (end + 4 <= size && view.getInt32(end, true) === view.getInt32(end - distance, true)) {
      end += 4;
    }
    while (end < size && input[end] === input[end - distance]) end += 1;
    to = putCopy(out, putLiteral(out, to, input, literal, at), distance, end - at);
    at = end;
    literal = end;
  }
  return putLiteral(out, to, input, literal, size);
}

function putLiteral(
  out: Uint8Array,
  start: number,
  input: Uint8Array,
  from: number,
  end: number,
): number {
  const length = end - from;
  if (length === 0) return start;
  let to = start;
  if (length <= shortLiteralMax) {
    out[to++] = (length - 1) << 2;
    for (let at = from; at < end; at += 1) out[to++] = input[at]!;
    return to;
  }
  // Four bytes of length follow.
  out[to++] = 63 << 2;
  for (let shift = 0; shift < 32; shift += 8) out[to++] = (length - 1) >>> shift;
  out.set(input.subarray(from, end), to);
  return to + length;
}

function putCopy(out: Uint8Array, start: number, distance: number, length: number): number {
  let to = start;
  if (length < 12 && distance < 2048) {
    out[to++] = 1 | ((length - 4) << 2) | ((distance >>> 8) << 5);
    out[to++] = distance;
    return to;
  }
  for (let left = length; left > 0; left -= copyMax) {
    out[to++] = 2 | ((Math.min(left, copyMax) - 1) << 2);
    out[to++] = distance;
    out[to++] = distance >>> 8;
  }
  return to;
}
