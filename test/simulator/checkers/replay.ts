/**
 * Executes the history on the reference ledger, each op once, when the first replica has executed
 * it, and remembers what the reply to each request must be. `judge` compares a reply that a client
 * has got with it, byte for byte.
 *
 * A query may be answered again at a later state (its reply is not kept): then it must be the
 * answer at the end of some op between its own and the present one. Its own op is above everything
 * that was acknowledged before the request was first sent (checkers/replies.ts), so that no answer
 * shows an older state.
 */

import { BundleOperation, readBundleFault } from "../../reference/books/bundles.ts";
import { readFault } from "../../reference/books/reads.ts";
import { BookOperation } from "../../reference/books/wire.ts";
import { beginOp } from "../../reference/books/writes.ts";
import { feedFault, readFeed } from "../../reference/feed.ts";
import { ReferenceLedger } from "../../reference/ledger.ts";
import { executeRequest, Operation } from "../../reference/operations.ts";
import { differenceText } from "./difference.ts";
import type { Fail } from "./history.ts";
import { PastStates } from "./past-ledger.ts";
import { type ObservedPrepare, type ObservedRequest, operationUpgrade } from "./prepare.ts";
import { Windows } from "./windows.ts";

/** A request as the history has executed it. */
export interface Executed {
  readonly op: number;
  readonly view: number;
  readonly author: number;
  readonly request: ObservedRequest;
  /** Body of the reply. */
  readonly reply: Uint8Array;
  readonly stops: boolean;
}

/** Operations whose replies are not kept, since they change nothing. */
export const reads: ReadonlySet<number> = new Set([
  131, 132, 133, 134, 135, 136, 137, 140, 141, 142, 143, 144, 145, 242, 243, 247,
]);

/** The way in which an answer was found to be correct. */
export const Answer = { first: 0, repeated: 1 } as const;

export class Replay {
  readonly ledger = new ReferenceLedger();
  readonly counts = { queries: 0, feedPages: 0, pulses: 0, groups: 0, grouped: 0 };
  private readonly past = new PastStates(this.ledger);
  /** The time of the newest record of books, after each op. */
  private readonly moments = new Map<number, bigint>();
  /** The format levels, from an op on. The newest is first. */
  private readonly levels = [{ op: 0, level: 1 }];
  /** By checksum of the request. A `register` may come twice, when its session has been evicted. */
  private readonly executed = new Map<string, Executed[]>();

  constructor(
    private readonly fail: Fail,
    private readonly pulseEntriesMax?: number,
    readonly windows = new Windows(() => true),
  ) {}

  /** The op executed last. */
  get op(): number {
    return this.past.op;
  }

  /** Pending transfers that are due to expire. */
  get expired(): number {
    return this.ledger.changes.length - this.ledger.transfers.size;
  }

  /** The ledger as it was after an op; for reading only. */
  stateAfter(op: number): ReferenceLedger {
    return this.past.after(op);
  }

  find(checksum: string): readonly Executed[] {
    return this.executed.get(checksum) ?? [];
  }

  /** Returns the prepare without the writes that are skipped. */
  execute(prepare: ObservedPrepare): ObservedPrepare {
    const { op, view, author, requests, step } = prepare;
    if (op !== this.op + 1) this.fail(`op ${op} follows op ${this.op} in the replay`);
    if (requests.length > 1) {
      this.counts.groups += 1;
      this.counts.grouped += requests.length;
    }
    beginOp(this.ledger.books, step);
    const unskipped: ObservedRequest[] = [];
    for (const request of requests) {
      if (this.windows.skips(request)) continue;
      unskipped.push(request);
      if (step !== null && request.operation === Operation.pulse) continue;
      const reply = this.run(op, request);
      if (request.client === "") continue;
      const one = {
        op,
        view,
        author,
        request,
        reply,
        stops: this.windows.execute(op, request, reply),
      };
      const before = this.executed.get(request.checksum);
      if (before === undefined) this.executed.set(request.checksum, [one]);
      else before.push(one);
    }
    this.past.mark();
    this.moments.set(op, this.ledger.books.moment);
    return { ...prepare, requests: unskipped };
  }

  private run(op: number, request: ObservedRequest): Uint8Array {
    const { operation, body, timestamp } = request;
    if (operation === Operation.register) return registerReply(body);
    if (operation === operationUpgrade) {
      this.ledger.boundPulses(this.pulseEntriesMax);
      this.ledger.books.level = body[0]!;
      this.levels.unshift({ op, level: body[0]! });
      return new Uint8Array(0);
    }
    if (operation === Operation.pulse) this.counts.pulses += 1;
    if (reads.has(operation)) this.counts.queries += 1;
    try {
      return executeRequest(this.ledger, operation, body, timestamp);
    } catch (error) {
      this.fail(`op ${op} cannot be executed by the reference: ${error}`);
    }
  }

  /**
   * The first op from `from` on after which `body` is the answer to a read that is no op, or why there is none.
   * @param to - The last op that it may be.
   */
  placeRead(
    operation: number,
    request: Uint8Array,
    body: Uint8Array,
    from: number,
    to: number,
  ): number | string {
    this.counts.queries += 1;
    if (operation === BookOperation.read)
      return this.placePages(readFault, request, body, from, to);
    if (operation === BundleOperation.read)
      return this.placePages(readBundleFault, request, body, from, to);
    if (operation === readFeed) return this.placeFeed(request, body, from);
    const answer = (op: number) => executeRequest(this.past.after(op), operation, request, 0n);
    for (let op = from; op <= to; op += 1) {
      if (op > from && this.past.unchangedBy(op)) continue;
      if (equal(body, answer(op))) return op;
    }
    return `the answer is not the reference's: ${differenceText(operation, body, answer(from))}`;
  }

  /** Whether `body` is a right answer to the request, or why not. */
  judge(executed: Executed, body: Uint8Array): number | string {
    if (equal(body, executed.reply)) return Answer.first;
    const { operation } = executed.request;
    const difference = (): string =>
      `the answer is not the reference's: ${differenceText(operation, body, executed.reply)}`;
    if (!reads.has(operation)) return difference();
    for (let op = this.op; op >= executed.op; op -= 1) {
      if (op > executed.op && this.past.unchangedBy(op)) continue;
      const ledger = this.past.after(op);
      const reply = executeRequest(ledger, operation, executed.request.body, 0n);
      if (equal(body, reply)) return Answer.repeated;
    }
    return `${difference()}, nor is it the answer after any op up to ${this.op}`;
  }

  private placeFeed(request: Uint8Array, body: Uint8Array, op: number): number | string {
    this.counts.feedPages += 1;
    const moment = this.moments.get(op) ?? 0n;
    const fault = feedFault(this.past.after(op), this.ledger.books, moment, request, body);
    return fault === null ? op : `read_feed has ${fault}`;
  }

  private placePages(
    faultOf: typeof readFault,
    request: Uint8Array,
    body: Uint8Array,
    from: number,
    to: number,
  ): number | string {
    const faultAt = (op: number) =>
      faultOf(this.ledger.books, request, body, {
        moment: this.moments.get(op) ?? 0n,
        level: this.levels.find((raise) => raise.op <= op)!.level,
      });
    for (let op = from; op <= to; op += 1) if (faultAt(op) === null) return op;
    return faultAt(from) ?? `the answer needs op ${from}, which came later`;
  }
}

/** The primary has put its limit into the body that was logged. */
function registerReply(body: Uint8Array): Uint8Array {
  const reply = new Uint8Array(64);
  reply.set(body.subarray(0, 4));
  return reply;
}

function equal(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
