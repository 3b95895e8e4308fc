/** Every wait of a soak. Each has a limit, and all of them throw as soon as anything has failed. */
import { setTimeout as sleep } from "node:timers/promises";

/** Only for what never comes: a busy machine takes its time. */
const waitLimitMs = 300_000;
const [pollMsMin, pollMsMax] = [250, 2000];
const beatMs = 600;

export class Watch {
  private failure: Error | null = null;
  private readonly waiting = new Set<(error: Error) => void>();

  /** The first failure counts. */
  fail(error: Error): void {
    this.failure ??= error;
    for (const reject of this.waiting) reject(this.failure);
  }

  assertSound(): void {
    if (this.failure !== null) throw this.failure;
  }

  /** @param what - Completes "waited for". */
  within<T>(what: string, work: Promise<T>, limitMs = waitLimitMs): Promise<T> {
    return new Promise((resolve, reject) => {
      const late = (): void => this.fail(new Error(`waited ${limitMs / 1000} s for ${what}`));
      const timer = setTimeout(late, limitMs);
      this.waiting.add(reject);
      if (this.failure !== null) reject(this.failure);
      void work.then(resolve, reject).finally(() => {
        clearTimeout(timer);
        this.waiting.delete(reject);
      });
    });
  }

  until(what: string, holds: () => boolean | Promise<boolean>, limitMs?: number): Promise<void> {
    const poll = async (): Promise<void> => {
      for (let ms = pollMsMin; !(await holds()); ms = Math.min(1.2 * ms, pollMsMax))
        await this.pause(ms);
    };
    return this.within(what, poll(), limitMs);
  }

  /** Like `until`, but it keeps looking often, for a wait whose length is measured. */
  soon(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const poll = async (): Promise<void> => {
      while (!(await holds())) await this.pause(pollMsMin);
    };
    return this.within(what, poll());
  }

  pause(ms: number): Promise<void> {
    return this.within("a timer", sleep(ms));
  }

  /** Clients and faults act on a common beat. So calls overlap and faults hit them, although the load is light. */
  beat(laterMs = 0): Promise<void> {
    return this.pause(beatMs - ((performance.now() + 2) % beatMs) + 2 + laterMs);
  }
}
