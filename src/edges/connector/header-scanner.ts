/**
 * Follows the message boundaries in one direction of a connection, and shows each header to its owner before any byte
 * of that message passes. Bodies pass as they arrive, unchecked, so the scanner holds less than one header.
 */
import { allocateMemory, type Memory } from "../../client/fields.ts";
import { assert } from "../../core/assert.ts";
import { headerSize } from "../../core/limits.ts";
import { frame } from "../../wire/header.ts";

/** Whether the message may pass. It must have passed `checkFrame` then. The memory is valid during the call. */
export type HeaderJudge = (header: Memory) => boolean;

const nothing = new Uint8Array(0);

export class HeaderScanner {
  /** A copy, because a header in a chunk is not aligned. */
  private readonly header = allocateMemory(headerSize);
  /** The start of a header whose rest has not arrived. */
  private held: Uint8Array = nothing;
  /** Bytes of the current message that have not arrived. */
  private missing = 0;

  constructor(private readonly judge: HeaderJudge) {}

  /** @returns The bytes that may pass now. Null if a header was refused, which ends the use of this scanner. */
  scan(chunk: Uint8Array): Uint8Array | null {
    const bytes = this.held.length === 0 ? chunk : Buffer.concat([this.held, chunk]);
    let at = this.missing;
    while (at + headerSize <= bytes.length) {
      this.header.bytes.set(bytes.subarray(at, at + headerSize));
      if (!this.judge(this.header)) return null;
      const size = this.header.words[frame.word.size]!;
      assert(size >= headerSize, "the judge checked the size");
      at += size;
    }
    if (at >= bytes.length) {
      this.missing = at - bytes.length;
      this.held = nothing;
      return bytes;
    }
    this.missing = 0;
    this.held = Uint8Array.from(bytes.subarray(at));
    return bytes.subarray(0, at);
  }
}
