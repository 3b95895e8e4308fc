/**
 * Ties a block to its reference through the block's header and checksums that cover every byte. Sealing fills them in
 * before a block is written. Verifying checks what was read against them.
 *
 * A block's checksum covers its first part, which holds the checksums of the other parts. So a reader that has verified
 * the first part can verify any other part on its own.
 */

import { pageSize } from "../../core/limits.ts";
import { u64WriteNumber } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import {
  checksum,
  checksumMatches,
  checksumPieces,
  firstMismatchedPiece,
} from "../../native/kernels/checksum.ts";
import {
  BlockType,
  blockHeaderWords,
  blockLayout,
  blockVersion,
  checksumBytes,
  directoryEntryWords,
  pageChecksumAt,
  pagesPerBlock,
  partSize,
  partsPerBlock,
} from "../format.ts";

const at = blockLayout.word;

/** Where a block keeps the checksums of the equally long pieces that follow its first piece. Bytes, except `count`. */
interface Pieces {
  readonly size: number;
  readonly count: number;
  readonly checksumsAt: number;
  readonly stride: number;
}

const pages: Pieces = {
  size: pageSize,
  count: pagesPerBlock,
  checksumsAt: pageChecksumAt(1),
  stride: directoryEntryWords * 4,
};

const parts: Pieces = {
  size: partSize,
  count: partsPerBlock - 1,
  checksumsAt: blockLayout.at.partChecksums,
  stride: checksumBytes,
};

export class BlockSeals {
  private readonly cluster: Uint32Array;

  /** @param cluster - Id of the cluster whose blocks these are: four words, copied. */
  constructor(cluster: Uint32Array) {
    this.cluster = cluster.slice(0, 4);
  }

  /**
   * Fills the header of the block at words[wordAt] and computes its checksum. The payload must be in place, with zeros
   * after `length` bytes.
   */
  seal(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    type: BlockType,
    table: number,
    op: number,
    first: number,
    count: number,
    length: number,
    omitted = 0,
  ): void {
    const words = buffer.words;
    words[wordAt + at.cluster] = this.cluster[0]!;
    words[wordAt + at.cluster + 1] = this.cluster[1]!;
    words[wordAt + at.cluster + 2] = this.cluster[2]!;
    words[wordAt + at.cluster + 3] = this.cluster[3]!;
    words[wordAt + at.address] = address;
    words[wordAt + at.address + 1] = 0;
    u64WriteNumber(words, wordAt + at.op, op);
    u64WriteNumber(words, wordAt + at.first, first);
    words[wordAt + at.version] = blockVersion;
    words[wordAt + at.type] = type;
    words[wordAt + at.table] = table;
    words[wordAt + at.length] = length;
    words[wordAt + at.count] = count;
    words[wordAt + at.omitted] = omitted;
    for (let word = at.partChecksums; word < blockHeaderWords; word += 1) words[wordAt + word] = 0;

    const byteAt = wordAt * 4;
    const { bytes } = buffer;
    const { size, count: pieceCount, checksumsAt, stride } = piecesOf(type);
    checksumPieces(bytes, byteAt + checksumsAt, stride, bytes, byteAt + size, size, pieceCount);
    checksum(bytes, byteAt, bytes, byteAt + checksumBytes, size - checksumBytes);
  }

  /** Like `verify`, but accepts any block type: checks only that the block matches the reference. */
  matches(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    checksums: Uint32Array,
    checksumAt: number,
  ): boolean {
    const type = buffer.words[wordAt + at.type]!;
    if (type < BlockType.rows || type > BlockType.runIndex) return false;
    return this.verify(buffer, wordAt, address, checksums, checksumAt, type as BlockType) === null;
  }

  /** True when words[wordAt …) is the first page of the page block with this reference. */
  startsBlock(buffer: IoBuffer, wordAt: number, ref: Uint32Array): boolean {
    const { words } = buffer;
    for (let word = 0; word < 4; word += 1) {
      if (words[wordAt + word] !== ref[1 + word]) return false;
    }
    // The reference's checksum covers this whole page, including its type and address.
    if (words[wordAt + at.address] !== ref[0] || words[wordAt + at.type] !== BlockType.pages) {
      return false;
    }
    return soundTo(buffer, wordAt, pageSize);
  }

