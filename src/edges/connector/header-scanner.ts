/**
 * Follows the message boundaries in one direction of a connection, and shows each header to its owner before any byte
 * of that message passes. Bodies pass as they arrive, unchecked, so the scanner holds less than one header.
 */
import { allocateMemory, type Memory } from "../../client/fields.ts";
import { assert } from "../../core/assert.ts";
import { headerSize } from "../../core/limits.ts";
import { frame } from "../../wire/header.ts";

/**
 * Whether the message may pass, or is left out. It must have passed `checkFrame` in both cases. The memory is valid
 * during the call.
 */
export type HeaderJudge = (header: Memory) => boolean | "omit";

const nothing = new Uint8Array(0);

export class HeaderScanner {
  /** A copy, because a header in a chunk is not aligned. */
  private readonly header = allocateMemory(headerSize);
  /** The start of a header whose rest has not arrived. */
  private held: Uint8Array = nothing;
  /** Bytes of the current message that have not arrived. */
  private missing = 0;
  private omits = false;

  constructor(private readonly judge: HeaderJudge) {}

  /** Whether the bytes that have passed end with a whole message. */
  get isBetweenMessages(): boolean {
    return this.missing === 0;
  }

  /** @returns The bytes that may pass now. Null if a header was refused, which ends the use of this scanner. */
  scan(chunk: Uint8Array): Uint8Array | null {
    const bytes = this.held.length === 0 ? chunk : Buffer.concat([this.held, chunk]);
    let at = this.missing;
    const parts: Uint8Array[] = [];
    let from = this.omits ? at : 0;
    while (at + headerSize <= bytes.length) {
      this.header.bytes.set(bytes.subarray(at, at + headerSize));
      const verdict = this.judge(this.header);
      if (verdict === false) return null;
      const size = this.header.words[frame.word.size]!;
      assert(size >= headerSize, "the judge checked the size");
      this.omits = verdict === "omit";
      if (this.omits) {
        parts.push(bytes.subarray(from, at));
        from = at + size;
      }
      at += size;
    }
    this.missing = Math.max(0, at - bytes.length);
    this.held = at >= bytes.length ? nothing : Uint8Array.from(bytes.subarray(at));
    const last = bytes.subarray(from, at);
    return parts.length === 0 ? last : Buffer.concat([...parts, last]);
  }
}
