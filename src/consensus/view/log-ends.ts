/**
 * The log ends that replicas have reported to a new primary, including its own.
 *
 * Invariants:
 * - Each belongs to the current view: entering another view clears them.
 * - None is older than `logValidTicks`. A replica repeats its report for as long as it stands.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { frame } from "../../wire/header.ts";
import { joinViewHeader } from "../../wire/replica-headers.ts";
import { logValidTicks } from "../timeouts.ts";
import { LogEnd } from "./new-log.ts";

export class LogEnds {
  /** By replica. */
  readonly list: LogEnd[] = [];
  /** When each was reported. */
  private readonly tickTold: Float64Array;
  private ticks = 0;

  /** @param own - This replica, whose own log does not grow old. */
  constructor(
    replicaCount: number,
    private readonly own: number,
  ) {
    this.tickTold = new Float64Array(replicaCount);
    for (let replica = 0; replica < replicaCount; replica += 1) this.list.push(new LogEnd());
  }

  /** How many are known. */
  get known(): number {
    let known = 0;
    for (const end of this.list) if (end.known) known += 1;
    return known;
  }

  /** A bit for each replica that has executed more than this op. */
  aheadOf(op: number): number {
    let bits = 0;
    for (let replica = 0; replica < this.list.length; replica += 1) {
      const { known, commitMin } = this.list[replica]!;
      if (known && commitMin > op) bits |= 1 << replica;
    }
    return bits;
  }

  clear(): void {
    for (const end of this.list) end.known = false;
  }

  /** The replica's log is void. */
  forget(replica: number): void {
    const end = this.list[replica];
    if (end !== undefined) end.known = false;
  }

  /** Records what a `join_view` reports about its sender's log. */
  learn(message: Message): void {
    const { words } = message;
    const from = message.bytes[frame.at.replica]!;
    assert(from < this.list.length, "only voting replicas offer logs");
    const end = this.list[from]!;
    end.known = true;
    end.logView = words[joinViewHeader.word.logView]!;
    end.op = u64ReadNumber(words, joinViewHeader.word.op);
    end.commitMin = u64ReadNumber(words, joinViewHeader.word.commitMin);
    end.commitMax = u64ReadNumber(words, joinViewHeader.word.commitMax);
    end.checkpointOp = u64ReadNumber(words, joinViewHeader.word.checkpointOp);
    end.present = words[joinViewHeader.word.present]!;
    end.nack = words[joinViewHeader.word.nack]!;
    end.headerCount = words[frame.word.size]! / headerSize - 1;
    assert(end.headerCount * headerWords <= end.headers.length, "the bus has checked the size");
    end.headers.set(words.subarray(headerWords, headerWords * (1 + end.headerCount)));
    // No replica can have a view's log before that view's primary has chosen it.
    if (end.logView >= words[frame.word.view]!) end.known = false;
    this.tickTold[from] = this.ticks;
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    for (let replica = 0; replica < this.list.length; replica += 1) {
      if (replica === this.own || this.ticks - this.tickTold[replica]! <= logValidTicks) continue;
      this.list[replica]!.known = false;
    }
  }
}
