/**
 * The checksum of headers, bodies and everything on disk: AEGIS-128L as a 128-bit MAC with zero key and nonce. It
 * detects corruption and misdirected I/O; it does not authenticate.
 *
 * The addon computes it with AES instructions. Without the addon, checksum-portable.ts computes it.
 */
import { assert } from "../../core/assert.ts";
import { loadAddon } from "../addon.ts";
import { nativeLayout } from "../layout.ts";
import { checksumPortable } from "./checksum-portable.ts";

export { checksumPortable };

/** Bytes of a checksum. */
export const checksumSize = 16;
/** Pieces in one call of `checksumPieces`. */
export const checksumPiecesMax = nativeLayout.checksumPiecesMax;

export type ChecksumImplementation = "native" | "portable";

type ChecksumFunction = typeof checksumPortable;

let implementation: ChecksumImplementation | null = null;
/** The first call chooses the implementation, so that merely importing the client does not load the addon. */
let compute: ChecksumFunction = (target, targetAt, source, at, length) => {
  checksumImplementation();
  compute(target, targetAt, source, at, length);
};
let computePieces: typeof checksumPieces = (
  target,
  targetAt,
  stride,
  source,
  at,
  length,
  count,
) => {
  checksumImplementation();
  computePieces(target, targetAt, stride, source, at, length, count);
};

/**
 * For tests and the simulator; otherwise the addon is used automatically if it loads. Returns false, and changes
 * nothing, if the wanted implementation is not available.
 */
export function useChecksumImplementation(wanted: ChecksumImplementation): boolean {
  const addon = wanted === "native" ? loadAddon() : null;
  if (wanted === "native" && addon === null) return false;
  implementation = wanted;
  compute = addon === null ? checksumPortable : addon.checksum;
  computePieces = addon === null ? checksumPiecesPortable : addon.checksumPieces;
  return true;
}

/** The implementation in use, for the log line at startup. */
export function checksumImplementation(): ChecksumImplementation {
  if (implementation === null) {
    implementation = "portable";
    compute = checksumPortable;
    computePieces = checksumPiecesPortable;
    useChecksumImplementation("native");
  }
  return implementation;
}

/**
 * Writes the checksum of source[at … at + length) into target[targetAt … targetAt + 16). The
 * target may lie in the same array as the source.
 */
export function checksum(
  target: Uint8Array,
  targetAt: number,
  source: Uint8Array,
  at: number,
  length: number,
): void {
  compute(target, targetAt, source, at, length);
}

const scratch = new Uint8Array(checksumSize);

/** True when expected[expectedAt … expectedAt + 16) is the checksum of the source range. */
export function checksumMatches(
  expected: Uint8Array,
  expectedAt: number,
  source: Uint8Array,
  at: number,
  length: number,
): boolean {
  compute(scratch, 0, source, at, length);
  let difference = 0;
  for (let index = 0; index < checksumSize; index += 1) {
    difference |= scratch[index] ^ expected[expectedAt + index];
  }
  return difference === 0;
}

/**
 * Checksums `count` consecutive pieces of `length` bytes each, starting at source[at]. The checksum of piece i goes to
 * target[targetAt + i * stride]. All input is read before the target changes. On CPUs with VAES the addon computes two
 * or four pieces at once.
 *
 * @param stride - Bytes, at least 16.
 * @param count - 1 to `checksumPiecesMax`.
 */
export function checksumPieces(
  target: Uint8Array,
  targetAt: number,
  stride: number,
  source: Uint8Array,
  at: number,
  length: number,
  count: number,
): void {
  computePieces(target, targetAt, stride, source, at, length, count);
}

const piecesScratch = new Uint8Array(checksumPiecesMax * checksumSize);

/** The twin of the addon's `checksumPieces`. */
export function checksumPiecesPortable(
  target: Uint8Array,
  targetAt: number,
  stride: number,
  source: Uint8Array,
  at: number,
  length: number,
  count: number,
): void {
  assert(count >= 1 && count <= checksumPiecesMax, "count of pieces is in range");
  assertChecksumsInside(target, targetAt, stride, count);
  for (let piece = 0; piece < count; piece += 1) {
    checksumPortable(piecesScratch, piece * checksumSize, source, at + piece * length, length);
  }
  for (let piece = 0; piece < count; piece += 1) {
    for (let index = 0; index < checksumSize; index += 1) {
      target[targetAt + piece * stride + index] = piecesScratch[piece * checksumSize + index];
    }
  }
}

/**
 * The index of the first piece whose checksum is not the one at expected[expectedAt + index * stride], or −1 if all
 * match. The arguments are those of `checksumPieces`.
 */
export function firstMismatchedPiece(
  expected: Uint8Array,
  expectedAt: number,
  stride: number,
  source: Uint8Array,
  at: number,
  length: number,
  count: number,
): number {
  assertChecksumsInside(expected, expectedAt, stride, count);
  computePieces(piecesScratch, 0, checksumSize, source, at, length, count);
  for (let piece = 0; piece < count; piece += 1) {
    const foundAt = piece * checksumSize;
    const wantedAt = expectedAt + piece * stride;
    let difference = 0;
    for (let index = 0; index < checksumSize; index += 1) {
      difference |= piecesScratch[foundAt + index] ^ expected[wantedAt + index];
    }
    if (difference !== 0) return piece;
  }
  return -1;
}

function assertChecksumsInside(bytes: Uint8Array, at: number, stride: number, count: number): void {
  assert(stride >= checksumSize, "checksums do not overlap");
  const end = at + (count - 1) * stride + checksumSize;
  assert(at >= 0 && end <= bytes.length, "checksums lie inside their array");
}

/** The checksum of no bytes: what an empty body carries. */
export const checksumOfEmpty: Uint8Array = new Uint8Array(checksumSize);
checksumPortable(checksumOfEmpty, 0, checksumOfEmpty, 0, 0);
