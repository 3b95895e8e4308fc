/**
 * Runs code with promises on simulated time.
 *
 * Invariant: after an event that settles a promise, everything that waited for it runs before the next event. So the
 * order of events alone decides what happens.
 */
import { Callbacks, EventQueue } from "../event-queue.ts";
import { SimulationFailure } from "../simulation.ts";

export const second = 1_000_000;

export function fail(reason: string): never {
  throw new SimulationFailure(reason);
}

export class Loop {
  readonly queue = new EventQueue();
  readonly callbacks = new Callbacks(this.queue);
  /** Called whenever all promises have come to rest. */
  onRest: () => void = () => {};
  private woken = true;
  private readonly pauses: (() => Promise<void>)[] = [];
  private readonly errors: unknown[] = [];

  constructor(startUs = 0) {
    this.queue.nowUs = startUs;
  }

  get nowUs(): number {
    return this.queue.nowUs;
  }

  /** The present event may have settled a promise. */
  wake(): void {
    this.woken = true;
  }

  after(delayUs: number, callback: () => void): void {
    this.callbacks.after(Math.ceil(delayUs), () => {
      this.wake();
      callback();
    });
  }

  sleep(delayUs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayUs, resolve));
  }

  /** Runs `work` while time stands still, so it must not wait for this loop. Its failure ends `run`. */
  paused<T>(work: () => Promise<T>): Promise<T> {
    this.wake();
    return new Promise((resolve) => this.pauses.push(() => work().then(resolve)));
  }

  /** A failure of the task ends `run`. */
  spawn(task: Promise<unknown>): void {
    task.catch((error: unknown) => this.errors.push(error));
  }

  async run<T>(main: Promise<T>): Promise<T> {
    let done = false;
    this.spawn(
      main.then(() => {
        done = true;
      }),
    );
    // A tick runs after all microtasks only if a microtask has asked for it.
    await Promise.resolve();
    for (;;) {
      await new Promise((resume) => process.nextTick(resume));
      if (this.errors.length > 0) throw this.errors[0];
      this.onRest();
      if (this.pauses.length > 0) await this.pauses.shift()!();
      else if (done) return main;
      else this.runUntilWoken();
    }
  }

  private runUntilWoken(): void {
    for (this.woken = false; !this.woken;) {
      if (!this.queue.runNext()) fail("something waits, and nothing is going to happen any more");
    }
  }
}
