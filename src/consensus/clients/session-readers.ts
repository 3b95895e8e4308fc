/**
 * What this replica knows about each session's reads, which leave no trace in the session table. Members pass on which
 * sessions have read, so that the primary, and its successor, can spare them when the table is full.
 *
 * Invariant: all of it is local and may be lost or outdated. It reaches replicated state only through the prepare of a
 * `register` (register-limits.ts).
 */

import { headerWords } from "../../core/limits.ts";
import { frame } from "../../wire/header.ts";
import { lanesMax } from "../../wire/window.ts";

export class SessionReaders {
  /** By `placeOf`: the number of the latest read that arrived here, and the tick at which it last did. */
  readonly requests: Uint32Array;
  readonly ticks: Float64Array;
  /** By slot: the last committed op at the time of its latest read on any member, and that read's rank among all. */
  readonly ops: Float64Array;
  readonly ranks: Float64Array;
  private rank = 0;
  /** A bit per slot that has read since the last `report`. */
  private readonly unreported: Uint32Array;

  constructor(clientsMax: number) {
    this.requests = new Uint32Array(clientsMax * lanesMax);
    this.ticks = new Float64Array(clientsMax * lanesMax);
    this.ops = new Float64Array(clientsMax);
    this.ranks = new Float64Array(clientsMax);
    this.unreported = new Uint32Array(Math.ceil(clientsMax / 32));
  }

  /** The slot has a new session. */
  reset(slot: number): void {
    this.requests.fill(0, slot * lanesMax, (slot + 1) * lanesMax);
    this.ops[slot] = 0;
  }

  /** Lane 0 counts as lane 1. */
  placeOf(slot: number, lane: number): number {
    return slot * lanesMax + Math.max(0, lane - 1);
  }

  arrived(slot: number, lane: number, request: number, op: number, tick: number): void {
    this.requests[this.placeOf(slot, lane)] = request;
    this.ticks[this.placeOf(slot, lane)] = tick;
    this.note(slot, op, true);
  }

  private note(slot: number, op: number, passOn: boolean): void {
    this.rank += 1;
    this.ops[slot] = op;
    this.ranks[slot] = this.rank;
    if (passOn) this.unreported[slot >>> 5]! |= 1 << (slot & 31);
  }

  /** Writes the body of a `read_index` question, and returns its size in bytes. */
  report(message: Uint32Array): number {
    message.set(this.unreported, headerWords);
    this.unreported.fill(0);
    return this.unreported.byteLength;
  }

  /** Reads such a body. @param passOn - True on the primary, through which the followers hear of each other. */
  learn(message: Uint32Array, op: number, passOn: boolean): void {
    const count = message[frame.word.size]! / 4 - headerWords;
    for (let word = 0; word < count; word += 1) {
      for (let bits = message[headerWords + word]!; bits !== 0; bits &= bits - 1) {
        const slot = 32 * word + 31 - Math.clz32(bits & -bits);
        if (slot < this.ops.length) this.note(slot, op, passOn);
      }
    }
  }
}
