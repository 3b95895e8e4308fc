/**
 * Runs an index's tasks in another thread, one at a time. Once the grid has halted, no completion is reported.
 *
 * The thread is a native one. In libuv's pool, merges would queue behind `fdatasync`, and a worker of Node.js needs a
 * second heap. It lowers this work from 17 % of the main thread to under 1 %, but helps only with a spare core.
 */
import { Completion, Errno } from "../../io/io.ts";
import { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { Grid } from "../grid/grid.ts";

export class SideTask {
  readonly task: BuildTask;
  private readonly completion: Completion;

  /** @param onDone - Called when the task is done, never synchronously. */
  constructor(
    private readonly grid: Grid,
    kernels: RunKernels,
    private readonly onDone: () => void,
  ) {
    this.task = new BuildTask(kernels);
    this.completion = new Completion(() => this.ended());
  }

  /** The other thread owns the task and its memory. */
  get busy(): boolean {
    return this.completion.busy;
  }

  start(): void {
    this.grid.compute(this.completion, this.task);
  }

  private ended(): void {
    if (this.grid.endRead() && this.completion.result !== Errno.canceled) this.onDone();
  }
}
