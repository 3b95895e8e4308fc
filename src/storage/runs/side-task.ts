/** Runs an index's tasks in another thread, one at a time. Once the grid has halted, no completion is reported. */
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
