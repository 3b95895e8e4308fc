/**
 * The addon's thread for long tasks: one per process (or worker), shared by all callers. Tasks run in the order of
 * submission.
 */
import { assert } from "../core/assert.ts";
import { RingQueue } from "../core/ring-queue.ts";
import { loadAddon, type NativeAddon } from "./addon.ts";
import type { BuildTask } from "./kernels/sorted-runs/build-task.ts";

/** Maximum tasks that are queued or not yet reported: far more than all indexes have together. */
const tasksMax = 8192;

class WorkThread {
  private readonly waiting = new RingQueue<() => void>(tasksMax);

  private constructor(
    private readonly addon: NativeAddon,
    private id = -1,
  ) {}

  /** Null without the addon, or if no thread can be started. */
  static open(): WorkThread | null {
    const addon = loadAddon();
    if (addon === null) return null;
    const thread = new WorkThread(addon);
    thread.id = addon.workOpen((count) => thread.done(count));
    return thread.id < 0 ? null : thread;
  }

  /** Submits `task`. Its memory belongs to the thread until `onDone` is called, from Node's loop. */
  build(task: BuildTask, onDone: () => void): void {
    this.addon.workBuild(this.id, task.plan, task.memory);
    this.waiting.push(onDone);
  }

  private done(count: number): void {
    for (let left = count; left > 0; left -= 1) {
      const onDone = this.waiting.shift();
      assert(onDone !== null && onDone !== undefined, "what is done was asked for");
      onDone();
    }
  }
}

let opened: WorkThread | null | undefined;

/** This process's worker thread, started on first use. */
export function workThread(): WorkThread | null {
  if (opened === undefined) opened = WorkThread.open();
  return opened;
}
