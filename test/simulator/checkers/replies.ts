/**
 * Every reply that reaches a client, first or repeated, late or early, belongs to a request that
 * the client has sent and that the history has executed, and says what the reference says. Conversely, a client has
 * sent every request that the history executes, byte for byte.
 *
 * A reply names an op above every op that was acknowledged before its request was first sent: with
 * it, clients together see one order that agrees with real time.
 *
 * A read that skips the log repeats its parent as the context, and names the op whose state it shows. That op is at or
 * above every op that any reply, of a write or a read, had shown before the read was first sent. Below level 4,
 * reads are ops. If such a read is repeated after the raise, it runs like a new one, but keeps the context of its op.
 *
 * A reply may arrive before the replica that sent it has finished the op (a group's replies go out
 * one by one). Such a reply waits until the op has been executed in the history; none may wait in
 * the end, since what was acknowledged is never lost.
 */

import { frame, replyHeader, requestHeader } from "../../../src/wire/header.ts";
import { BundleOperation } from "../../reference/books/bundles.ts";
import { BookOperation } from "../../reference/books/wire.ts";
import { Operation } from "../../reference/operations.ts";
import { operationName } from "../words.ts";
import type { Deadlines } from "./deadlines.ts";
import type { Fail } from "./history.ts";
import { hex, type ObservedPrepare, type ObservedRequest } from "./prepare.ts";
import { Answer, type Executed, type Replay, reads } from "./replay.ts";

const headerSize = 256;
const queryAccountsUnbatched = 135;
const zeros = "0".repeat(32);

/** A request as its client first sent it. */
export interface Sent {
  readonly client: string;
  readonly session: number;
  readonly request: number;
  readonly operation: number;
  readonly release: number;
  readonly body: Uint8Array;
  readonly parent: string;
  /** Null outside a window. */
  readonly answered: number | null;
  readonly previous: number;
  readonly sentUs: number;
  /** The highest op that had been acknowledged to any client by then. */
  readonly after: number;
  /** `context` of its replies; all have the same. */
  context: string;
}

interface Arrived {
  readonly bytes: Uint8Array;
  readonly sent: Sent;
  readonly checksum: string;
}

export class Replies {
  /** The highest op that a reply to any client has named. */
  acknowledged = 0;
  readonly counts = { replies: 0, repeatedQueries: 0, early: 0, unlogged: 0 };
  /** By op, for those at a level whose reads skip the log. */
  private readonly timestamps = new Map<number, bigint>();
  private readonly sent = new Map<string, Sent>();
  private waiting: Arrived[] = [];

  constructor(
    private readonly replay: Replay,
    private readonly fail: Fail,
    private readonly deadlines: Deadlines,
  ) {}

  /** A client sends this request for the first time. */
  onSent(request: Uint8Array, nowUs: number): void {
    const view = new DataView(request.buffer, request.byteOffset, request.length);
    this.sent.set(hex(request, frame.at.checksum), {
      client: hex(request, requestHeader.at.client),
      session: Number(view.getBigUint64(requestHeader.at.session, true)),
      request: view.getUint32(requestHeader.at.request, true),
      operation: request[requestHeader.at.operation]!,
      release: view.getUint32(frame.at.release, true),
      body: request.slice(headerSize),
      parent: hex(request, requestHeader.at.parent),
      answered:
        request[requestHeader.at.lane] === 0
          ? null
          : view.getUint32(requestHeader.at.answered, true),
      previous: view.getUint32(requestHeader.at.previous, true),
      sentUs: nowUs,
      after: this.acknowledged,
      context: "",
    });
  }

  find(checksum: string): Sent | undefined {
    return this.sent.get(checksum);
  }

