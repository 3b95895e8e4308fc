/**
 * Starts the thread that renews a lock (locks/lock-thread.ts). This file must stay one folder below src/, because our
 * bundles are one folder below dist/ and the path has to fit both.
 */
import { Worker, type WorkerOptions } from "node:worker_threads";

export function startLockWorker(options: WorkerOptions): Worker {
  return new Worker(new URL("../io/locks/lock-thread.js", import.meta.url), options);
}
