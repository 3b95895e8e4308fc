/**
 * Turns calls into requests. One request is in flight at a time. Calls made meanwhile collect in batches, one operation
 * per batch, and batches are sent in the order they were started. Concurrent calls with different operations may
 * therefore execute out of order. An application that needs an order must await each call. Requests to books
 * have a batch each, and those that wait together are sent as one bundle (bundle.ts).
 *
 * While a write waits for disk space, the session takes a second request: the oldest reads, which pass all writes.
 *
 * With `reconnect`, the queue outlives an evicted session. The next one may meet a restored ledger, so it starts as that
 * of a new client does, and takes over only the calls that are safe there: see `reconnect`.
 */
import { headerSize, messageBodySizeMax } from "../core/limits.ts";
import { ErrorCodes, type Outcome, type Reason, RequestError } from "../core/request-error.ts";
import { multiBatchCheck, multiBatchElements } from "../protocol/multi-batch.ts";
import {
  needsBookLevel,
  operationCreates,
  operationMultiBatch,
  operationMutates,
  operationResultSize,
} from "../protocol/operations.ts";
import { Batch, type BatchCall, fits, tooMuch, type WriteEvents } from "./batch.ts";
import { BookLevel } from "./book-level.ts";
import { Bundle, gather, mayShare, ownTableCells, pack } from "./bundle.ts";
import { Comeback } from "./comeback.ts";
import type { Memory } from "./fields.ts";
import type { MakeLinks, Rejection } from "./link.ts";
import { type ClientPlatform, nodePlatform, type Timer } from "./platform.ts";
import { type FollowerReads, Session, type SessionOwner } from "./session.ts";
import { WakingClock, wakingMsMax } from "./waking-clock.ts";

/** Metrics of one answered request. */
export interface RequestReport {
  /** One of `Operation`. */
  readonly operation: number;
  /** Total events of all its calls. */
  readonly events: number;
  /** Number of calls that shared the request. */
  readonly calls: number;
  /** Milliseconds from sending the request to its reply. */
  readonly latencyMs: number;
  /** How often the request was sent: 1 unless it was retried. */
  readonly sends: number;
}

/** The clock of a ledger in memory, which follows the calls of its only client. */
export interface CallClock {
  /** Milliseconds since 1970. Like `onCall`, it throws if the clock gives no time. */
  nowMs(): number;
  onCall(call: object, writes: boolean): void;
  /** The request that ends with this call is about to be sent. */
  onSend(lastCall: object): void;
}

/** Holds calls that it can pack into requests itself: a lane of a book. */
export interface Source {
  readonly writes: boolean;
  readonly hasCalls: boolean;
  /** Calls that it has supplied have not ended yet. */
  readonly isBusy: boolean;
  /** Adds its oldest calls to the queue as one, if it can. */
  supply(): void;
}

/** Options that apply to all calls. */
interface QueueOptions {
  /** The ledger is in this process. */
  readonly embedded?: boolean | undefined;
  /** Milliseconds that a call waits for a session; Infinity for no limit. */
  readonly connectTimeoutMs: number;
  readonly onRequest: ((report: RequestReport) => void) | undefined;
  readonly followerReads?: FollowerReads | undefined;
  readonly callClock?: CallClock | undefined;
  readonly reconnect?: boolean | undefined;
}

const isForBooks = ({ operation }: Batch): boolean => needsBookLevel(operation);
const isWrite = ({ operation }: Batch | Bundle): boolean => operationMutates[operation] === 1;
const onlyReads = (batch: Batch): boolean => !isWrite(batch);
const isAwaited = ({ calls }: Batch): boolean => calls.some(({ settled }) => !settled);

/** Calls of one client. */
export class Queue implements SessionOwner {
  readsOlderServers = false;
  /** Calls that are not settled. */
  private open = 0;
  private batches: Batch[] = [];
  private turns = 0;
  private sent: Batch | Bundle | null = null;
  /** Reads that were sent beside it. */
  private passing: Batch | Bundle | null = null;
  /** Memory of the last request. */
  private spare: Memory | undefined;
  private ready = false;
  private sizeLimit = messageBodySizeMax;
  private closedBy: ErrorCodes | null = null;
  /** Calls made before the session exists, with their deadlines. Call order is also deadline order. */
  private waiting: { readonly call: BatchCall; readonly untilMs: number }[] = [];
  /** The clock for the deadlines in `waiting`. */
  private readonly clock: WakingClock;
  /** Timer for the first deadline in `waiting`. */
  private connectTimer: Timer | null = null;
  session: Session;
  /** See `SendRequest`. */
  firstEpoch = 0;
  /** Null without `reconnect`. */
  private readonly comeback: Comeback | null;
  private readonly bookLevel: BookLevel;

