/**
 * Splits a stream of bytes into prepares, whether it comes from a replica or from a file. Both are untrusted, so every
 * prepare is checked as a replica would check it.
 */
import { headerSize, messageSizeMax, sectorSize } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { headerMessageSize, headerOp, type Memory, scratchMemory } from "../wal/headers.ts";
import {
  checkBody,
  checkFrame,
  FrameVerdict,
  HeaderRule,
  headerRule,
} from "../wire/frame-check.ts";
import { Command, frame, prepareHeader } from "../wire/header.ts";
import type { Moment } from "./names.ts";

/** A prepare's place in the hash chain. */
export interface Position extends Moment {
  /** Four words. */
  readonly checksum: Uint32Array;
}

export function readU64(words: Uint32Array, at: number): bigint {
  return (BigInt(words[at + 1]!) << 32n) | BigInt(words[at]!);
}

/** For the prepare header at the start of `words`. */
export function momentOf(words: Uint32Array): Moment {
  return { op: headerOp(words, 0), time: readU64(words, prepareHeader.word.timestamp) };
}

export function positionOf(words: Uint32Array): Position {
  const { op, time } = momentOf(words);
  return { op, time, checksum: words.slice(0, 4) };
}

export function follows(words: Uint32Array, parent: Position): boolean {
  const isNext = headerOp(words, 0) === parent.op + 1;
  return isNext && u128Equal(words, prepareHeader.word.parent, parent.checksum, 0);
}

/** The stream is not a sequence of valid prepares. */
export class InvalidPrepare extends Error {}

export class PrepareSplitter {
  /** Bytes of the next prepare that have arrived. */
  filled = 0;
  /** Grows on demand, because every segment gets a splitter, and most hold only small prepares. */
  private memory = scratchMemory(sectorSize);

  constructor(private readonly cluster: Uint32Array) {}

  /**
   * Yields the prepares that these bytes complete. Each is valid until the next one is asked for.
   * @throws {InvalidPrepare}
   */
  *split(input: Uint8Array): Generator<Memory> {
    for (let at = 0; at < input.length;) {
      const { bytes, words } = this.memory;
      const hadHeader = this.filled >= headerSize;
      const wanted = hadHeader ? headerMessageSize(words, 0) : headerSize;
      const part = input.subarray(at, at + wanted - this.filled);
      bytes.set(part, this.filled);
      this.filled += part.length;
      at += part.length;
      if (this.filled < wanted) return;
      if (!hadHeader) this.checkHeader();
      const size = headerMessageSize(words, 0);
      if (size > bytes.length) {
        this.memory = scratchMemory(messageSizeMax);
        this.memory.bytes.set(bytes);
      }
      if (this.filled < size) continue;
      this.filled = 0;
      if (!checkBody(bytes, 0, size) || headerRule(bytes, words, 0) !== HeaderRule.ok) {
        throw new InvalidPrepare();
      }
      yield { bytes: bytes.subarray(0, size), words };
    }
  }

  private checkHeader(): void {
    const { bytes, words } = this.memory;
    const sound = checkFrame(bytes, words, 0, this.cluster) === FrameVerdict.ok;
    if (sound && bytes[frame.at.command] === Command.prepare) return;
    this.filled = 0;
    throw new InvalidPrepare();
  }
}
