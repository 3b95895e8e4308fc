/**
 * The request in progress: one object, filled at prefetch and read until the end of commit. Bodies
 * lie in a message's buffer, seen both as bytes and as words.
 */
export class Request {
  operation = 0;
  /** The operation's timestamp. */
  readonly timestamp = new Uint32Array(2);
  words: Uint32Array = new Uint32Array(0);
  bytes: Uint8Array = new Uint8Array(0);
  byteAt = 0;
  wordAt = 0;
  byteLength = 0;
  /** Events of all sub-batches together. */
  events = 0;
  reply: Uint32Array = new Uint32Array(0);
  replyBytes: Uint8Array = new Uint8Array(0);
  replyByteAt = 0;
  replyWordAt = 0;

  /** For a query: the rows that it sees. It ignores later rows. */
  transferCount = 0;
  expiryCount = 0;
  /** For a query: the row of the account that each sub-batch's filter names, or −1 if nothing can match. */
  accountRows: Float64Array = new Float64Array(0);

  /** Copies the query and its body, for a caller that answers it later into its own memory. */
  copyQuery(subBatches: number): Request {
    const copy = new Request();
    const bytes = new Uint8Array(Math.ceil(this.byteLength / 4) * 4);
    bytes.set(this.bytes.subarray(this.byteAt, this.byteAt + this.byteLength));
    copy.operation = this.operation;
    copy.timestamp.set(this.timestamp);
    copy.bytes = bytes;
    copy.words = new Uint32Array(bytes.buffer);
    copy.byteLength = this.byteLength;
    copy.transferCount = this.transferCount;
    copy.expiryCount = this.expiryCount;
    copy.accountRows = this.accountRows.slice(0, subBatches);
    return copy;
  }

  /**
   * Copies the timestamp of an event: event i of N has P − N + 1 + i, where P is the operation's,
   * so that the last event gets exactly P (docs/protocol/operations.md §8.2).
   */
  copyEventTime(event: number, target: Uint32Array): void {
    const low = this.timestamp[0]! - (this.events - 1 - event);
    target[0] = low;
    target[1] = low < 0 ? this.timestamp[1]! - 1 : this.timestamp[1]!;
  }
}
