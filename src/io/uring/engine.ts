/**
 * The ring's engine: starts, ends and cancels operations, runs the event loop turns, and stops. `FileOperations` and
 * `SocketOperations` get each result first and interpret it.
 *
 * Invariants:
 * - An owner is called back once per operation, and only from a turn.
 * - A slot is reused only after both its operation and its cancellation were reaped.
 * - The ring is closed when nothing is in flight.
 */
import { getSystemErrorName } from "node:util";
import { assert } from "../../core/assert.ts";
import type { NativeRing, RingCalls } from "../../native/addon.ts";
import type { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import { nativeLayout } from "../../native/layout.ts";
import { workThread } from "../../native/work-thread.ts";
import { type Completion, type ComputeIo, Errno, type TimerIo } from "../io.ts";
import { already, timedOut } from "./errors.ts";
import { noSlot, Slots } from "./slots.ts";
import type { UringStats } from "./stats.ts";

const {
  opcodeNop,
  opcodeRead,
  opcodeWrite,
  opcodeSync,
  opcodeAccept,
  opcodeConnect,
  opcodeReceive,
  opcodeSend,
  opcodeClose,
  opcodeTimeout,
  opcodeCancel,
} = nativeLayout;

const wordSize = 4;
const completionWords = nativeLayout.completionSize / wordSize;
const slotWord = nativeLayout.completionSlot / wordSize;
const resultWord = nativeLayout.completionResult / wordSize;
const durationWord = nativeLayout.completionDurationUs / wordSize;
const wakeWord = nativeLayout.controlWake / wordSize;
const systemCallsWord = nativeLayout.controlSystemCalls / wordSize;

/** Maximum completions processed per turn. */
export const completionsMax = 1024;

/** Receives the kernel's results for one kind of operation. */
export interface Kind {
  onResult(slot: number, result: number): void;
}

export interface SocketKind extends Kind {
  /** A cancellation found the operation of `slot` already running, so it must be forced to end. */
  onStuck(slot: number): void;
  closeAll(): void;
}

export class Engine implements TimerIo, ComputeIo {
  readonly slots: Slots;
  private readonly completionWords: Uint32Array;
  private readonly completionResults: Int32Array;
  private readonly control: Uint32Array;
  private files: Kind | null = null;
  private sockets: SocketKind | null = null;

  private stopping = false;
  private stopped = false;
  private onStopped: () => void = () => {};
  /** Operations refused since `stop`. */
  private refused = 0;
  inTurn = false;
  /** Called when a slot is queued outside of a turn. */
  onQueued: () => void = () => {};

  constructor(
    readonly addon: RingCalls,
    private readonly ring: NativeRing,
    readonly stats: UringStats,
    private readonly operationsMax: number,
  ) {
    // Each operation may need a second slot for its cancellation.
    this.slots = new Slots(ring, 2 * operationsMax);
    this.completionWords = new Uint32Array(ring.completions);
    this.completionResults = new Int32Array(ring.completions);
    this.control = new Uint32Array(ring.control);
  }

  attach(files: Kind, sockets: SocketKind): void {
    this.files = files;
    this.sockets = sockets;
  }

  get ringId(): number {
    return this.ring.id;
  }

  /** libuv's descriptor became readable during the last turn. */
  get hostWaits(): boolean {
    return this.control[wakeWord] !== 0;
  }

  get isStopped(): boolean {
    return this.stopped;
  }

  /** Takes the completion over. False: the backend is stopping, and the operation ends canceled. */
  begin(completion: Completion): boolean {
    assert(!completion.busy, "a completion serves one operation at a time");
    assert(!this.stopped, "a stopped backend starts nothing");
    assert(this.stats.inFlight < this.operationsMax, "operations in flight are within the limit");
    completion.busy = true;
    this.stats.started();
    if (!this.stopping) return true;
    this.refused += 1;
    assert(
      this.refused <= this.operationsMax,
      "owners cease to start operations when these end canceled",
    );
    this.endWith(completion, Errno.canceled);
    return false;
  }

  /** Ends an operation in the next turn without asking the kernel for anything. */
  endWith(completion: Completion, verdict: number): void {
    const slot = this.slots.take(opcodeNop, 0, completion);
    this.slots.verdict[slot] = verdict;
    this.queue(slot);
  }

  timeout(completion: Completion, milliseconds: number): void {
    assert(milliseconds >= 0 && milliseconds <= 0x7fff_ffff, "a timeout is a number of ms");
    if (!this.begin(completion)) return;
    if (milliseconds === 0) {
      this.endWith(completion, 0);
      return;
    }
    const slot = this.slots.take(opcodeTimeout, 0, completion);
    this.slots.setTimeout(slot, milliseconds);
    this.queue(slot);
  }

  /** Runs the task in the worker thread, if there is one. It then completes in the next turn, like a nop. */
  compute(completion: Completion, task: BuildTask): void {
    if (!this.begin(completion)) return;
    const slot = this.slots.take(opcodeNop, 0, completion);
    const thread = workThread();
    if (thread !== null) {
      thread.build(task, () => this.queue(slot));
      return;
    }
    task.run();
    this.queue(slot);
  }

  queue(slot: number): void {
    this.slots.queue(slot);
    if (!this.inTurn) this.onQueued();
  }

  /** Ends the operation: releases the slot and calls the owner. */
  finish(slot: number, result: number): void {
    const completion = this.slots.completions[slot];
    assert(completion !== null, "the owner waits");
    this.slots.detach(slot);
    if (this.slots.canceledBy[slot] === noSlot) this.slots.release(slot);
    else this.slots.lingering[slot] = 1;
    this.stats.ended();
    completion.busy = false;
    completion.result = result;
    completion.onDone(completion);
  }

  /** Asks the kernel to cancel an operation. The operation still completes, with any result. */
  cancel(slot: number): void {
    if (this.slots.canceled[slot] === 1) return;
    const canceling = this.slots.take(opcodeCancel, slot, null);
    this.slots.canceledBy[slot] = canceling;
    this.slots.canceled[slot] = 1;
    this.queue(canceling);
  }

  private onCanceled(canceling: number, result: number): void {
    const slot = this.slots.handle(canceling);
    this.slots.release(canceling);
    this.slots.canceledBy[slot] = noSlot;
    if (this.slots.lingering[slot] === 1) this.slots.release(slot);
    else if (result === already) this.sockets?.onStuck(slot);
    // 0: it was canceled. -ENOENT: it had already ended. In both cases its completion follows.
  }

  /** Submits what is queued, waits up to `waitMs`, and calls back. Returns completions reaped. */
  turn(waitMs: number): number {
    assert(!this.inTurn, "turns do not nest");
    this.inTurn = true;
    const count = this.addon.ringEnter(this.ring.id, waitMs);
    if (count < 0) throw new Error(`io_uring failed: ${getSystemErrorName(count)}`);
    // The addon's count has 32 bits, which a busy server uses up in days.
    this.stats.systemCalls += (this.control[systemCallsWord] - this.stats.systemCalls) >>> 0;
    for (let index = 0; index < count; index += 1) {
      const at = index * completionWords;
      const slot = this.completionWords[at + slotWord];
      this.slots.durationUs[slot] += this.completionWords[at + durationWord];
      this.onResult(slot, this.completionResults[at + resultWord]);
    }
    this.inTurn = false;
    return count;
  }

  private onResult(slot: number, result: number): void {
    switch (this.slots.opcode[slot]) {
      case opcodeRead:
      case opcodeWrite:
      case opcodeSync:
        this.files?.onResult(slot, result);
        return;
      case opcodeAccept:
      case opcodeConnect:
      case opcodeReceive:
      case opcodeSend:
      case opcodeClose:
        this.sockets?.onResult(slot, result);
        return;
      case opcodeNop:
        this.finish(slot, this.slots.verdict[slot]);
        return;
      case opcodeTimeout:
        this.finish(slot, result === timedOut ? 0 : result);
        return;
      case opcodeCancel:
        this.onCanceled(slot, result);
        return;
      default:
        assert(false, "completions belong to slots in use");
    }
  }

  /** Cancels operations that may wait indefinitely. File operations, closes and nops end by themselves. */
  stop(onStopped: () => void): void {
    assert(!this.stopping, "a backend is stopped once");
    this.stopping = true;
    this.onStopped = onStopped;
    for (let slot = 0; slot < this.slots.capacity; slot += 1) {
      if (this.slots.completions[slot] === null) continue;
      switch (this.slots.opcode[slot]) {
        case opcodeAccept:
        case opcodeConnect:
        case opcodeReceive:
        case opcodeSend:
        case opcodeTimeout:
          this.cancel(slot);
          break;
        default:
          break;
      }
    }
    if (!this.inTurn) this.onQueued();
  }

  /** After each turn: closes the ring when `stop` was called and all is reaped. */
  endIfStopped(): boolean {
    if (this.stopped) return true;
    if (!this.stopping || this.slots.used > 0) return false;
    assert(this.stats.inFlight === 0, "every operation has a slot");
    this.stopped = true;
    this.sockets?.closeAll();
    this.addon.ringClose(this.ring.id);
    this.onStopped();
    return true;
  }
}
