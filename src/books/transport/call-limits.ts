/**
 * The `signal` and `timeoutMs` of one call. They do not reject its promise. They fail whatever the call waits for, so the
 * error takes the usual way, on which each kind of call works out its outcome.
 *
 * Invariants:
 * - A timer and a listener exist only between `begin` and `end`. A report's stream has one such span for each later read.
 * - Once it is stopped, the call sends nothing more. What it shares goes on while any other call is open.
 */
import { onStop } from "../../client/abort.ts";
import { aborted, checkTimeout } from "../../client/call.ts";
import { nodePlatform } from "../../client/platform.ts";
import type { SendRequest } from "../../client/raw-requests.ts";
import { malformed } from "../input.ts";
import type { CallOptions } from "../types.ts";
import { Calls } from "./open-calls.ts";
import { isTimeout, Timeout, timedOut } from "./timeouts.ts";
import type { Waiter } from "./waiter.ts";

export const hasLimits = (options: unknown): options is CallOptions =>
  typeof options === "object" &&
  options !== null &&
  ("signal" in options || "timeoutMs" in options);

/** What the limits need of the channel that all calls to a book share. */
interface SharedChannel {
  readonly send: SendRequest;
  readonly calls: Calls;
  withdrawShared(): void;
}

export class CallLimits extends Calls {
  /** Replaces the client's default. Infinity: none. */
  timeoutMs: number | undefined;
  private stoppedBy: { readonly error: unknown } | null = null;
  private readonly waiters = new Set<Waiter>();
  private readonly races = new Set<(error: unknown) => void>();
  private open = 0;
  private timeout: Timeout | null = null;
  private listening: (() => void)[] = [];

  /**
   * @param given - Each signal counts, and the last `timeoutMs`.
   * @param throwsReason - An abort throws the signal's reason itself.
   */
  constructor(
    private readonly channel: SharedChannel,
    private readonly given: readonly CallOptions[],
    private readonly throwsReason = false,
  ) {
    super();
  }

  private check(): void {
    for (const { signal, timeoutMs } of this.given) {
      if (signal != null && typeof signal.addEventListener !== "function")
        throw malformed("signal", "an AbortSignal", signal);
      if (timeoutMs == null) continue;
      if (typeof timeoutMs !== "number" || !(timeoutMs >= 0))
        throw malformed("timeoutMs", "a time in milliseconds, 0 or more", timeoutMs);
      this.timeoutMs = checkTimeout(timeoutMs, "timeoutMs", 0);
    }
  }

  begin(): void {
    this.check();
    this.throwIfAborted();
    this.channel.calls.begin();
    this.open += 1;
    if (this.open > 1) return;
    this.stoppedBy = null;
    this.timeout = Timeout.add(this, this.timeoutMs);
    this.listening = this.given.flatMap(({ signal }) =>
      signal ? onStop(signal, nodePlatform, () => this.stop(this.abortedBy(signal))) : [],
    );
  }

  end(): void {
    this.open -= 1;
    if (this.open === 0) {
      this.timeout?.remove(this);
      for (const stopListening of this.listening) stopListening();
    }
    this.channel.calls.end();
    if (this.stoppedBy !== null) this.channel.withdrawShared();
  }

  override throwIfAborted(): void {
    for (const { signal } of this.given) if (signal?.aborted) throw this.abortedBy(signal);
  }

  private abortedBy(signal: AbortSignal): unknown {
    if (this.throwsReason) return signal.reason;
    return aborted(signal, "none", this.channel.send.reason?.());
  }

  expire(): void {
    this.stop(timedOut(this.channel.send));
  }

  private stop(error: unknown): void {
    if (this.stoppedBy !== null) return;
    this.stoppedBy = { error };
    for (const waiter of [...this.waiters]) waiter.withdraw(error);
    for (const reject of this.races) reject(error);
  }

  /** Before the waiter enters a lane. @throws if the call was stopped. */
  add(waiter: Waiter): void {
    if (this.stoppedBy !== null) throw this.stoppedBy.error;
    waiter.limits = this;
    this.waiters.add(waiter);
  }

  remove(waiter: Waiter): void {
    this.waiters.delete(waiter);
  }

  /** Stops waiting for the promise when the call is stopped. The promise must not stand for a write of this call. */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.stoppedBy !== null) reject(this.stoppedBy.error);
      this.races.add(reject);
      void promise.then(resolve, reject).then(() => this.races.delete(reject));
    });
  }

  /** Races a step that other calls share. It has the client's default timeout, so it may have to begin again. */
  share<T>(step: () => T | Promise<T>): T | Promise<T> {
    if (this.stoppedBy !== null) return Promise.reject(this.stoppedBy.error);
    const result = step();
    if (!(result instanceof Promise)) return result;
    return this.race(result).catch((error: unknown) => {
      if (this.timeoutMs === undefined || !isTimeout(error)) throw error;
      return this.share(step);
    });
  }
}