  constructor(
    makeLinks: MakeLinks,
    cluster: Uint32Array,
    private readonly options: QueueOptions,
    readonly platform: ClientPlatform = nodePlatform,
  ) {
    this.bookLevel = new BookLevel(
      {
        embedded: options.embedded === true,
        isWaiting: () => this.batches.some(isForBooks),
        ping: () => this.session.pingAll(),
        onReached: () => this.sendNext(),
        onLacking: (detail) => this.failBooks(detail),
      },
      platform,
    );
    this.clock = new WakingClock(platform);
    const open = (): Session =>
      new Session(makeLinks, cluster, this, platform, options.followerReads);
    this.comeback = options.reconnect ? new Comeback(() => this.adopt(open()), platform) : null;
    this.session = open();
  }

  private adopt(session: Session): void {
    session.epoch = this.session.epoch;
    this.session = session;
    // Connecting runs the application's functions for TLS, which may have closed the client.
    if (this.hasClosed()) session.close();
    else session.hold(this.open > 0);
  }

  /** Throws if the call cannot be accepted or an event cannot be written. No part of the call is sent then. */
  add(call: BatchCall, operation: number, write: WriteEvents): void {
    if (this.hasClosed()) throw new RequestError(ErrorCodes.ERR_CLIENT_CLOSED);
    const { events, results } = call;
    if (!fits(operation, 1, events + ownTableCells(call), results, this.sizeLimit)) {
      const detail = tooMuch(operation, events, results, this.sizeLimit);
      throw new RequestError(ErrorCodes.ERR_TOO_MUCH_DATA, "none", detail);
    }
    this.options.callClock?.onCall(call, operationMutates[operation] === 1);
    this.place(call, operation, write);
    // Reading an event may run application code that closes the client. A closed queue never sends its batches.
    if (this.hasClosed()) throw new RequestError(ErrorCodes.ERR_CLIENT_CLOSED);
    this.open += 1;
    if (this.open === 1) this.session.hold(true);
    if (this.ready) this.sendNext();
    else this.waitForSession(call);
  }

  /** A source has new calls, or some have ended. Those of an idle one get their place in the order at once. */
  offer(source: Source): void {
    if (!source.isBusy) source.supply();
  }

  private hasClosed(): boolean {
    return this.closedBy !== null;
  }

  /** The detail of `ERR_TIMEOUT`. A ledger in this process has no addresses to name. */
  get trouble(): string {
    return this.options.embedded ? "" : this.session.trouble;
  }

  get reason(): Reason | undefined {
    return this.session.disksAreFull ? "disk_full" : undefined;
  }

  hasSent(call: BatchCall): boolean {
    return this.sent?.calls.includes(call) === true || this.passing?.calls.includes(call) === true;
  }

  /** Withdraws a call that is no longer wanted, unless it was already sent. */
  remove(call: BatchCall): Outcome {
    if (this.hasSent(call)) return "unknown";
    for (const batch of this.batches) if (batch.remove(call)) break;
    this.batches = this.batches.filter(({ calls }) => calls.length > 0);
    if (this.batches.length === 0) this.stopWaiting();
    return "none";
  }

  settled(): void {
    this.open -= 1;
    if (this.open > 0) return;
    this.comeback?.rest();
    if (this.closedBy === null) this.session.hold(false);
  }

  /** Fails all open calls with `code`. Later calls fail with `ERR_CLIENT_CLOSED`. */
  close(code: ErrorCodes): void {
    if (this.closedBy !== null) return;
    this.closedBy = code;
    this.session.close();
    this.bookLevel.stop();
    const sent = this.land(false);
    if (sent !== null) for (const call of sent.calls) call.fail(code, "unknown");
    this.failUnsent(code, "");
  }

