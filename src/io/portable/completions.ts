/**
 * The portable backend's event loop turn. Operations end at any time, in Node's callbacks. Their completions run
 * together from one `setImmediate`, right after libuv's poll phase. So no call ever calls back reentrantly, and no
 * latency is added.
 *
 * An operation that ends during a turn waits for the next one, so Node serves timers, signals and HTTP in between,
 * however busy the backend is.
 *
 * After `stop`, a new operation ends at once with −ECANCELED. The backend reports that it has stopped in the turn that
 * leaves no operation in flight and no Node handle open.
 */
import { assert } from "../../core/assert.ts";
import { RingQueue } from "../../core/ring-queue.ts";
import type { Completion, IoStats, OnTurn } from "../io.ts";
import { Errno } from "../io.ts";

/** Maximum operations in flight, of all kinds together. Owners have far fewer completions. */
export const operationsMax = 65_536;

const idle = (): void => {};

export class Completions {
  private readonly ended = new RingQueue<Completion>(operationsMax);
  private onTurn: OnTurn = () => false;
  private onStopped: () => void = idle;
  private scheduled = false;
  private started = false;
  private stopped = false;
  /** Operations refused since `stop` was called. */
  private refused = 0;
  /** Node handles that `stop` waits for: each may still touch a buffer or call back. */
  private held = 0;
  stopping = false;

  constructor(private readonly stats: IoStats) {}

  start(onTurn: OnTurn): void {
    assert(!this.started, "a backend is started once");
    assert(!this.stopping, "a backend is not started after its stop");
    this.started = true;
    this.onTurn = onTurn;
    this.schedule();
  }

  stop(onStopped: () => void): void {
    assert(!this.stopping, "a backend is stopped once");
    this.stopping = true;
    this.started = true;
    this.onStopped = onStopped;
    this.schedule();
  }

  /** Takes over the completion. False: the backend is stopping and has ended the operation. */
  begin(completion: Completion): boolean {
    assert(!completion.busy, "a completion serves one operation at a time");
    assert(!this.stopped, "a stopped backend starts nothing");
    assert(this.stats.inFlight < operationsMax, "operations in flight are within the limit");
    completion.busy = true;
    this.stats.inFlight += 1;
    if (this.stats.inFlight > this.stats.inFlightMax) this.stats.inFlightMax = this.stats.inFlight;
    if (!this.stopping) return true;
    this.refused += 1;
    assert(
      this.refused <= operationsMax,
      "owners cease to start operations when these end canceled",
    );
    this.end(completion, Errno.canceled);
    return false;
  }

  /** Ends the operation. Its owner is called back in the next turn. */
  end(completion: Completion, result: number): void {
    assert(completion.busy, "an operation ends once");
    completion.result = result;
    this.ended.push(completion);
    this.schedule();
  }

  hold(): void {
    this.held += 1;
  }

  release(): void {
    assert(this.held > 0, "what is released was held");
    this.held -= 1;
    if (this.stopping) this.schedule();
  }

  private schedule(): void {
    if (this.scheduled || !this.started) return;
    this.scheduled = true;
    setImmediate(this.run);
  }

  private readonly run = (): void => {
    this.scheduled = false;
    // Count before the first callback: operations that the callbacks end belong to the next turn.
    for (let left = this.ended.length; left > 0; left -= 1) {
      const completion = this.ended.shift() as Completion;
      this.stats.inFlight -= 1;
      completion.busy = false;
      completion.onDone(completion);
    }
    if (!this.stopping) {
      if (this.onTurn() === true) this.schedule();
      return;
    }
    if (this.stopped || this.stats.inFlight > 0 || this.held > 0) return;
    this.stopped = true;
    this.onStopped();
  };
}
