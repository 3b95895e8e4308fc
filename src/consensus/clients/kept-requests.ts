/**
 * Keeps the newest request of each client and lane that reached this replica while it was not the primary, was
 * handing over, or had its log still to raise. A request forwarded to a primary that has just crashed is lost, and the
 * client retries only after its timeout. The kept copy goes to the next primary as soon as there is one.
 *
 * Keeping a request promises nothing: the replica that takes it checks it like a newly arrived one.
 *
 * Invariants:
 * - No request is older than the owner's limit (`prune`).
 * - There is at most one request per lane, and this replica has executed neither it nor a later one. Otherwise a kept
 *   `register` of a session that has since ended would create a new session.
 * - At most `keptSmallMax` small and `keptLargeMax` large messages are held; the pool has that many extra. At the
 *   limit, the oldest message of the same size class is dropped. The extra requests of windows displace nothing.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { u128Equal } from "../../core/u128.ts";
import { isRead } from "../../protocol/operations.ts";
import { requestHeader } from "../../wire/header.ts";
import { isExtra, laneIndex } from "../../wire/window.ts";

export const keptSmallMax = 64;
export const keptLargeMax = 4;

const keptMax = keptSmallMax + keptLargeMax;

const { client, lane } = requestHeader.word;

function replaces(request: Uint32Array, kept: Uint32Array): boolean {
  if (!u128Equal(kept, client, request, client)) return false;
  return request[lane] === 0 || kept[lane] === 0 || laneIndex(request) === laneIndex(kept);
}

export class KeptRequests {
  /** Oldest first, `count` of them, and when each was sent last. Of one length, so nothing is allocated. */
  private readonly messages: (Message | null)[] = new Array<Message | null>(keptMax).fill(null);
  private readonly ticks = new Float64Array(keptMax);
  private count = 0;
  /** The indexes that `showMore` has yet to visit, without the last. */
  private showFrom = 0;
  private showTo = 0;

  get length(): number {
    return this.count;
  }

  /** Takes a reference. @param tick - Now. */
  keep(request: Message, tick: number): void {
    const { messages } = this;
    let ofItsSize = 0;
    let oldest = -1;
    for (let index = this.count - 1; index >= 0; index -= 1) {
      const kept = messages[index]!;
      if (replaces(request.words, kept.words)) {
        this.release(index);
        oldest -= 1;
      } else if (kept.large === request.large) {
        ofItsSize += 1;
        oldest = index;
      }
    }
    assert(
      ofItsSize <= (request.large ? keptLargeMax : keptSmallMax),
      "kept requests fit their share of the pool",
    );
    if (isExtra(request.words) && 2 * ofItsSize >= keptSmallMax) return;
    if (ofItsSize === (request.large ? keptLargeMax : keptSmallMax)) this.release(oldest);
    assert(this.count < keptMax, "the oldest has made room");
    request.pool.ref(request);
    messages[this.count] = request;
    this.ticks[this.count] = tick;
    this.count += 1;
  }

  private release(index: number): void {
    const message = this.remove(index);
    message.pool.unref(message);
  }

  /** The reference passes to the caller. */
  private remove(index: number): Message {
    const { messages, ticks } = this;
    assert(index >= 0 && index < this.count, "the request is kept");
    const message = messages[index]!;
    const last = this.count - 1;
    for (let at = index; at < last; at += 1) {
      messages[at] = messages[at + 1]!;
      ticks[at] = ticks[at + 1]!;
    }
    messages[last] = null;
    this.count = last;
    if (index < this.showFrom) this.showFrom -= 1;
    if (index < this.showTo) this.showTo -= 1;
    return message;
  }

  /**
   * A request of this client was executed. The client may have sent the next one already.
   * @param executed - Its number.
   */
  forget(words: Uint32Array, clientAt: number, executed: number): void {
    for (let index = this.count - 1; index >= 0; index -= 1) {
      const kept = this.messages[index]!.words;
      if (!u128Equal(kept, client, words, clientAt)) continue;
      if (kept[requestHeader.word.request]! <= executed) this.release(index);
    }
  }

  /** Drops requests last sent before `tick`. Live clients repeat theirs. */
  prune(tick: number): void {
    while (this.count > 0 && this.ticks[0]! < tick) this.release(0);
  }

  /** The same for reads only. No op shows that a read was answered. */
  pruneReads(tick: number): void {
    for (let index = this.count - 1; index >= 0; index -= 1) {
      const operation = this.messages[index]!.bytes[requestHeader.at.operation]!;
      if (this.ticks[index]! < tick && isRead(operation)) this.release(index);
    }
  }

  /** Visits up to `most` of the oldest requests. */
  show(most: number, take: (request: Message) => void): void {
    this.showFrom = 0;
    this.showTo = this.count;
    this.showMore(most, take);
  }

  /** Visits up to `most` of those that were there at the last `show`, and are still unvisited. */
  showMore(most: number, take: (request: Message) => void): void {
    for (let left = most; left > 0 && this.showFrom < this.showTo; left -= 1) {
      this.showFrom += 1;
      take(this.messages[this.showFrom - 1]!);
    }
  }

  /** Hands over all, oldest first, and keeps none of them. */
  drain(take: (request: Message) => void): void {
    for (let count = this.count; count > 0; count -= 1) {
      const message = this.remove(0);
      take(message);
      message.pool.unref(message);
    }
  }
}
