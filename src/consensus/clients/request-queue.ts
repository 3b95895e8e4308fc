/**
 * Queues requests until they become prepares. Each item becomes one prepare. It holds a single request or, while the
 * pipeline is busy, a group of requests. A group shares one prepare, one journal write and one
 * round trip (group commit).
 *
 * A group's body is the requests' bodies back to back, then one table entry per request in the
 * same order (wire/header.ts `groupEntry`); the table comes last because bodies arrive before
 * their number is known. A group of one is sealed as a plain prepare.
 *
 * Starting prepares while the disk is busy would use up a volume's I/Os. A client that sent its waiting entries in two
 * alternating halves was slower than one that sent them together.
 *
 * Invariants:
 * - An item never exceeds a message, `groupRequestsMax` requests, the bound on reply bytes, or `eventsMax` new rows.
 * - A `register` is alone in its item: the session number is the op.
 * - Requests keep their order, which the writes of a window rely on.
 */

import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { groupRequestsMax, headerSize, messageBodySizeMax } from "../../core/limits.ts";
import { RingQueue } from "../../core/ring-queue.ts";
import { u64AddNumber, u128Copy } from "../../core/u128.ts";
import { roomOf } from "../../protocol/body.ts";
import { eventsMax, isOfBooks, mayPostEntries, Operation } from "../../protocol/operations.ts";
import { Command, frame, groupEntry, prepareHeader, requestHeader } from "../../wire/header.ts";
import { writePrepareLevel } from "../../wire/upgrade.ts";
import { isExtra } from "../../wire/window.ts";

const entryWords = groupEntry.size / 4;
const bodyWord = headerSize / 4;

/** Worst-case reply bytes of one group. Bounds the memory that its execution may ask for. */
export const groupReplyBytesMax = 4 * 1024 * 1024;

/** One prepare in the making. */
export class PendingPrepare {
  message: Message | null = null;
  requests = 0;
  bodySize = 0;
  /** Sum of the requests' timestamp deltas; see `timestampSpan`. */
  deltas = 0;
  replyBytes = 0;
  /** Rows that its requests may add to each table. An entry of a book can add more than its size suggests. */
  rows = 0;
  /** No request may join: a register, grouping is off, or its time is fixed. */
  closed = false;
  postsEntries = false;
  readonly entries = new Uint32Array(groupRequestsMax * entryWords);

  /**
   * How far the timestamps of this item reach: its last request's timestamp is
   * base + timestampSpan, where base = max(previous + gap, clock). Each request after the first
   * takes at least one nanosecond, as if it were an op of its own.
   */
  get timestampSpan(): number {
    return this.deltas + this.requests - 1;
  }

  /** Bytes of its prepare. A group ends with a table of its requests. */
  get size(): number {
    return headerSize + this.bodySize + (this.requests > 1 ? this.requests * groupEntry.size : 0);
  }

  reset(): void {
    this.message = null;
    this.requests = 0;
    this.bodySize = 0;
    this.deltas = 0;
    this.replyBytes = 0;
    this.rows = 0;
    this.closed = false;
    this.postsEntries = false;
  }

  /** Where `entries` has the client of one of its requests. */
  clientAt(request: number): number {
    return request * entryWords + groupEntry.word.client;
  }
}

export class RequestQueue {
  private readonly waiting: RingQueue<PendingPrepare>;
  private readonly free: PendingPrepare[] = [];
  private readonly pool: MessagePool;
  private readonly grouping: boolean;

  constructor(pool: MessagePool, capacity: number, grouping: boolean) {
    this.pool = pool;
    this.grouping = grouping;
    this.waiting = new RingQueue<PendingPrepare>(capacity);
    for (let count = 0; count < capacity; count += 1) this.free.push(new PendingPrepare());
  }

  get length(): number {
    return this.waiting.length;
  }

  peek(): PendingPrepare | undefined {
    return this.waiting.peek();
  }

