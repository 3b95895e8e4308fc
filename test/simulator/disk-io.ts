/** A simulated disk as one incarnation of a process sees it. */
import { sectorSize } from "../../src/core/limits.ts";
import type { Completion, IoBuffer } from "../../src/io/io.ts";
import { SubmittedFileIo } from "../support/submitted-file-io.ts";
import type { SimulatedDisk } from "./disk.ts";

export class DiskIo extends SubmittedFileIo {
  readonly sizeBytes: number;

  constructor(
    private readonly disk: SimulatedDisk,
    private readonly memory: { allocate(sizeBytes: number): IoBuffer },
  ) {
    super();
    this.sizeBytes = disk.sectorsMax * sectorSize;
  }

  allocate(sizeBytes: number): IoBuffer {
    return this.memory.allocate(sizeBytes);
  }

  protected submit(
    kind: number,
    completion: Completion,
    buffer: IoBuffer | null,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    this.disk.submit(kind, completion, buffer, bufferAt, length, fileAt, durable);
  }
}
