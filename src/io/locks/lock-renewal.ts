/**
 * Keeps a lock file that other machines rely on, for as long as the data file is open. A thread renews it
 * (lock-thread.ts). The holder must stop if renewals fail for half the time that other machines wait, or if another
 * process has the lock.
 *
 * Callers check `holds` before each step that only the holder may take. Usually the lease answers (lock-lease.ts).
 * After the machine was suspended it cannot, so the lock is checked first.
 *
 * If no thread can be started (Node's permission model, a single-file program), the current thread renews the lock.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { startLockWorker } from "../lock-worker.ts";
import { HeldLockFile, reasonOf } from "./held-lock-file.ts";
import { leaseMs, renewalsMissedMax, renewMs } from "./lock-file.ts";
import type { LockHolder } from "./lock-holder.ts";
import { LockLease, moment, ThreadState } from "./lock-lease.ts";
import type { LockThreadData, LockThreadNews, LockThreadTask } from "./lock-thread.ts";

/** A volume that takes longer than this counts as not answering. */
const answerMs = 5000;

export class LockRenewal {
  private readonly lease = new LockLease();
  private readonly timer: NodeJS.Timeout;
  private thread: MessagePort | null = null;
  /** Used when there is no thread. */
  private file: HeldLockFile | null = null;
  private renewals = 0;
  private missed = 0;
  private reason = "no answer";
  private lost: string | null = null;
  private onLost: ((text: string) => void) | null = null;

  /** The lock has just been taken. */
  constructor(
    private readonly lockPath: string,
    private readonly own: LockHolder,
  ) {
    this.lease.renewedAt(moment());
    this.thread = this.startThread();
    if (this.thread === null) this.file = new HeldLockFile(lockPath, own);
    this.timer = setInterval(() => this.round(), renewMs);
    // An open data file must not keep a finished program alive.
    this.timer.unref();
  }

  /** Calls `onLost` once, with a message, when the data file may belong to another process. */
  whenLost(onLost: (text: string) => void): void {
    this.onLost = onLost;
    if (this.lost !== null) onLost(this.lost);
  }

  /**
   * Whether the data file is ours right now. Blocks while it checks the lock. Once false it stays false, and the
   * `whenLost` callback has run.
   */
  holds(): boolean {
    if (this.lost !== null) return false;
    if (this.lease.isFresh) return true;
    const { renewals } = this.lease;
    this.look();
    if (this.lost === null && this.lease.renewals === renewals) this.loseUnrenewed();
    return this.lost === null;
  }

  /** Stops renewing and closes the lock file. */
  stop(): void {
    clearInterval(this.timer);
    this.endThread();
    this.file?.close();
  }

  private startThread(): MessagePort | null {
    const { port1, port2 } = new MessageChannel();
    const { lockPath, own, lease } = this;
    const workerData: LockThreadData = { lockPath, own, memory: lease.memory, port: port2 };
    try {
      // The thread must not inherit the program's flags or environment.
      const worker = startLockWorker({
        workerData,
        transferList: [port2],
        execArgv: [],
        env: {},
        // V8 ends the whole process if it cannot reserve this range, as under `ulimit -v`. Its default is 128 MiB or more.
        resourceLimits: { codeRangeSizeMb: 16 },
      });
      worker.unref();
      worker.on("error", () => {
        lease.changeState(ThreadState.open, ThreadState.ended); // The failed thread cannot do this itself.
        if (this.thread === port1) this.replaceThread();
      });
    } catch {
      port1.close();
      return null;
    }
    port1.on("message", (news: LockThreadNews) => this.onNews(news));
    port1.unref();
    return port1;
  }

  private endThread(): void {
    const { thread, lease } = this;
    this.thread = null;
    if (thread === null) return;
    if (this.isOpen) {
      thread.postMessage("end" satisfies LockThreadTask);
      lease.awaitOther(ThreadState.open, answerMs);
    }
    thread.close();
  }

  /** Whether the thread is running. A thread that is still starting is marked as ended, and exits at once. */
  private get isOpen(): boolean {
    const { starting, open, ended } = ThreadState;
    return this.lease.changeState(starting, ended) === open;
  }

  private replaceThread(): void {
    this.endThread();
    this.file ??= new HeldLockFile(this.lockPath, this.own);
  }

  /** Renews the lock now. */
  private look(): void {
    const { thread, lease } = this;
    if (thread === null || !this.isOpen) {
      this.replaceThread();
      this.renewHere();
      return;
    }
    const before = lease.answers;
    thread.postMessage("renew" satisfies LockThreadTask);
    lease.awaitAnswer(before, answerMs);
    for (;;) {
      const received = receiveMessageOnPort(thread);
      if (received === undefined) return;
      this.onNews(received.message as LockThreadNews);
    }
  }

  private renewHere(): void {
    try {
      const found = this.file!.keep(this.lease);
      if (found !== "renewed") this.onNews({ holder: found });
    } catch (error) {
      this.onNews({ failure: reasonOf(error) });
    }
  }

  /** Counts missed renewals in rounds of this timer, so a suspend of any length counts as one. */
  private round(): void {
    if (this.file !== null) this.renewHere();
    const { renewals } = this.lease;
    this.missed = renewals === this.renewals ? this.missed + 1 : 0;
    this.renewals = renewals;
    if (this.missed >= renewalsMissedMax) this.loseUnrenewed();
  }

  private onNews(news: LockThreadNews): void {
    const { lockPath } = this;
    if ("failure" in news) {
      this.reason = news.failure;
    } else if (news.holder !== null) {
      this.lose(
        `'${lockPath}' now belongs to process ${news.holder.pid}, which may use the data file too, so ` +
          "this process has stopped using it; run only one server per data file.",
      );
    } else {
      this.lose(
        `'${lockPath}' was removed while the data file was in use. Another process ` +
          "may have opened the data file, so this process has stopped using it; " +
          "restart, and do not remove the lock file.",
      );
    }
  }

  private loseUnrenewed(): void {
    this.lose(
      `'${this.lockPath}' could not be renewed for ${leaseMs / 1000} s ` +
        `(${this.reason}). Another machine may take over the data file, so this process ` +
        "has stopped using it; check the volume, then restart.",
    );
  }

  private lose(text: string): void {
    if (this.lost !== null) return;
    this.lost = text;
    clearInterval(this.timer);
    this.onLost?.(text);
  }
}
