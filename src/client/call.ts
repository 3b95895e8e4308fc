/**
 * One application call: its events, its promise, and the timeout and signal that can end it early. A call settles once
 * and ignores later results.
 */

import { ErrorCodes, type Outcome, type Reason, RequestError } from "../core/request-error.ts";
import { onStop } from "./abort.ts";
import type { BatchCall } from "./batch.ts";
import { Deadline } from "./deadline.ts";
import { type Memory, shown } from "./fields.ts";
import type { Request } from "./forms.ts";
import { refuseUnknown } from "./options.ts";
import type { Queue } from "./queue.ts";
import type { Ticket } from "./source.ts";

/** Options that can end a call early. */
export interface CallOptions {
  /**
   * Milliseconds until the call fails with `ERR_TIMEOUT`. Without a timeout, the call waits as long as the client
   * lives. A reply that arrives while the application blocks the event loop still counts, however late it is read.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborting this signal fails the call with `ERR_ABORTED`. Any number of calls can share one signal. */
  readonly signal?: AbortSignal | null | undefined;
}

const optionNames: readonly string[] = ["timeoutMs", "signal"];

/** Converts `count` results at memory.words[at …) for the application. The memory is valid until it returns. */
export type ReadResults<Result> = (memory: Memory, at: number, count: number) => Result;

/** The validated options that can end a call early. */
interface Limits {
  /** Infinity: no limit. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | null;
}

/** The longest delay of a Node.js timer. A timer with a longer delay fires at once. Milliseconds. */
const timerMsMax = 2 ** 31 - 1;

/**
 * @param name - The option's name, for error messages.
 * @returns Infinity for a timeout longer than a timer supports (almost 25 days).
 * @throws {TypeError | RangeError}
 */
export function checkTimeout(value: unknown, name: string, otherwise: number): number {
  if (value === undefined || value === null) return otherwise;
  const allowed = `${name} must be a time in milliseconds, 0 or more`;
  if (typeof value !== "number") throw new TypeError(`${allowed}, got ${shown(value)}`);
  if (Number.isNaN(value) || value < 0) throw new RangeError(`${allowed}, got ${value}`);
  return value > timerMsMax ? Number.POSITIVE_INFINITY : value;
}

/**
 * Checks a callback up front: when it is called later, the application can no longer catch the error.
 * @param name - The option's name, for error messages.
 * @throws {TypeError}
 */
export function checkCallback(value: unknown, name: string): void {
  if (value === undefined || value === null || typeof value === "function") return;
  throw new TypeError(`${name} must be a function, got ${shown(value)}`);
}

/**
 * @param timeoutMs - The default if the options have no timeout.
 * @throws {TypeError | RangeError} when an option is invalid.
 * @throws {RequestError} `ERR_ABORTED` when the signal is already aborted.
 */
export function checkOptions(options: CallOptions | undefined, timeoutMs: number): Limits {
  if (options !== undefined && options !== null) refuseUnknown("a call", options, optionNames);
  const signal = options?.signal ?? null;
  if (signal !== null && typeof signal.addEventListener !== "function") {
    throw new TypeError(`signal must be an AbortSignal, got ${shown(signal)}`);
  }
  const limits = { timeoutMs: checkTimeout(options?.timeoutMs, "timeoutMs", timeoutMs), signal };
  if (signal?.aborted) throw aborted(signal, "none");
  return limits;
}

/** The error of a call whose signal has fired. */
export function aborted(signal: AbortSignal, outcome: Outcome, reason?: Reason): RequestError {
  return new RequestError(ErrorCodes.ERR_ABORTED, outcome, "", { cause: signal.reason, reason });
}

/** Keeps no reference to the application's objects, which may change as soon as the call has returned. */
export class Call<Result> implements BatchCall {
  readonly events: number;
  readonly results: number;
  readonly sections: BatchCall["sections"];
  readonly scope: BatchCall["scope"];
  settled = false;
  isSent = false;
  turn = 0;
  oldestSince = Number.POSITIVE_INFINITY;
  private readonly read: ReadResults<Result>;
  private outcome: Outcome = "unknown";
  private deadline: Deadline | null = null;
  private stopListening: (() => void) | null = null;

  constructor(
    private readonly queue: Queue,
    request: Request<Result>,
    private readonly resolve: (result: Result) => void,
    private readonly reject: (error: Error) => void,
  ) {
    this.events = request.events;
    this.results = request.results;
    this.sections = request.sections;
    this.scope = request.scope;
    this.read = request.read;
  }

  ticket(): Ticket {
    return {
      mayExecute: () => (this.settled ? this.outcome !== "none" : this.isSent),
      abandon: () => this.timeOut(),
    };
  }

  private timeOut(): void {
    const { queue } = this;
    if (!this.settled)
      this.fail(ErrorCodes.ERR_TIMEOUT, queue.remove(this), queue.trouble, queue.reason);
  }

  limit({ timeoutMs, signal }: Limits): void {
    const { queue } = this;
    const { platform } = queue;
    if (timeoutMs !== Number.POSITIVE_INFINITY)
      this.deadline = new Deadline(timeoutMs, () => this.timeOut(), platform);
    if (signal === null) return;
    this.stopListening = onStop(signal, platform, () => {
      if (!this.settled) this.end(aborted(signal, queue.remove(this), queue.reason));
    });
  }

  answer(memory: Memory, at: number, count: number): void {
    if (this.settled) return;
    const result = this.read(memory, at, count);
    this.settle();
    this.resolve(result);
  }

  fail(code: ErrorCodes, outcome: Outcome, detail = "", reason?: Reason): void {
    if (!this.settled) this.end(new RequestError(code, outcome, detail, { reason }));
  }

  private end(error: RequestError): void {
    this.outcome = error.outcome;
    this.settle();
    this.reject(error);
  }

  private settle(): void {
    this.settled = true;
    this.deadline?.cancel();
    this.stopListening?.();
    this.queue.settled();
  }
}

/**
 * Queues a request as a call. Calls `resolve` or `reject` once, later.
 * @throws what `Queue.add` throws; no part of the call is sent then.
 */
export function begin<Result>(
  queue: Queue,
  request: Request<Result>,
  limits: Limits,
  resolve: (result: Result) => void,
  reject: (error: Error) => void,
): Call<Result> {
  const call = new Call(queue, request, resolve, reject);
  queue.add(call, request.operation, request.write);
  call.limit(limits);
  return call;
}