  private failUnsent(code: ErrorCodes, detail: string): void {
    this.stopWaiting();
    const { batches } = this;
    this.batches = [];
    for (const { calls } of batches) for (const call of calls) call.fail(code, "none", detail);
  }

  private failBooks(detail: string): void {
    const calls = this.batches.filter(isForBooks).flatMap((batch) => batch.calls);
    this.batches = this.batches.filter((batch) => !isForBooks(batch));
    for (const call of calls) call.fail(ErrorCodes.ERR_FORMAT_LEVEL, "none", detail);
  }

  private place(call: BatchCall, operation: number, write: WriteEvents): void {
    for (const batch of operationMultiBatch[operation] === 1 ? this.batches : []) {
      if (batch.operation !== operation || !batch.hasRoom(call, this.sizeLimit)) continue;
      batch.take(call, write);
      return;
    }
    const batch = new Batch(operation, this.spare);
    this.spare = undefined;
    batch.take(call, write);
    batch.turn = ++this.turns;
    this.batches.push(batch);
  }

  /** Members of a bundle return to their old places. In front, they could keep a batch that they passed waiting forever. */
  private putBack(members: readonly Batch[]): void {
    if (members.length === 0) return;
    this.batches.push(...members.filter(isAwaited));
    this.batches.sort((a, b) => a.turn - b.turn);
  }

  /** Takes out a request that has ended. Reads beside it end with it, and return to their places. */
  private land(passed: boolean): Batch | Bundle | null {
    const { sent, passing } = this;
    if (passed) {
      this.passing = null;
      return passing;
    }
    this.recallPassing();
    this.sent = null;
    return sent;
  }

  private recallPassing(): void {
    const { passing } = this;
    if (passing === null) return;
    this.passing = null;
    this.putBack(passing instanceof Bundle ? passing.members : [passing.copy()]);
  }

  private waitForSession(call: BatchCall): void {
    this.session.wake();
    this.comeback?.wake();
    const { connectTimeoutMs } = this.options;
    if (connectTimeoutMs === Number.POSITIVE_INFINITY) return;
    this.waiting.push({ call, untilMs: this.clock.read() + connectTimeoutMs });
    if (this.connectTimer === null) this.watchWaiting();
  }

  private watchWaiting(): void {
    const first = this.waiting[0];
    this.connectTimer = null;
    if (first === undefined) return;
    const waitMs = Math.min(first.untilMs - this.clock.read(), wakingMsMax);
    this.connectTimer = this.platform.setTimer(() => this.failLate(), waitMs);
  }

  private failLate(): void {
    const nowMs = this.clock.read();
    if (nowMs < this.waiting[0]!.untilMs) {
      this.watchWaiting();
      return;
    }
    const late = new Set<BatchCall>();
    this.waiting = this.waiting.filter(({ call, untilMs }) => {
      if (untilMs <= nowMs) late.add(call);
      return untilMs > nowMs;
    });
    this.watchWaiting();
    this.remake((call) => !late.has(call));
    const { trouble } = this.session;
    for (const call of late) call.fail(ErrorCodes.ERR_UNREACHABLE, "none", trouble, this.reason);
  }

  private stopWaiting(): void {
    if (this.connectTimer !== null) this.platform.clearTimer(this.connectTimer);
    this.connectTimer = null;
    this.waiting = [];
  }

  private get maySend(): boolean {
    return this.ready && (this.sent === null || this.session.letsReadPass);
  }

  readMayPass(): void {
    this.sendNext();
  }

  private sendNext(): void {
    if (!this.maySend) return;
    const batch = this.sent === null ? this.takeBatch() : this.takeFirst(onlyReads);
    if (batch === undefined) return;
    const shares = mayShare(batch) && this.batches.some(mayShare) && this.takesBundles();
    this.send(shares ? gather(batch, this.batches, this.sizeLimit) : [batch]);
  }

  private send(batches: readonly Batch[]): void {
    const request = pack(batches);
    if (this.sent === null) this.sent = request;
    else this.passing = request;
    this.options.callClock?.onSend(request.calls.at(-1)!);
    this.session.send(request);
  }

  /** A ledger in memory gets none, because it executes each request at the time of its own call. */
  takesBundles(): boolean {
    return this.options.callClock === undefined && this.bookLevel.takesBundles();
  }

