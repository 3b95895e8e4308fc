/**
 * Sorts and merges the in-memory entries of an index's active generation (entry-buffer.ts), between ops. With another
 * thread, it runs as tasks, one step per op; otherwise it runs at once. Which entries are sorted affects no answer and
 * no block.
 */
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { Grid } from "../grid/grid.ts";
import { SideTask } from "./side-task.ts";
import type { SortedIndex } from "./sorted-index.ts";

export class SegmentTasks {
  private readonly side: SideTask;
  /** A task has started, and its result has not been applied. */
  private begun = false;

  /** @param onDone - Called when the task that `settle` waits for is done, never synchronously. */
  constructor(
    private readonly grid: Grid,
    private readonly index: SortedIndex,
    kernels: RunKernels,
    onDone: () => void,
  ) {
    this.side = new SideTask(grid, kernels, onDone);
  }

  /** Between ops. False: a task is under way, and the generation cannot be sealed. */
  settle(): boolean {
    if (this.side.busy) return false;
    if (this.begun) this.index.active.takeOver(this.side.task);
    this.begun = false;
    return true;
  }

  /** An op has ended. */
  tidy(): void {
    if (this.grid.computeIo === null) {
      this.index.active.tidy();
      return;
    }
    if (!this.settle() || !this.index.active.describe(this.side.task)) return;
    this.begun = true;
    this.side.start();
  }
}
