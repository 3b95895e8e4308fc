/**
 * The replies to each session's unanswered writes (wire/window.ts), back to back and oldest first.
 *
 * They are part of the session table, and so of a checkpoint's blocks. The zone of stored replies could not hold them: it
 * is overwritten in place, and replay does not rebuild an older reply that a torn write has destroyed. No open replica
 * lacks them, and state sync, repair, scrubbing and backup treat them like any other block.
 *
 * Invariant: a session's replies have rising request numbers, and keep within `lanesMax` and `windowBytesMax`.
 */
import { assert } from "../../core/assert.ts";
import { headerWords } from "../../core/limits.ts";
import { u128Equal } from "../../core/u128.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { lanesMax, windowBytesMax } from "../../wire/window.ts";

const slotWords = windowBytesMax / 4;

export class WindowReplies {
  /** Of all sessions together. */
  totalWords = 0;
  private readonly words: Uint32Array;
  private readonly lengths: Uint32Array;

  constructor(clientsMax: number) {
    this.words = new Uint32Array(clientsMax * slotWords);
    this.lengths = new Uint32Array(clientsMax);
  }

  isEmpty(slot: number): boolean {
    return this.lengths[slot] === 0;
  }

  /** Valid until the session changes. */
  of(slot: number): Uint32Array {
    return this.words.subarray(slot * slotWords, this.end(slot));
  }

  /** The reply to the request with this header, or null. Valid until the session changes. */
  find(slot: number, request: Uint32Array): Uint32Array | null {
    for (let at = slot * slotWords; at < this.end(slot); at = this.after(at)) {
      if (
        u128Equal(this.words, at + replyHeader.word.requestChecksum, request, frame.word.checksum)
      )
        return this.words.subarray(at, this.after(at));
    }
    return null;
  }

  /** Whether a reply of this many bytes fits behind those from request `keepFrom` on. */
  fits(slot: number, keepFrom: number, size: number): boolean {
    const first = this.seek(slot, keepFrom);
    let count = 0;
    for (let at = first; at < this.end(slot); at = this.after(at)) count += 1;
    return count < lanesMax && 4 * (this.end(slot) - first) + size <= windowBytesMax;
  }

  dropBefore(slot: number, keepFrom: number): void {
    const first = this.seek(slot, keepFrom);
    this.words.copyWithin(slot * slotWords, first, this.end(slot));
    this.resize(slot, this.end(slot) - first);
  }

  clear(slot: number): void {
    this.resize(slot, 0);
  }

  append(slot: number, reply: Uint32Array): void {
    const size = reply[frame.word.size]!;
    assert(size % 4 === 0, "a reply is whole words");
    assert(this.fits(slot, 0, size), "a reply that does not fit stops its window");
    this.words.set(reply.subarray(0, size / 4), this.end(slot));
    this.resize(slot, this.lengths[slot]! + size / 4);
  }

  /** Takes what `of` has returned, from a checkpoint. Returns false if it is anything else. */
  restore(slot: number, replies: Uint32Array): boolean {
    this.clear(slot);
    for (let rest = replies; rest.length > 0;) {
      const words = (rest[frame.word.size] ?? 0) / 4;
      if (!Number.isInteger(words) || words < headerWords || words > rest.length) return false;
      if (!this.fits(slot, 0, 4 * words)) return false;
      this.append(slot, rest);
      rest = rest.subarray(words);
    }
    return true;
  }

  private seek(slot: number, request: number): number {
    let at = slot * slotWords;
    while (at < this.end(slot) && this.words[at + replyHeader.word.request]! < request)
      at = this.after(at);
    return at;
  }

  private after(at: number): number {
    return at + this.words[at + frame.word.size]! / 4;
  }

  private end(slot: number): number {
    return slot * slotWords + this.lengths[slot]!;
  }

  private resize(slot: number, words: number): void {
    this.totalWords += words - this.lengths[slot]!;
    this.lengths[slot] = words;
  }
}
