/**
 * The portable backend: `node:fs` over libuv's thread pool and `node:net`, for systems without
 * io_uring. It needs no addon. The buffers are page-aligned, so files opened with O_DIRECT work.
 *
 * libuv's thread pool has 4 threads unless UV_THREADPOOL_SIZE is set in the environment before the
 * process starts. All of them but one are used for file operations; the last is left to the rest
 * of the process (DNS, the application's own file calls). A server on a fast disk gains from
 * UV_THREADPOOL_SIZE=8 or more.
 *
 * A `FileHandle` is a file descriptor; its owner opened it, and closes it once no operation on it is in flight. Both
 * drive modes are the same here: Node's loop waits for everything.
 */

import { read, write } from "node:fs";
import type { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import { flushData } from "../../native/system/flush.ts";
import { workThread } from "../../native/work-thread.ts";
import type { Completion, ComputeIo, FileHandle, Io, IoStats, OnTurn } from "../io.ts";
import { Completions } from "./completions.ts";
import { type FileCalls, FileQueue } from "./file-queue.ts";
import { Sockets } from "./sockets.ts";
import { createStats } from "./stats.ts";
import { Timers } from "./timers.ts";

/** Maximum concurrent operations in libuv's pool: one thread is left for the rest of the process. */
function poolShare(): number {
  const size = Number(process.env["UV_THREADPOOL_SIZE"] ?? 4);
  return Number.isInteger(size) && size > 1 ? size - 1 : 1;
}

class Tasks implements ComputeIo {
  constructor(private readonly completions: Completions) {}

  compute(completion: Completion, task: BuildTask): void {
    if (!this.completions.begin(completion)) return;
    const thread = workThread();
    if (thread !== null) {
      thread.build(task, () => this.completions.end(completion, 0));
      return;
    }
    task.run();
    this.completions.end(completion, 0);
  }
}

export class PortableIo implements Io {
  readonly name = "portable";
  readonly stats: IoStats = createStats();
  private readonly completions = new Completions(this.stats);
  readonly files: FileQueue;
  readonly sockets = new Sockets(this.completions, this.stats);
  readonly timers = new Timers(this.completions);
  readonly compute: ComputeIo = new Tasks(this.completions);

  /**
   * @param calls - The file system calls; tests pass ones that inject faults.
   * @param readFds - Separate read descriptors, by the descriptor that writes the file.
   */
  constructor(
    calls: FileCalls = { read, write, fdatasync: flushData },
    readFds?: ReadonlyMap<FileHandle, FileHandle>,
  ) {
    this.files = new FileQueue(this.completions, this.stats, calls, poolShare(), readFds);
  }

  start(onTurn: OnTurn): void {
    this.completions.start(onTurn);
  }

  stop(onStopped: () => void): void {
    this.completions.stop(onStopped);
    this.timers.cancelAll();
    this.files.cancelQueued();
    this.sockets.closeAll();
  }
}