  /**
   * Adds a request that passed all checks: to the last item when it has room, else as a new one.
   * Takes a reference on the message when it keeps it.
   * @param delta - The request's timestamp delta.
   * @param replyBytes - Worst case of its reply's body.
   * @returns false when the queue is full: nothing was taken.
   */
  push(request: Message, delta: number, replyBytes: number): boolean {
    const last = this.waiting.peekLast();
    if (last !== undefined && this.join(last, request, delta, replyBytes)) return true;
    if (this.waiting.full) return false;
    // Windows leave half of the queue to the first requests of other clients.
    if (isExtra(request.words) && this.free.length <= this.length) return false;
    const item = this.free.pop();
    assert(item !== undefined, "items that do not wait are free");
    assert(item.message === null, "a free item holds no message");
    assert(item.requests === 0, "a free item holds no request");
    this.pool.ref(request);
    item.message = request;
    item.closed = !this.grouping || operationOf(request) === Operation.register;
    this.addEntry(item, request, delta, replyBytes);
    this.waiting.push(item);
    return true;
  }

  /** Keeps later requests out of the items that wait now, and returns their number. */
  close(): number {
    const last = this.waiting.peekLast();
    if (last !== undefined) last.closed = true;
    return this.length;
  }

  /** Takes the oldest item out. The caller seals it, then calls `recycle`. */
  shift(): PendingPrepare {
    const item = this.waiting.shift();
    assert(item !== undefined, "the queue is not empty");
    return item;
  }

  recycle(item: PendingPrepare): void {
    assert(item.requests > 0, "an item is recycled once");
    item.reset();
    this.free.push(item);
  }

  private join(item: PendingPrepare, request: Message, delta: number, replyBytes: number): boolean {
    if (item.closed || item.requests === groupRequestsMax) return false;
    if (operationOf(request) === Operation.register) return false;
    if (item.replyBytes + replyBytes > groupReplyBytesMax) return false;
    if (item.rows + rowsOf(request, delta) > eventsMax) return false;
    const size = request.words[frame.word.size]! - headerSize;
    const tableSize = (item.requests + 1) * groupEntry.size;
    const bodySize = item.bodySize + size;
    if (bodySize + tableSize > messageBodySizeMax) return false;
    const message = item.message;
    assert(message !== null, "a waiting item has a message");
    const target = this.withRoom(item, message, headerSize + bodySize + tableSize);
    if (target === null) return false;
    target.bytes.set(
      request.bytes.subarray(headerSize, headerSize + size),
      headerSize + item.bodySize,
    );
    this.addEntry(item, request, delta, replyBytes);
    return true;
  }

  /** The item's message, exchanged for a large one when it is too small; null when none is free. */
  private withRoom(item: PendingPrepare, message: Message, size: number): Message | null {
    if (size <= message.bytes.length) return message;
    const larger = this.pool.get(size);
    if (larger === null) return null;
    const used = headerSize + item.bodySize;
    larger.bytes.set(message.bytes.subarray(0, used), 0);
    this.pool.unref(message);
    item.message = larger;
    return larger;
  }

  private addEntry(
    item: PendingPrepare,
    request: Message,
    delta: number,
    replyBytes: number,
  ): void {
    assert(item.requests < groupRequestsMax, "the group's table has room");
    assert(item.requests === 0 || !item.closed, "no request joins a closed item");
    const words = request.words;
    const bodySize = words[frame.word.size]! - headerSize;
    const at = item.requests * entryWords;
    const entries = item.entries;
    u128Copy(entries, at + groupEntry.word.requestChecksum, words, frame.word.checksum);
    u128Copy(entries, at + groupEntry.word.client, words, requestHeader.word.client);
    entries[at + groupEntry.word.session] = words[requestHeader.word.session]!;
    entries[at + groupEntry.word.session + 1] = words[requestHeader.word.session + 1]!;
    entries[at + groupEntry.word.request] = words[requestHeader.word.request]!;
    entries[at + groupEntry.word.release] = words[frame.word.release]!;
    entries[at + groupEntry.word.bodySize] = bodySize;
    entries[at + groupEntry.word.operation] = operationOf(request);
    const { lane, answered, previous } = requestHeader.word;
    entries[at + groupEntry.word.keepFrom] = words[lane] === 0 ? 0 : words[answered]! + 1;
    entries[at + groupEntry.word.previous] = words[previous]!;
    item.requests += 1;
    item.bodySize += bodySize;
    item.deltas += delta;
    item.rows += rowsOf(request, delta);
    item.replyBytes += replyBytes;
    item.postsEntries ||= mayPostEntries(operationOf(request));
  }
}