  /** Other batches pass those that wait for the format level. */
  private takeBatch(): Batch | undefined {
    const { batches, bookLevel } = this;
    if (bookLevel.reached || batches.length === 0 || !isForBooks(batches[0]!))
      return batches.shift();
    bookLevel.inquire();
    return this.takeFirst((batch) => !isForBooks(batch));
  }

  private takeFirst(matches: (batch: Batch) => boolean): Batch | undefined {
    const index = this.batches.findIndex(matches);
    return index === -1 ? undefined : this.batches.splice(index, 1)[0];
  }

  get levelSeen(): number {
    return this.bookLevel.highest;
  }

  ponged(memory: Memory): void {
    this.bookLevel.onPong(memory);
  }

  registered(batchSizeLimit: number): void {
    this.ready = true;
    this.bookLevel.onOp(this.session.replyView);
    this.stopWaiting();
    if (batchSizeLimit < this.sizeLimit) this.divide(batchSizeLimit);
    this.sendNext();
  }

  /** Splits the batches again, because the cluster's size limit is lower than assumed. */
  private divide(sizeLimit: number): void {
    this.sizeLimit = sizeLimit;
    this.remake((call, operation) => {
      const { events, results } = call;
      if (fits(operation, 1, events, results, sizeLimit)) return true;
      const detail = tooMuch(operation, events, results, sizeLimit);
      call.fail(ErrorCodes.ERR_TOO_MUCH_DATA, "none", detail);
      return false;
    });
  }

  /** Rebuilds all batches from the calls that `keep` selects. */
  private remake(keep: (call: BatchCall, operation: number) => boolean): void {
    const { batches } = this;
    this.batches = [];
    for (const batch of batches) {
      const { operation } = batch;
      for (const [call, write] of batch.split()) {
        if (keep(call, operation)) this.place(call, operation, write);
      }
    }
  }

  replied(memory: Memory, size: number, passed: boolean): void {
    const batch = this.land(passed)!;
    const { operation, calls, events } = batch;
    const { latencyMs, sends } = this.session;
    const isBundle = batch instanceof Bundle;
    const length = size - headerSize;
    const counts = isBundle
      ? batch.countResults(memory, length)
      : countResults(batch, memory, length);
    if (isWrite(batch)) this.bookLevel.onOp(this.session.replyView);
    // After a retry, another link may still be sending from this memory.
    if (sends === 1) this.spare = batch.memory;
    if (isBundle) this.putBack(batch.members.filter((_, index) => counts?.[index] === 0));
    // The cluster works on the next request while the client reads these results.
    this.sendNext();
    if (counts === null) {
      for (const call of calls) call.fail(ErrorCodes.ERR_INVALID_REPLY, "unknown");
      return;
    }
    const resultWords = operationResultSize[operation]! / 4;
    let at = isBundle ? batch.resultsAt : headerSize / 4;
    for (const [index, count] of counts.entries()) {
      if (count > 0 || !isBundle) calls[index]!.answer(memory, at, count);
      at += count * resultWords;
    }
    this.options.onRequest?.({ operation, events, calls: calls.length, latencyMs, sends });
  }

  /** Fails the calls that are not allowed. The others go first in the next request, unless they could execute twice. */
  rejected(rejection: Rejection, mayExecute: boolean, passed: boolean): void {
    const sent = this.land(passed)!;
    this.ready = this.session.established;
    if (sent instanceof Bundle) this.divideRejectedBundle(sent, rejection, mayExecute);
    else this.divideRejected(sent, rejection, mayExecute);
    this.sendNext();
  }

  private divideRejectedBundle(bundle: Bundle, rejection: Rejection, mayExecute: boolean): void {
    const { calls, members } = bundle;
    if (calls.length === 1 || (mayExecute && isWrite(bundle))) {
      // The server's reason names a book, which may be another caller's.
      const detail = calls.length === 1 ? rejection.text : "one of the calls in it was rejected";
      for (const call of calls)
        call.fail(ErrorCodes.ERR_FORBIDDEN, mayExecute ? "unknown" : "none", detail);
      return;
    }
    bundle.markSuspects(rejection);
    const allowed = members.filter(isAwaited).filter(mayShare);
    this.putBack(members.filter(({ isSuspect }) => isSuspect));
    // No other call joins them, or new rejections could delay them forever.
    if (this.maySend && allowed.length > 0) this.send(allowed);
    else this.putBack(allowed);
  }

