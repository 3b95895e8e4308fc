/**
 * Timeouts for thousands of calls. Those that end at about the same moment share a timer and end together, so that a
 * request is not rebuilt once for each of them.
 */
import { Deadline } from "../../client/deadline.ts";
import { nodePlatform } from "../../client/platform.ts";
import type { SendRequest } from "../../client/raw-requests.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";

/** A member may get this much more time than it asked for. Milliseconds. */
const sharedMs = 10;

/** A lane is one member for all its items, because a place in a set would cost each of them too much. */
interface Member {
  /** @param count - How many of its shares have not been removed. */
  expire(timeout: Timeout, count: number): void;
}

/** By their end, in units of `sharedMs`. None is empty. */
const running = new Map<number, Timeout>();

export class Timeout {
  private readonly shares = new Map<Member, number>();
  private readonly deadline: Deadline;

  private constructor(
    private readonly end: number,
    waitMs: number,
  ) {
    const pass = (): void => {
      this.close();
      for (const [member, count] of this.shares) member.expire(this, count);
    };
    this.deadline = new Deadline(Math.min(Math.ceil(waitMs), 2 ** 31 - 1), pass, nodePlatform);
    running.set(end, this);
  }

  /** Gives the member a share in a timeout. Null if there is no limit. */
  static add(member: Member, timeoutMs = Number.POSITIVE_INFINITY): Timeout | null {
    if (timeoutMs === Number.POSITIVE_INFINITY) return null;
    const nowMs = nodePlatform.nowMs();
    const end = Math.ceil((nowMs + timeoutMs) / sharedMs);
    const timeout = running.get(end) ?? new Timeout(end, end * sharedMs - nowMs);
    timeout.shares.set(member, 1 + (timeout.shares.get(member) ?? 0));
    return timeout;
  }

  /** Call it once for each `add`. */
  remove(member: Member): void {
    const left = this.shares.get(member)! - 1;
    if (left > 0) this.shares.set(member, left);
    else if (this.shares.delete(member) && this.shares.size === 0) this.close();
  }

  private close(): void {
    this.deadline.cancel();
    if (running.get(this.end) === this) running.delete(this.end);
  }
}

/** In the words of the client's own timeouts. */
export function timedOut(send: SendRequest): RequestError {
  return new RequestError(ErrorCodes.ERR_TIMEOUT, "none", send.trouble?.(), {
    reason: send.reason?.(),
  });
}

export const isTimeout = (error: unknown): boolean =>
  (error as RequestError | undefined)?.code === ErrorCodes.ERR_TIMEOUT;