/** A plain request takes a nanosecond for each row. One to books declares its room. */
function rowsOf(request: Message, delta: number): number {
  const operation = operationOf(request);
  if (!isOfBooks(operation)) return delta;
  return roomOf(operation, request.bytes, headerSize, request.size - headerSize);
}

export function operationOf(request: Message): number {
  return request.words[requestHeader.word.operation]! & 0xff;
}

/** The fields that the primary assigns when it converts an item into a prepare. */
export interface PrepareFields {
  readonly cluster: Uint32Array;
  view: number;
  replica: number;
  op: number;
  commit: number;
  /** The format level of the previous prepare. */
  level: number;
  /** Low and high word of the item's last timestamp. */
  readonly timestamp: Uint32Array;
  /** Checksum of the previous prepare. */
  readonly parent: Uint32Array;
  readonly checkpointId: Uint32Array;
}

/**
 * Rewrites the item's message in place into an unsealed prepare: everything but the checksums.
 * The body of a single request stays as it is; a group's table is appended to it.
 * @returns Whether `checksumBody` of the message is still that of its body.
 */
export function writePrepare(item: PendingPrepare, fields: PrepareFields): boolean {
  assert(item.requests > 0, "a prepare holds a request");
  assert(fields.commit < fields.op, "a new op is not committed yet");
  const message = item.message;
  assert(message !== null, "an item has a message");
  const words = message.words;
  const group = item.requests > 1;
  const { size } = item;
  if (group) {
    assert(item.bodySize % 4 === 0, "request bodies are whole words");
    words.set(item.entries.subarray(0, item.requests * entryWords), bodyWord + item.bodySize / 4);
  }
  assert(size <= message.bytes.length, "the prepare fits its message");
  const bodyChecksumAt = frame.word.checksumBody;
  const kept0 = words[bodyChecksumAt]!;
  const kept1 = words[bodyChecksumAt + 1]!;
  const kept2 = words[bodyChecksumAt + 2]!;
  const kept3 = words[bodyChecksumAt + 3]!;
  words.fill(0, 0, bodyWord);
  words[bodyChecksumAt] = kept0;
  words[bodyChecksumAt + 1] = kept1;
  words[bodyChecksumAt + 2] = kept2;
  words[bodyChecksumAt + 3] = kept3;
  u128Copy(words, frame.word.cluster, fields.cluster, 0);
  words[frame.word.size] = size;
  words[frame.word.view] = fields.view;
  message.bytes[frame.at.command] = Command.prepare;
  message.bytes[frame.at.replica] = fields.replica;
  u128Copy(words, prepareHeader.word.parent, fields.parent, 0);
  u128Copy(words, prepareHeader.word.checkpointId, fields.checkpointId, 0);
  u64AddNumber(words, prepareHeader.word.op, 0, 0, fields.op);
  u64AddNumber(words, prepareHeader.word.commit, 0, 0, fields.commit);
  words[prepareHeader.word.timestamp] = fields.timestamp[0]!;
  words[prepareHeader.word.timestamp + 1] = fields.timestamp[1]!;
  message.bytes[prepareHeader.at.requests] = item.requests;
  writePrepareLevel(message.bytes, fields.level);
  if (group) {
    message.bytes[prepareHeader.at.operation] = Operation.group;
    return false;
  }
  const entries = item.entries;
  words[frame.word.release] = entries[groupEntry.word.release]!;
  u128Copy(words, prepareHeader.word.requestChecksum, entries, groupEntry.word.requestChecksum);
  u128Copy(words, prepareHeader.word.client, entries, groupEntry.word.client);
  words[prepareHeader.word.request] = entries[groupEntry.word.request]!;
  words[prepareHeader.word.keepFrom] = entries[groupEntry.word.keepFrom]!;
  words[prepareHeader.word.previous] = entries[groupEntry.word.previous]!;
  message.bytes[prepareHeader.at.operation] = entries[groupEntry.word.operation]! & 0xff;
  return true;
}