  /** An op has been executed for the first time. Clients must have sent each of its requests unchanged. */
  executed(prepare: ObservedPrepare): void {
    if (prepare.readsSkipLog) this.timestamps.set(prepare.op, prepare.timestamp);
    for (const request of prepare.requests) {
      if (request.client === "") continue;
      const name = (): string => `op ${prepare.op}, ${nameOf(request)},`;
      const sent = this.sent.get(request.checksum);
      if (sent === undefined) this.fail(`${name()} was never sent`);
      const { client, session, operation, release, body } = sent;
      const same =
        client === request.client &&
        sent.request === request.request &&
        operation === request.operation &&
        release === request.release &&
        (request.session === null || request.session === session);
      if (!same) {
        this.fail(
          `${name()} session ${request.session}, release ${request.release}, was sent as ` +
            `${nameOf(sent)}, session ${session}, release ${release}`,
        );
      }
      if (sent.answered !== request.answered || sent.previous !== request.previous)
        this.fail(`${name()} has another place in its window than was sent`);
      if (sent.context === sent.parent) this.fail(`${name()} was answered without the log before`);
      // The primary writes its limit and its victims into a registration.
      const written = prepare.readsSkipLog ? 128 : 4;
      const from = operation === Operation.register ? written : 0;
      // From level 7, it also counts the victims that have no connection.
      const to = operation === Operation.register && prepare.expiresInOps ? 248 : undefined;
      if (Buffer.compare(body.subarray(from, to), request.body.subarray(from, to)) !== 0) {
        this.fail(`${name()} has another body than was sent`);
      }
    }
    if (this.waiting.length > 0) this.settle();
  }

  /** Judges the replies that arrived before their op was known. */
  private settle(): void {
    this.waiting = this.waiting.filter(({ bytes, sent, checksum }) => {
      const executed = this.findExecuted(checksum, bytes);
      if (executed === undefined) return true;
      this.judge(bytes, sent, executed);
      return false;
    });
  }

  /** A reply, with sound checksums, has arrived at a client. */
  onReply(bytes: Uint8Array): void {
    this.counts.replies += 1;
    const checksum = hex(bytes, replyHeader.at.requestChecksum);
    const sent = this.sent.get(checksum);
    const op = opOf(bytes);
    if (sent === undefined) this.fail(`the reply of op ${op} answers an unknown request`);
    this.checkHeader(bytes, sent);
    this.acknowledged = Math.max(this.acknowledged, op);
    const logged = this.replay.find(checksum);
    if (isUnlogged(bytes, sent)) {
      if (logged.length > 0) this.fail(`${nameOf(sent)}, after op ${op}: it is in the log too`);
      this.judgeUnlogged(bytes, sent);
      return;
    }
    const isLoggedRead = reads.has(sent.operation) && logged.length > 0;
    if (isLoggedRead && logged.every((executed) => executed.op < op) && this.timestamps.has(op)) {
      this.counts.repeatedQueries += 1;
      this.judgeUnlogged(bytes, sent);
      return;
    }
    const executed = this.findExecuted(checksum, bytes);
    if (executed !== undefined) {
      this.judge(bytes, sent, executed);
    } else if (op <= this.replay.op) {
      this.fail(`${nameOf(sent)} was answered as op ${op}, which does not hold it`);
    } else {
      this.counts.early += 1;
      this.waiting.push({ bytes: bytes.slice(), sent, checksum });
    }
  }

  private judgeUnlogged(bytes: Uint8Array, sent: Sent): void {
    const { replay } = this;
    const op = opOf(bytes);
    const name = `${nameOf(sent)}, after op ${op}`;
    this.counts.unlogged += 1;
    if (sent.previous !== 0 && !replay.windows.hasReached(sent.client, sent.previous, op))
      this.fail(`${name}: it has not waited for request ${sent.previous}`);
    const timestamp = new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(
      replyHeader.at.timestamp,
      true,
    );
    // A read of books names the last moment that the next op cannot have.
    const readsBooks =
      sent.operation === BookOperation.read || sent.operation === BundleOperation.read;
    const quiet = readsBooks ? 999n : 0n;
    if (timestamp - quiet !== this.timestamps.get(op)) {
      this.fail(`${name}: no such op with timestamp ${timestamp} lets reads skip the log`);
    }
    // Only a query of accounts may show a later state than the one in which it began.
    const mayBeLater =
      sent.operation === Operation.queryAccounts || sent.operation === queryAccountsUnbatched;
    const shown = replay.placeRead(
      sent.operation,
      sent.body,
      bytes.subarray(headerSize),
      op,
      mayBeLater ? replay.op : op,
    );
    if (typeof shown === "string") this.fail(`${name}: ${shown}`);
    this.deadlines.read(sent.after, shown);
    this.acknowledged = Math.max(this.acknowledged, shown);
  }

