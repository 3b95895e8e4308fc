/**
 * The faulty file of ../wal/memory-file-io.ts as the storage engine needs it: it grows, computes beside the reads and
 * writes, and stays the same object through a power cut. It also guards the blocks of the durable checkpoint.
 */
import { assert } from "../../src/core/assert.ts";
import { type Completion, type ComputeIo, Errno } from "../../src/io/io.ts";
import type { BuildTask } from "../../src/native/kernels/sorted-runs/build-task.ts";
import { ComputedTask } from "../support/computed-task.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import { Crash, MemoryFileIo, type Operation } from "../wal/memory-file-io.ts";

const computeKind = 3;

export class MemoryFile extends MemoryFileIo implements ComputeIo {
  length = 0;
  /** Writes beyond the end fail: the file is as long as `extend` made it. */
  fixedLength = false;
  /** Power fails instead of the completion after so many more; −1: it does not. */
  ticksUntilFailure = -1;
  /**
   * What must not be overwritten, but by itself: the first 16 bytes, in hexadecimal, of the blocks
   * that the durable checkpoint needs, by their offsets.
   */
  protectedBlocks: ReadonlyMap<number, string> = new Map();
  /** Asked when nothing is in flight: true when it did something. */
  onIdle: () => boolean = () => false;
  reads = 0;
  readBytes = 0;
  inFlightMax = 0;
  private readonly tasks = new Map<Completion, ComputedTask>();

  constructor(seed: number, ordered = false) {
    super(Number.POSITIVE_INFINITY, seed, undefined, { ordered, garbage: true });
  }

  compute(completion: Completion, task: BuildTask): void {
    assert(!completion.busy, "a completion is used once at a time");
    completion.busy = true;
    this.tasks.set(completion, new ComputedTask(task));
    this.submit(computeKind, completion, null, 0, 0, 0, false);
  }

  protected override enqueue(operation: Operation): void {
    const { content, fileAt } = operation;
    const needed = this.protectedBlocks.get(fileAt);
    if (content !== null && needed !== undefined) {
      const written = Buffer.from(content.subarray(0, 16)).toString("hex");
      assert(written === needed, "what the durable checkpoint needs is not overwritten");
    }
    super.enqueue(operation);
    this.inFlightMax = Math.max(this.inFlightMax, this.inFlight);
  }

  protected override carryOut(operation: Operation): number {
    const { kind, completion, fileAt, length } = operation;
    if (kind === computeKind) {
      this.tasks.get(completion)!.end();
      this.tasks.delete(completion);
      return 0;
    }
    if (kind === FileOperation.read) {
      if (fileAt + length > this.length) return Errno.io;
      this.reads += 1;
      this.readBytes += length;
    } else if (kind === FileOperation.write) {
      assert(!this.fixedLength || fileAt + length <= this.length, "writes stay inside the file");
      this.extend(fileAt + length);
    }
    return super.carryOut(operation);
  }

  get idle(): boolean {
    return this.inFlight === 0;
  }

  /** A `step`, unless power fails now. With nothing in flight, the result of `onIdle`. */
  tick(): boolean {
    if (this.idle) return this.onIdle();
    if (this.ticksUntilFailure === 0) throw new Crash("power failed");
    if (this.ticksUntilFailure > 0) this.ticksUntilFailure -= 1;
    return this.step();
  }

  /** Completes operations until `done()`. */
  until(done: () => boolean): void {
    for (let steps = 0; !done(); steps += 1) {
      assert(steps < 1_000_000, "it ends");
      assert(this.tick(), "something is in flight for as long as somebody waits");
    }
  }

  /** Keeps what is in flight to or from this place from completing, until it is released. */
  hold(
    fileAt: number,
    kind: "read" | "write" = "write",
  ): { readonly released: boolean; release(): boolean } {
    const index = this.queue.findIndex(
      (one) => one.kind === FileOperation[kind] && one.fileAt === fileAt,
    );
    assert(index !== -1, "it is in flight");
    const held = this.queue.splice(index, 1);
    return {
      get released() {
        return held.length === 0;
      },
      release: () => {
        if (held.length === 0) return false;
        this.queue.push(held.pop()!);
        return true;
      },
    };
  }

  /** Keeps all that is in flight from completing, until the function returned is called. */
  holdAll(): () => void {
    const held = this.queue.splice(0);
    return () => this.queue.push(...held);
  }

  /** Makes the file at least that long, zero-filled. */
  extend(length: number): void {
    if (length > this.length) this.length = length;
  }

  /** Power fails. What was in flight is never completed. */
  crash(): void {
    this.stable = this.survivors();
    this.volatile.clear();
    for (const { kind, completion, fileAt, length } of this.queue.splice(0)) {
      completion.busy = false;
      if (kind === FileOperation.write) this.extend(fileAt + length);
    }
  }

  /** A clean stop: all that was written is stable, nothing is in flight. */
  settle(): void {
    while (this.tick());
    this.makeStable(this.newestVolatile());
  }

  /** Puts the content of one place in another: a misdirected write. */
  copyWithin(fromAt: number, toAt: number, length: number): void {
    this.poke(toAt, this.peek(fromAt, length));
  }
}
