/**
 * A queue for scarce places, in which groups take turns. So a group with many requests delays another by one at most.
 *
 * Invariant: it is bounded in time and length. When it is full, the largest group loses its newest request.
 */
import { limits } from "./limits.ts";
import type { Problem } from "./problem.ts";

interface Waiter {
  readonly untilMs: number;
  /** Returns whether it has stopped waiting. */
  attempt(): boolean;
  refuse(): void;
}

/** A place can become free without an event, such as when its holder turns out to be slow. */
const pollMs = 50;

export class Turns {
  /** The next to be served comes first. None is empty. */
  private readonly groups = new Map<unknown, Waiter[]>();
  private count = 0;
  private timer: NodeJS.Timeout | undefined;
  private isServing = false;

  constructor(
    private readonly waitMs: number,
    private readonly refusal: Problem,
  ) {}

  /** @param take - Takes a place, returns null if there is none yet, or throws to stop waiting. */
  wait<T>(group: unknown, take: () => T | null): Promise<T> {
    return new Promise((resolve, reject) => {
      const attempt = (): boolean => {
        try {
          const place = take();
          if (place === null) return false;
          resolve(place);
        } catch (error) {
          reject(error);
        }
        return true;
      };
      const waiters = this.groups.get(group) ?? [];
      if (waiters.length === 0 && attempt()) return;
      const untilMs = performance.now() + this.waitMs;
      waiters.push({ untilMs, attempt, refuse: () => reject(this.refusal) });
      this.groups.set(group, waiters);
      this.count += 1;
      if (this.count > limits.waiting) this.shorten();
      this.timer ??= setInterval(() => this.serve(), pollMs).unref();
    });
  }

  /** Call it when a place may have become free. */
  serve(): void {
    if (this.isServing) return;
    this.isServing = true;
    const nowMs = performance.now();
    // The loop comes to a group again after it has moved to the end.
    for (const [group, waiters] of this.groups) {
      const first = waiters[0]!;
      if (nowMs >= first.untilMs) first.refuse();
      else if (!first.attempt()) continue;
      waiters.shift();
      this.count -= 1;
      this.groups.delete(group);
      if (waiters.length > 0) this.groups.set(group, waiters);
    }
    this.isServing = false;
    if (this.count > 0) return;
    clearInterval(this.timer);
    this.timer = undefined;
  }

  private shorten(): void {
    const [group, waiters] = [...this.groups].reduce((a, b) => (a[1].length > b[1].length ? a : b));
    waiters.pop()!.refuse();
    this.count -= 1;
    if (waiters.length === 0) this.groups.delete(group);
  }
}
