/**
 * Read-only mode for a full disk. While the data file uses the space reserved for the next start (grid-growth.ts) and
 * the disk has no more, the server answers reads and accepts no changes.
 *
 * A change that runs out of space is already in the log. It stops the replica, and the next start must execute it.
 * Repeated restarts and client retries would soon use up the reserve, and the file could no longer be opened.
 *
 * The replica drops new writes because its pulses stay paused. It still repeats the reply to a write that has executed:
 * the client cannot read without it.
 *
 * When the file can grow again, it is reopened. This mode is for a cluster of one; cluster-room.ts is for larger
 * ones.
 */
import { isFull, writeFailureText } from "../io/write-failure.ts";
import { OperationKind, operationKind, operationMutates } from "../protocol/operations.ts";

/** Interval between attempts to grow the file. Ticks of 10 ms. */
export const retryTicks = 100;

/** Whether a request with this operation changes the ledger. */
export function isWrite(operation: number): boolean {
  return operationKind[operation] !== OperationKind.none && operationMutates[operation] !== 0;
}

export function growthFailureText(path: string, result: number): string {
  return writeFailureText(`growing '${path}' failed`, result);
}

interface FullDiskOptions {
  readonly path: string;
  readonly log: (text: string) => void;
  /** See `GridGrowth.probe`. */
  readonly probe: (onDone: (result: number) => void) => void;
  /** Growing failed for a reason other than lack of space. */
  readonly onFatal: (text: string) => void;
  /** Space is available again: reopen the file. */
  readonly onRoom: () => void;
}

export class FullDisk {
  private ticks = 0;

  constructor(private readonly options: FullDiskOptions) {
    options.log(
      `there is no room for '${options.path}' to grow: this server still serves reads, but ` +
        "writes wait; free some space, and it resumes automatically.",
    );
  }

  tick(): void {
    this.ticks += 1;
    if (this.ticks % retryTicks !== 0) return;
    const { path, probe, onRoom, onFatal } = this.options;
    probe((result) => {
      if (result === 0) onRoom();
      else if (!isFull(result)) onFatal(growthFailureText(path, result));
    });
  }
}
