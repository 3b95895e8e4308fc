/**
 * One request, built in place behind the space for its header, and reused for every request of its kind. The body and
 * its checksum are made while the previous request is in flight, so the server does not wait for them.
 */
import { allocateMemory, type Memory } from "../../client/fields.ts";
import { headerSize } from "../../core/limits.ts";
import { checksum } from "../../native/kernels/checksum.ts";
import { multiBatchFinish, multiBatchTrailerSize } from "../../protocol/multi-batch.ts";
import { operationEventSize } from "../../protocol/operations.ts";

export class RequestBuffer {
  readonly memory: Memory;
  readonly words: Uint32Array;
  bodySize = 0;
  readonly bodyChecksum = new Uint8Array(16);
  /** Events in the body. */
  events = 0;
  private readonly counts = new Uint32Array(1);

  constructor(
    readonly operation: number,
    eventsMax: number,
  ) {
    const eventSize = operationEventSize[operation]!;
    const bodySizeMax = eventsMax * eventSize + multiBatchTrailerSize(eventSize, 1);
    this.memory = allocateMemory(headerSize + bodySizeMax);
    this.words = this.memory.words.fill(0);
  }

  /** The body is one sub-batch: writes its trailer and its checksum. */
  sealBatch(events: number): void {
    const eventSize = operationEventSize[this.operation]!;
    const { bytes } = this.memory;
    this.events = events;
    this.counts[0] = events;
    this.bodySize = multiBatchFinish(
      bytes,
      headerSize,
      events * eventSize,
      eventSize,
      this.counts,
      1,
    );
    checksum(this.bodyChecksum, 0, bytes, headerSize, this.bodySize);
  }
}