  /** True if words[pageAt …) is page `unit` of the block whose first page is at words[wordAt …). */
  hasPage(buffer: IoBuffer, wordAt: number, unit: number, pageAt: number): boolean {
    const checksumAt = wordAt * 4 + pageChecksumAt(unit);
    return checksumMatches(buffer.bytes, checksumAt, buffer.bytes, pageAt * 4, pageSize);
  }

  /**
   * Checks the block at words[wordAt] against its reference. Returns null when it is that very
   * block, sound in every byte, or why it is not.
   *
   * @param checksums - The reference's four words of checksum are at checksums[checksumAt].
   */
  verify(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    checksums: Uint32Array,
    checksumAt: number,
    type: BlockType,
  ): string | null {
    const reason = this.verifyFirst(buffer, wordAt, address, checksums, checksumAt, type);
    if (reason !== null) return reason;
    const byteAt = wordAt * 4;
    const { bytes } = buffer;
    const { size, count, checksumsAt, stride } = piecesOf(type);
    const expectedAt = byteAt + checksumsAt;
    const piece = firstMismatchedPiece(
      bytes,
      expectedAt,
      stride,
      bytes,
      byteAt + size,
      size,
      count,
    );
    if (piece === -1) return null;
    return type === BlockType.pages ? `checksum mismatch in page ${piece + 1}` : mismatch;
  }

  /** Like `verify`, for the first part only. If it passes, the checksums of the other parts can be trusted. */
  verifyFirst(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    checksums: Uint32Array,
    checksumAt: number,
    type: BlockType,
  ): string | null {
    const words = buffer.words;
    const covered = piecesOf(type).size;
    const sound = soundTo(buffer, wordAt, covered);
    if (!sound) {
      // It may be an intact block of another type. Naming that block helps more than reporting a mismatch.
      const other = covered === pageSize ? partSize : pageSize;
      if (!soundTo(buffer, wordAt, other)) return mismatch;
    }
    if (words[wordAt + at.address] !== address) {
      return `holds block ${words[wordAt + at.address]}: a misdirected write or read`;
    }
    for (let word = 0; word < 4; word += 1) {
      if (words[wordAt + word] !== checksums[checksumAt + word]) {
        return "holds another version of this block: a lost write";
      }
    }
    if (!sound) return mismatch;
    // The reference pins all that follows; only a bug in the writer can make it differ.
    for (let word = 0; word < 4; word += 1) {
      if (words[wordAt + at.cluster + word] !== this.cluster[word])
        return "belongs to another cluster";
    }
    if (words[wordAt + at.version] !== blockVersion) {
      return `has block format version ${words[wordAt + at.version]}, not ${blockVersion}`;
    }
    if (words[wordAt + at.type] !== type) {
      return `has block type ${words[wordAt + at.type]}, not ${type}`;
    }
    return null;
  }
}

export const mismatch = "checksum mismatch";

/** True when a part of the block at words[wordAt], not its first, has the checksum at expected[expectedAt]. */
export function partMatches(
  buffer: IoBuffer,
  wordAt: number,
  part: number,
  expected: Uint8Array,
  expectedAt: number,
): boolean {
  const byteAt = wordAt * 4 + part * partSize;
  return checksumMatches(expected, expectedAt, buffer.bytes, byteAt, partSize);
}

function piecesOf(type: BlockType): Pieces {
  return type === BlockType.pages ? pages : parts;
}

/** True when the block's checksum is that of its first `covered` bytes. */
function soundTo(buffer: IoBuffer, wordAt: number, covered: number): boolean {
  const byteAt = wordAt * 4;
  return checksumMatches(
    buffer.bytes,
    byteAt,
    buffer.bytes,
    byteAt + checksumBytes,
    covered - checksumBytes,
  );
}