  private divideRejected(batch: Batch, rejection: Rejection, mayExecute: boolean): void {
    const { operation, calls } = batch;
    const { text } = rejection;
    // If no call failed, the same request would be rejected forever.
    const marksAny = calls.some((_, index) => rejection.marks(index));
    // New memory: a link may still be sending from the old one.
    const rest = new Batch(operation);
    for (const [index, [call, write]] of [...batch.split()].entries()) {
      if (!marksAny || rejection.marks(index)) {
        call.fail(ErrorCodes.ERR_FORBIDDEN, mayExecute ? "unknown" : "none", text);
      } else if (mayExecute && operationCreates[operation] === 1) {
        const detail = `another call in it was rejected (${text})`;
        call.fail(ErrorCodes.ERR_FORBIDDEN, "unknown", detail);
      } else if (!call.settled) {
        rest.take(call, write);
      }
    }
    if (rest.calls.length > 0) this.batches.unshift(rest);
  }

  /**
   * Fails all open calls. A request that may have reached a replica stays in flight, as after a timeout: it keeps its
   * number, so it executes at most once, and before any later call.
   */
  refused(code: ErrorCodes, detail: string): void {
    const { sent, session } = this;
    if (sent !== null) {
      this.recallPassing();
      const outcome = session.withdraw() ? "none" : "unknown";
      if (outcome === "none") this.sent = null;
      for (const call of sent.calls) call.fail(code, outcome, detail);
    }
    this.ready = session.established;
    this.failUnsent(code, detail);
  }

  evicted(code: ErrorCodes, isCurable = false): void {
    // A ledger that was restored to a lower level refuses a bundle before it looks for the session.
    const hasBundle = this.sent instanceof Bundle || this.passing instanceof Bundle;
    if ((isCurable || hasBundle) && this.comeback !== null) this.reconnect(this.comeback);
    else this.close(code);
  }

  /**
   * Reads, and plain writes that were not sent, wait for the next session. A write that was sent may have executed. A
   * write to a book depends on its chart and poster, so it goes back to the library, which makes it again.
   */
  private reconnect(comeback: Comeback): void {
    const sent = this.land(false);
    this.ready = false;
    this.firstEpoch = this.session.epoch + 1;
    this.bookLevel.forget();
    comeback.onEvicted();
    const lost = sent !== null && isWrite(sent) ? sent : null;
    if (sent !== null && lost === null)
      this.batches.unshift(...(sent instanceof Bundle ? sent.members : [sent]));
    const isStale = (batch: Batch): boolean => isForBooks(batch) && isWrite(batch);
    const stale = this.batches.filter(isStale).flatMap(({ calls }) => calls);
    this.batches = this.batches.filter((batch) => !isStale(batch));
    this.remake((call) => !call.settled);
    for (const { calls } of this.batches) for (const call of calls) this.waitForSession(call);
    const detail = "it reconnects, so repeat the call with the same ids or keys";
    for (const call of lost?.calls ?? [])
      call.fail(ErrorCodes.ERR_CLIENT_EVICTED, "unknown", detail);
    for (const call of stale) call.fail(ErrorCodes.ERR_CLIENT_EVICTED, "none", detail);
  }
}

/**
 * Returns the number of results of each call, in order. Returns null when the reply does not match the calls: a create
 * needs one result per event, and no call may get more results than it asked for.
 */
function countResults(
  { operation, calls }: Batch,
  memory: Memory,
  length: number,
): number[] | null {
  const { bytes } = memory;
  const resultSize = operationResultSize[operation]!;
  let counts: number[];
  if (operationMultiBatch[operation] === 0) {
    if (length % resultSize !== 0) return null;
    counts = [length / resultSize];
  } else {
    if (multiBatchCheck(bytes, headerSize, length, resultSize) !== calls.length) return null;
    counts = calls.map((_, index) => multiBatchElements(bytes, headerSize, length, index));
  }
  const creates = operationCreates[operation] === 1;
  const sound = calls.every(({ events, results }, index) =>
    creates ? counts[index] === events : counts[index]! <= results,
  );
  return sound ? counts : null;
}
