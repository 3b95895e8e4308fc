/**
 * Applies the client's `timeoutMs` to the calls of a lane, from the moment that each is made. Calls of about the same
 * moment share a timer and end together, so that a request is not rebuilt once for each of its calls.
 */
import { Deadline } from "../client/deadline.ts";
import { nodePlatform } from "../client/platform.ts";

/** A call may get this much more time than it asked for. Milliseconds. */
const sharedMs = 10;

export class SharedTimeout<Call> {
  private readonly calls = new Set<Call>();
  private readonly closesAtMs = nodePlatform.nowMs() + sharedMs;
  private readonly deadline: Deadline;

  constructor(timeoutMs: number, onPassed: (calls: Call[]) => void) {
    const waitMs = Math.min(timeoutMs + sharedMs, 2 ** 31 - 1);
    this.deadline = new Deadline(waitMs, () => onPassed([...this.calls]), nodePlatform);
  }

  get takesMore(): boolean {
    return this.calls.size > 0 && nodePlatform.nowMs() < this.closesAtMs;
  }

  add(call: Call): void {
    this.calls.add(call);
  }

  remove(call: Call): void {
    this.calls.delete(call);
    if (this.calls.size === 0) this.deadline.cancel();
  }
}
