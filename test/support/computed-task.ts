/**
 * A task that somebody computes beside the thread that wants it: it may be done at any time between
 * its start and its end. So it is done at both, and has to come to the same: nobody changed what it
 * reads, nor counts on what it writes.
 */
import { assert } from "../../src/core/assert.ts";
import type { BuildTask } from "../../src/native/kernels/sorted-runs/build-task.ts";

export class ComputedTask {
  private readonly planned: Uint32Array;
  private readonly results: readonly Uint32Array[];

  constructor(private readonly task: BuildTask) {
    this.planned = task.plan.slice();
    task.run();
    this.results = this.written().map((words) => words.slice());
  }

  /** The task's results are there, and its memory is its owner's again. */
  end(): void {
    const { task } = this;
    const plan = task.plan.slice();
    for (const words of this.written()) words.fill(0xdead_beef);
    task.plan.set(this.planned);
    task.run();
    assert(Buffer.compare(bytesOf(task.plan), bytesOf(plan)) === 0, "a task's inputs stay");
    for (const [index, words] of this.written().entries()) {
      const same = Buffer.compare(bytesOf(words), bytesOf(this.results[index]!)) === 0;
      assert(same, "a task's inputs do not change while it is computed");
    }
  }

  private written(): Uint32Array[] {
    return this.task.results();
  }
}

function bytesOf(words: Uint32Array): Uint8Array {
  return new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
}
