/**
 * The thread that renews a lock file, started by lock-renewal.ts. Neither a long computation in the program nor a busy
 * thread pool can then delay a renewal. The thread uses blocking calls, does not use the addon, and ends with the
 * program.
 *
 * Its modules must not import node:process. That reads the process title, and on Windows an empty title aborts Node.js.
 */
import { type MessagePort, workerData } from "node:worker_threads";
import { HeldLockFile, reasonOf } from "./held-lock-file.ts";
import { renewMs } from "./lock-file.ts";
import type { LockHolder } from "./lock-holder.ts";
import { LockLease, ThreadState } from "./lock-lease.ts";

export interface LockThreadData {
  readonly lockPath: string;
  readonly own: LockHolder;
  readonly memory: SharedArrayBuffer;
  readonly port: MessagePort;
}

/** Messages to the thread: renew the lock now, or stop. */
export type LockThreadTask = "renew" | "end";

/** Messages from the thread. */
export type LockThreadNews =
  | { readonly failure: string }
  /** The lock is not ours; null: it is gone. */
  | { readonly holder: LockHolder | null };

function run({ lockPath, own, memory, port }: LockThreadData): void {
  const lease = new LockLease(memory);
  const file = new HeldLockFile(lockPath, own);
  const tell = (news: LockThreadNews): void => port.postMessage(news);
  const renew = (): void => {
    try {
      const found = file.keep(lease);
      if (found !== "renewed") tell({ holder: found });
    } catch (error) {
      tell({ failure: reasonOf(error) });
    }
  };
  const end = (): void => {
    clearInterval(timer);
    file.close();
    lease.changeState(ThreadState.open, ThreadState.ended);
    port.close();
  };
  const timer = setInterval(renew, renewMs);
  port.on("message", (task: LockThreadTask) => {
    if (task === "end") {
      end();
    } else {
      renew();
      lease.answer();
    }
  });
  port.on("close", end);
  // The data file was closed already.
  if (lease.changeState(ThreadState.starting, ThreadState.open) === ThreadState.ended) end();
}

run(workerData as LockThreadData);
