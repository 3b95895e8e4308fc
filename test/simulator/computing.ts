/**
 * Simulates a process's compute threads. Each task takes its own time, so tasks end in any order, and some so late that
 * an op waits for them. A random draw decides whether a task runs when it begins or when it ends. A replica that
 * changes a task's memory meanwhile therefore writes different blocks than its peers.
 */
import { assert } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Completion, ComputeIo } from "../../src/io/io.ts";
import type { BuildTask } from "../../src/native/kernels/sorted-runs/build-task.ts";
import type { Callbacks } from "./event-queue.ts";
import { exponential } from "./streams.ts";

export class Computing implements ComputeIo {
  /**
   * @param meanUs - Mean time of a task. Microseconds.
   * @param alive - Whether the process that this belongs to still runs.
   * @param complete - Hands an ended task back to it.
   */
  constructor(
    private readonly random: Prng,
    private readonly meanUs: number,
    private readonly callbacks: Callbacks,
    private readonly alive: () => boolean,
    private readonly complete: (completion: Completion) => void,
  ) {}

  compute(completion: Completion, task: BuildTask): void {
    assert(!completion.busy, "a completion is used once at a time");
    completion.busy = true;
    const atOnce = this.random.chance(0.5);
    if (atOnce) task.run();
    this.callbacks.after(1 + exponential(this.random, this.meanUs), () => {
      if (!this.alive()) return;
      if (!atOnce) task.run();
      completion.result = 0;
      this.complete(completion);
    });
  }
}
