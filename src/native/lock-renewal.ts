/**
 * Keeps a lock file that other machines go by, for as long as the data file is open: a thread renews it (lock-thread.ts).
 * When that fails for as long as half of what they wait, or another process has the lock, the holder must stop.
 *
 * `holds` is asked before each step that only the holder may take. Most often the lease answers (lock-lease.ts). After
 * the machine was suspended it does not, and the lock is looked at first.
 *
 * Where no thread can be had (Node's permission model, a program in a single file), this thread does its work.
 */
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import { HeldLockFile, reasonOf } from "./held-lock-file.ts";
import { leaseMs, renewalsMissedMax, renewMs } from "./lock-file.ts";
import type { LockHolder } from "./lock-holder.ts";
import { LockLease, moment, ThreadState } from "./lock-lease.ts";
import type { LockThreadData, LockThreadNews, LockThreadTask } from "./lock-thread.ts";

/** A volume that answers no sooner is one that does not. */
const answerMs = 5000;

export class LockRenewal {
  private readonly lease = new LockLease();
  private readonly timer: NodeJS.Timeout;
  private thread: MessagePort | null = null;
  /** Instead of the thread. */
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
    // A program that is done ends, whatever it has left open.
    this.timer.unref();
  }

  /** Called once, with a sentence: the data file may belong to another process from now on. */
  whenLost(onLost: (text: string) => void): void {
    this.onLost = onLost;
    if (this.lost !== null) onLost(this.lost);
  }

  /**
   * Whether the data file is ours in this moment. Blocks while the lock is looked at. False for ever, once it was; then
   * `whenLost` has been told.
   */
  holds(): boolean {
    if (this.lost !== null) return false;
    if (this.lease.isFresh) return true;
    const { renewals } = this.lease;
    this.look();
    if (this.lost === null && this.lease.renewals === renewals) this.loseUnrenewed();
    return this.lost === null;
  }

  /** Afterwards nothing of it has the lock file open. */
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
      // Bundles of the product lie in folders beside this one. What the program itself was started with is not for this thread.
      const worker = new Worker(new URL("../native/lock-thread.js", import.meta.url), {
        workerData,
        transferList: [port2],
        execArgv: [],
        env: {},
      });
      worker.unref();
      worker.on("error", () => {
        lease.changeState(ThreadState.open, ThreadState.ended); // It cannot say so itself.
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

  /** Whether the thread has begun. One that has not will find that it need not. */
  private get isOpen(): boolean {
    const { starting, open, ended } = ThreadState;
    return this.lease.changeState(starting, ended) === open;
  }

  private replaceThread(): void {
    this.endThread();
    this.file ??= new HeldLockFile(this.lockPath, this.own);
  }

  /** Has the lock renewed now. */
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

  /** Counted in rounds of this timer: a machine that was suspended has missed one. */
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
        `'${lockPath}' names process ${news.holder.pid} now, which may use the data file too: ` +
          "this process stops using it; start only one server on the file.",
      );
    } else {
      this.lose(
        `'${lockPath}' was removed while the data file is in use, so another process may have opened it: this one ` +
          "stops using it; start again, and leave the file where it is.",
      );
    }
  }

  private loseUnrenewed(): void {
    this.lose(
      `'${this.lockPath}' could not be renewed for ${leaseMs / 1000} s (${this.reason}), so another machine may take ` +
        "the data file over: this process stops using it; check the volume, then start again.",
    );
  }

  private lose(text: string): void {
    if (this.lost !== null) return;
    this.lost = text;
    clearInterval(this.timer);
    this.onLost?.(text);
  }
}
