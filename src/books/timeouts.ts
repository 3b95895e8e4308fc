/**
 * Timeouts for thousands of calls. Those that end at about the same moment share a timer and end together, so that a
 * request is not rebuilt once for each of them.
 */
import { Deadline } from "../client/deadline.ts";
import { nodePlatform } from "../client/platform.ts";
import type { SendRequest } from "../client/raw-requests.ts";
import { ErrorCodes, RequestError } from "../core/request-error.ts";

/** A member may get this much more time than it asked for. Milliseconds. */
const sharedMs = 10;

export interface Timeout<T> {
  remove(member: T): void;
}

export class Timeouts<T> {
  /** By their end, in units of `sharedMs`. None is empty. */
  private readonly running = new Map<number, Timeout<T> & { readonly members: Set<T> }>();

  constructor(private readonly onPassed: (members: T[]) => void) {}

  add(member: T, timeoutMs: number): Timeout<T> {
    const nowMs = nodePlatform.nowMs();
    const end = Math.ceil((nowMs + timeoutMs) / sharedMs);
    const timeout = this.running.get(end) ?? this.start(end, end * sharedMs - nowMs);
    timeout.members.add(member);
    return timeout;
  }

  private start(end: number, waitMs: number) {
    const members = new Set<T>();
    const close = (): void => {
      deadline.cancel();
      if (this.running.get(end) === timeout) this.running.delete(end);
    };
    const pass = (): void => {
      close();
      this.onPassed([...members]);
    };
    const deadline = new Deadline(Math.min(Math.ceil(waitMs), 2 ** 31 - 1), pass, nodePlatform);
    const remove = (member: T): void => {
      if (members.delete(member) && members.size === 0) close();
    };
    const timeout = { members, remove };
    this.running.set(end, timeout);
    return timeout;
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
