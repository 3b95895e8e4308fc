/**
 * The lease: how long a lock file counts as ours without checking it. After a renewal it lasts as long as the holder
 * may go without one, which is half the time that other machines wait. The renewing thread publishes it through shared
 * memory to the thread that uses the data file.
 *
 * Two clocks measure it. The monotonic clock never jumps, but on Linux it stops while the machine sleeps. The wall
 * clock includes sleep, but people can set it. The longer elapsed time counts: at worst, the lock is checked once more
 * than needed.
 */
import { leaseMs } from "./lock-file.ts";

const Word = { state: 0, renewals: 1, monotonic: 2, wall: 3, answers: 4 } as const;
const wordCount = 5;

/** States of the thread that renews the lock. */
export const ThreadState = { starting: 0, open: 1, ended: 2 } as const;

export class LockLease {
  private readonly words: Int32Array;

  constructor(readonly memory = new SharedArrayBuffer(4 * wordCount)) {
    this.words = new Int32Array(memory);
  }

  /** The number of calls to `renewedAt`. */
  get renewals(): number {
    return Atomics.load(this.words, Word.renewals);
  }

  /** The lock was renewed by a call that began at this moment. */
  renewedAt({ monotonic, wall }: Moment): void {
    Atomics.store(this.words, Word.monotonic, monotonic);
    Atomics.store(this.words, Word.wall, wall);
    Atomics.add(this.words, Word.renewals, 1);
  }

  get isFresh(): boolean {
    const { monotonic, wall } = moment();
    // Differences are right even when the words have overflowed.
    const ran = (monotonic - Atomics.load(this.words, Word.monotonic)) | 0;
    const passed = (wall - Atomics.load(this.words, Word.wall)) | 0;
    return Math.max(ran, Math.abs(passed)) < leaseMs;
  }

  /** @returns The previous state. */
  changeState(from: number, to: number): number {
    const state = Atomics.compareExchange(this.words, Word.state, from, to);
    Atomics.notify(this.words, Word.state);
    return state;
  }

  /** Blocks while the state is `state`, for at most `ms`. */
  awaitOther(state: number, ms: number): void {
    Atomics.wait(this.words, Word.state, state, ms);
  }

  /** The number of renewal requests that the thread has answered. */
  get answers(): number {
    return Atomics.load(this.words, Word.answers);
  }

  answer(): void {
    Atomics.add(this.words, Word.answers, 1);
    Atomics.notify(this.words, Word.answers);
  }

  /** Blocks until there are more answers than `before`, for at most `ms`. */
  awaitAnswer(before: number, ms: number): void {
    Atomics.wait(this.words, Word.answers, before, ms);
  }
}

interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

/** Milliseconds, cut to 32 bits; the same in all threads. */
export function moment(): Moment {
  const [seconds, nanoseconds] = process.hrtime();
  return { monotonic: (seconds * 1000 + nanoseconds / 1e6) | 0, wall: Date.now() | 0 };
}
