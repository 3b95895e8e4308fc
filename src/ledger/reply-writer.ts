/**
 * Writes the reply of a read-only operation: the elements in order, then, for multi-batch operations, the trailer with
 * the count of each sub-batch.
 */
import { assert } from "../core/assert.ts";
import { copyWords } from "../core/copy-words.ts";
import { messageBodySizeMax } from "../core/limits.ts";
import { finishReply } from "../protocol/body.ts";
import { operationResultSize } from "../protocol/operations.ts";
import type { Request } from "./request.ts";

export class ReplyWriter {
  words: Uint32Array = new Uint32Array(0);
  /** Where the next element goes. */
  wordAt = 0;
  private bytes: Uint8Array = new Uint8Array(0);
  private byteAt = 0;
  private operation = 0;
  private elementSize = 0;
  private elements = 0;
  private subBatches = 0;
  /** Elements per sub-batch; grows with their number. */
  private counts = new Uint16Array(64);

  begin(request: Request): void {
    this.words = request.reply;
    this.bytes = request.replyBytes;
    this.byteAt = request.replyByteAt;
    this.wordAt = request.replyWordAt;
    this.operation = request.operation;
    this.elementSize = operationResultSize[request.operation]!;
    this.elements = 0;
    this.subBatches = 0;
    this.counts[0] = 0;
  }

  /** Elements of the sub-batch in progress. */
  get count(): number {
    return this.counts[this.subBatches]!;
  }

  /** Counts the element just written at `wordAt`. */
  advance(): void {
    this.elements += 1;
    this.counts[this.subBatches] = this.counts[this.subBatches]! + 1;
    this.wordAt += this.elementSize / 4;
    assert(this.elements * this.elementSize <= messageBodySizeMax, "the reply fits a message");
  }

  /** Copies a record as the next element. */
  copy(source: Uint32Array, at: number): void {
    copyWords(this.words, this.wordAt, source, at, this.elementSize / 4);
    this.advance();
  }

  endSubBatch(): void {
    this.subBatches += 1;
    assert(this.subBatches <= 0xffff, "sub-batches are counted in 16 bits");
    if (this.subBatches === this.counts.length) {
      const { counts } = this;
      this.counts = new Uint16Array(4 * counts.length);
      this.counts.set(counts);
    }
    this.counts[this.subBatches] = 0;
  }

  /** Returns the length of the reply. */
  finish(): number {
    return finishReply(
      this.operation,
      this.bytes,
      this.byteAt,
      this.elements,
      this.counts,
      this.subBatches,
    );
  }
}
