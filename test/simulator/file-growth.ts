/**
 * The space of one machine's disk. The current code grows its file through the real `GridGrowth`. An old release only
 * asks for a size, and stops if it is refused.
 *
 * A seed writes less than a file allocates ahead. So a disk that fills up also loses unused space at the end of the
 * file, as if a larger ledger had taken it.
 *
 * Invariants:
 * - No block that was written or handed out lies beyond the file.
 * - The grid is never granted more than the file has.
 */
import { assert } from "../../src/core/assert.ts";
import { blockSize } from "../../src/core/limits.ts";
import { Completion, Errno, type FileIo } from "../../src/io/io.ts";
import { GridGrowth } from "../../src/server/grid-growth.ts";
import type { Callbacks } from "./event-queue.ts";
import type { Place } from "./place.ts";

/** Growing the file usually takes so long. Microseconds. */
export const growthUs = 200;

/** What a disk with room reports as free. Bytes. */
const freeBytesUsual = 1024 ** 3;

type Extend = (gridBytes: number, onDone: (result: number) => void) => void;

export class Volume {
  /** Bytes of the data file that are allocated. */
  fileBytes: number;
  /** Draws the time of one step of growth. Microseconds. */
  stepUs = (): number => growthUs;
  /** Of the running process, if it has the current code. */
  private growth: GridGrowth | null = null;
  /** How the disk is full, or null. Under a quota, the file system still reports free space. */
  private limit: "no space" | "quota" | null = null;

  constructor(
    private readonly place: Place,
    private readonly gridAt: number,
    private readonly callbacks: Callbacks,
  ) {
    this.fileBytes = gridAt;
  }

  get isFull(): boolean {
    return this.limit !== null;
  }

  /** For a process that starts with the current code. */
  open(io: FileIo): GridGrowth {
    this.growth = new GridGrowth({
      io,
      // No real file has this descriptor.
      file: { path: this.place.name, fd: -1, sizeBytes: this.fileBytes, isDevice: false },
      gridAt: this.gridAt,
      defer: (run) => this.later(this.stepUs(), run),
      onGrown: () => {},
      freeBytes: () => (this.limit === "no space" ? 0 : freeBytesUsual),
      preallocate: (sizeBytes) => {
        if (this.isFull) return Errno.quotaExceeded;
        this.fileBytes = sizeBytes;
        return 0;
      },
    });
    return this.growth;
  }

  /** The process has died. */
  close(): void {
    this.growth = null;
  }

  /** `extend`, with a check of its answers. */
  checked(extend: Extend): Extend {
    return (gridBytes, onDone) =>
      extend(gridBytes, (result) => {
        assert(result < 0 || this.gridAt + gridBytes <= this.fileBytes, "the grid fits the file");
        onDone(result);
      });
  }

  readonly extendOldRelease: Extend = (gridBytes, onDone) => {
    this.later(growthUs, () => {
      if (!this.isFull) this.fileBytes = Math.max(this.fileBytes, this.gridAt + gridBytes);
      onDone(this.isFull ? Errno.noSpace : 0);
    });
  };

  private later(delayUs: number, run: () => void): void {
    const { place } = this;
    const { generation } = place;
    this.callbacks.after(delayUs, () => {
      if (generation === place.generation) place.complete(new Completion(run));
    });
  }

  /**
   * The file cannot grow any more.
   * @param spareBytes - What the grid may still use, at most.
   * @param reserveBytes - What is left of the reserve for a start, at most.
   */
  fill(spareBytes: number, reserveBytes: number, byQuota: boolean): void {
    const { place, growth, gridAt } = this;
    this.limit = byQuota ? "quota" : "no space";
    const grid = place.parts?.storage.grid ?? null;
    // An old release keeps its space, and so does a process that is about to learn of more.
    if (grid !== null && (growth === null || growth["growing"])) return;
    const highBytes = (grid?.freeSet.high ?? 0) * blockSize;
    const usedBytes = Math.max(highBytes, place.disk.writtenBytes - gridAt);
    const gridBytes = Math.ceil((usedBytes + spareBytes) / blockSize) * blockSize;
    this.fileBytes = Math.min(this.fileBytes, gridAt + gridBytes + reserveBytes);
    if (grid === null || growth === null) return;
    grid["fileBytes"] = Math.min(grid.sizeBytes, gridBytes);
    growth["sizeBytes"] = this.fileBytes;
    // The start was long ago, so the reserve is closed.
    if (Number.isFinite(growth["reserveEnd"])) growth["reserveEnd"] = 0;
  }

  free(): void {
    this.limit = null;
  }

  /** The file is a new one. It is as long as when it was formatted. */
  forgetFile(): void {
    this.fileBytes = this.gridAt;
  }
}