  private findExecuted(checksum: string, reply: Uint8Array): Executed | undefined {
    const op = opOf(reply);
    return this.replay.find(checksum).find((executed) => executed.op === op);
  }

  /** Checks the fields that follow from the request alone. */
  private checkHeader(bytes: Uint8Array, sent: Sent): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const name = (): string => nameOf(sent);
    const op = opOf(bytes);
    const expect = (what: string, actual: unknown, expected: unknown): void => {
      if (actual !== expected) {
        this.fail(`${name()}, op ${op}: the reply's ${what} is ${actual}, not ${expected}`);
      }
    };
    expect("client", hex(bytes, replyHeader.at.client), sent.client);
    expect("request", view.getUint32(replyHeader.at.request, true), sent.request);
    expect("operation", bytes[replyHeader.at.operation], sent.operation);
    expect("release", view.getUint32(frame.at.release, true), sent.release);
    expect("commit", Number(view.getBigUint64(replyHeader.at.commit, true)), op);
    if (isUnlogged(bytes, sent)) {
      if (op < sent.after)
        this.fail(`${name()} is a stale read of op ${op}: op ${sent.after} had been seen before`);
    } else if (op <= sent.after) {
      this.fail(`${name()} is op ${op}, and was sent after op ${sent.after} had been acknowledged`);
    } else if (op <= sent.session) {
      this.fail(`${name()} is op ${op}, at or before its registration`);
    }
    const context = hex(bytes, replyHeader.at.context);
    if (context === zeros) this.fail(`${name()}, op ${op}: the reply has no context`);
    // A registration that ran again after its session was evicted has another op.
    if (sent.operation === Operation.register) return;
    if (sent.context === "") sent.context = context;
    expect("context", context, sent.context);
  }

  private judge(bytes: Uint8Array, sent: Sent, executed: Executed): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const name = (): string => `${nameOf(sent)}, op ${executed.op}`;
    const timestamp = view.getBigUint64(replyHeader.at.timestamp, true);
    if (timestamp !== executed.request.timestamp) {
      this.fail(`${name()}: timestamp ${timestamp}, not ${executed.request.timestamp}`);
    }
    if (bytes[replyHeader.at.stops] !== Number(executed.stops))
      this.fail(`${name()}: the reply must ${executed.stops ? "stop" : "not stop"} its window`);
    const author = bytes[frame.at.replica];
    if (author !== executed.author) {
      this.fail(`${name()}: by replica ${author}, prepared by ${executed.author}`);
    }
    const replyView = view.getUint32(frame.at.view, true);
    if (replyView < executed.view) {
      this.fail(`${name()}: of view ${replyView}, older than its prepare's ${executed.view}`);
    }
    const answer = this.replay.judge(executed, bytes.subarray(headerSize));
    if (typeof answer === "string") this.fail(`${name()}: ${answer}`);
    if (answer === Answer.repeated) this.counts.repeatedQueries += 1;
  }

  /** Everything that was acknowledged is in the history. */
  finish(): void {
    for (const { bytes, sent } of this.waiting) {
      this.fail(`${nameOf(sent)} was answered as op ${opOf(bytes)}, which is lost`);
    }
    if (this.acknowledged > this.replay.op) {
      this.fail(`op ${this.acknowledged} was acknowledged; the history ends at ${this.replay.op}`);
    }
  }
}

function isUnlogged(reply: Uint8Array, { operation, parent }: Sent): boolean {
  return reads.has(operation) && hex(reply, replyHeader.at.context) === parent;
}

function opOf(reply: Uint8Array): number {
  const view = new DataView(reply.buffer, reply.byteOffset, reply.length);
  return Number(view.getBigUint64(replyHeader.at.op, true));
}

function nameOf({ request, operation, client }: Sent | ObservedRequest): string {
  return `request ${request} (${operationName(operation)}) of client ${client}`;
}
