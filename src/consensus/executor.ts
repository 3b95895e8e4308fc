/**
 * Executes prepares in op order, one at a time. For each request in a prepare it prefetches (which may wait for the
 * disk), commits, builds the reply, records it in the session table and delivers it. `register` and `noop` execute
 * here; the state machine executes ledger operations, the pulse, and before them the op's expiry step (wire/expiry.ts).
 *
 * A prepare may execute ahead of its commit if it is certain to commit unless this process ends. Its first request
 * changes the ledger, but every visible effect waits for `release`.
 *
 * Replies use their own message pool, so a slow reader can never stop the replica from receiving or executing. If no
 * message is free, the reply is not sent. The client's retry then gets it from the session table, or runs the read
 * again.
 *
 * A write of a window (wire/window.ts) is skipped unless its session allows it. It then has no effect and no reply.
 *
 * A read changes nothing, and runs between two ops. A long query continues alongside later ops (open-queries.ts). Logs
 * below format level 4 hold reads as ops. Their replay only advances the session, and a client that still waits repeats
 * the read.
 *
 * Invariants:
 * - A reply depends only on the prepare and the state, never on this process. The entry of a logged read in the
 *   session table depends only on the prepare.
 * - The session table and the callbacks see a request only after its prepare is committed.
 */

import type { Message, MessagePool } from "../bus/message-pool.ts";
import { assert } from "../core/assert.ts";
import { headerSize, messageBodySizeMax, messageSizeMax } from "../core/limits.ts";
import { u64AddNumber, u64ReadNumber, u128Copy, u128IsZero } from "../core/u128.ts";
import { postponed, type StateMachine, unanswered } from "../ledger/state-machine.ts";
import { finishesSections, SectionCursor } from "../protocol/books/bundle.ts";
import { opGapNs } from "../protocol/books/format.ts";
import { isOfBooks, isRead, Operation, registerReplyBodySize } from "../protocol/operations.ts";
import { beginReply, ReplyFields, sealHeader, writeReply } from "../wire/build.ts";
import { expiryRows, isExpiryPulse, noExpiry } from "../wire/expiry.ts";
import { frame, prepareHeader, replyHeader, requestHeader } from "../wire/header.ts";
import type { ClientSessions } from "./clients/client-sessions.ts";
import { OpenQueries } from "./clients/open-queries.ts";
import { operationOf } from "./clients/request-queue.ts";
import { PrepareRequests } from "./log/prepare-requests.ts";
import type { ReplicaState } from "./replica-state.ts";

interface ExecutorOptions {
  readonly stateMachine: StateMachine;
  readonly sessions: ClientSessions;
  readonly replyPool: MessagePool;
  readonly cluster: Uint32Array;
  readonly batchSizeLimit: number;
  /**
   * A reply is ready; the message is valid during the call (take a reference to keep it). Its
   * header names the client.
   */
  readonly onReply: (reply: Message) => void;
  /** A reply could not be sent for want of a message. */
  readonly onStarved: () => void;
  /** As in `OpenQueriesOptions`. */
  readonly reaches?: (clientWords: Uint32Array, clientAt: number) => boolean;
  /** The client's request has been executed or skipped. */
  readonly onExecuted: (words: Uint32Array, clientAt: number) => void;
}

export class Executor {
  /** Op of the prepare that was executed last. */
  op = 0;
  readonly requests: PrepareRequests;
  readonly queries: OpenQueries;
  private readonly options: ExecutorOptions;
  private reply: Message;
  private prepare: Message | null = null;
  private onDone: (() => void) | null = null;
  private readonly fields = new ReplyFields();
  private readonly readTime = new Uint32Array(2);
  private readonly cutoff = new Uint32Array(2);
  /** A read runs between two ops. The header of its reply is in place. */
  private reading = false;
  /** The prepare under way is committed: what its requests did may be seen. */
  private committed = true;
  /** A request has changed the ledger, and its reply waits for `release`. */
  private withheld = false;
  /** The request does not reach the ledger: it is skipped, a logged read, or a pulse with a step. */
  private passedOver = false;
  /** The request is a write that its window does not let execute. */
  private skipped = false;
  /** Of the read that is running. */
  private lane = 0;
  private readonly sections = new SectionCursor();
  private readonly replySections = new SectionCursor();

  constructor(options: ExecutorOptions) {
    this.options = options;
    this.requests = new PrepareRequests(options.stateMachine);
    this.queries = new OpenQueries(options);
    u128Copy(this.fields.cluster, 0, options.cluster, 0);
    const reply = options.replyPool.get(messageSizeMax);
    assert(reply !== null, "the reply pool starts full");
    this.reply = reply;
  }

  get busy(): boolean {
    return this.onDone !== null;
  }

  /**
   * Executes all requests of a verified prepare.
   * @param committed - If false, the caller calls `release` once the prepare commits. No effect is visible before then.
   * @returns true if done already; otherwise `onDone` is called later.
   */
  execute(prepare: Message, committed: boolean, onDone: () => void): boolean {
    assert(!this.withheld, "the previous op has released its reply");
    assert(!this.reading, "no read is running");
    assert(this.onDone === null, "one prepare at a time");
    const valid = this.requests.open(prepare.buffer);
    assert(valid, "a committed prepare has a sound table");
    this.prepare = prepare;
    this.committed = committed;
    this.onDone = onDone;
    if (!this.endHolds(prepare) || !this.run()) return false;
    this.onDone = null;
    return true;
  }

  /** The op's expiry step. Returns false if it waits for the disk. */
  private endHolds({ bytes, words }: Message): boolean {
    const { stateMachine } = this.options;
    const rows = expiryRows(bytes);
    const end = prepareHeader.word.timestamp;
    stateMachine.beginOp();
    // Finding the cutoff reads the whole body.
    if (rows === noExpiry || !stateMachine.holdDue(words[end]!, words[end + 1]!)) return true;
    this.requests.copyCutoff(this.cutoff);
    return stateMachine.endHolds(this.cutoff, rows, this.onHoldsEnded);
  }

  private readonly onHoldsEnded = (): void => this.goOn();

  /** The prepare that is being executed ahead is committed: `onDone` may be called synchronously. */
  release(): void {
    assert(!this.committed, "released once");
    this.committed = true;
    // Without a withheld reply, the prefetch is still in progress and its completion continues execution.
    if (!this.withheld) return;
    this.withheld = false;
    this.conclude();
    this.goOn();
  }

  private run(): boolean {
    while (this.requests.next()) {
      if (!this.prefetch()) return false;
      if (!this.commit()) return false;
    }
    this.requests.close();
    this.prepare = null;
    return true;
  }

  private prefetch(): boolean {
    const requests = this.requests;
    const { sessions } = this.options;
    const { words, clientAt, previous } = requests;
    this.skipped = previous !== 0 && sessions.skips(sessions.find(words, clientAt), previous);
    this.passedOver = this.skipped || isRead(requests.operation);
    assert(this.prepare !== null, "a prepare is being executed");
    this.passedOver ||= isExpiryPulse(this.prepare.bytes);
    if (this.passedOver || !ofStateMachine(requests.operation)) return true;
    return this.options.stateMachine.prefetch(
      requests.operation,
      requests.timestamp[0]!,
      requests.timestamp[1]!,
      this.prepare.words,
      this.prepare.bytes,
      requests.bodyAt,
      requests.bodySize,
      this.reply.words,
      this.reply.bytes,
      headerSize,
      this.onPrefetched,
    );
  }

  private readonly onPrefetched = (): void => {
    if (this.reading) {
      this.finishRead();
      return;
    }
    if (this.commit()) this.goOn();
  };

  /** Executes the rest of the prepare's requests, and calls back when all are done. */
  private goOn(): void {
    if (!this.run()) return;
    const onDone = this.onDone;
    assert(onDone !== null, "a prepare is being executed");
    this.onDone = null;
    onDone();
  }

  /** @returns false when what the request did must not be seen yet. */
  private commit(): boolean {
    const { operation, words, clientAt } = this.requests;
    let bodySize = 0;
    if (ofStateMachine(operation) && !this.passedOver) {
      bodySize = this.options.stateMachine.commit();
      assert(bodySize <= messageBodySizeMax, "a reply fits a message");
      assert(bodySize !== unanswered, "only queries are answered later");
    } else if (operation === Operation.register) {
      bodySize = registerReplyBodySize;
      this.reply.bytes.fill(0, headerSize, headerSize + bodySize);
      this.reply.words[headerSize / 4] = this.options.batchSizeLimit;
    }
    // A pulse, an upgrade (levels.ts) and the root prepare have no client and no reply.
    if (!u128IsZero(words, clientAt) && !this.skipped) this.writeReplyHeader(bodySize);
    this.withheld = !this.committed;
    if (this.withheld) return false;
    this.conclude();
    return true;
  }

  /** The request is executed and committed: updates its session, calls `onExecuted` and replies to the client. */
  private conclude(): void {
    const { operation, words, clientAt } = this.requests;
    assert(this.committed, "sessions and clients see only committed requests");
    if (u128IsZero(words, clientAt)) return;
    const sessions = this.options.sessions;
    if (operation === Operation.register) {
      const { sessionsMax, victimsAt } = this.requests;
      const slot = sessions.register(words, clientAt, this.fields.op, sessionsMax, victimsAt);
      sessions.setReply(slot, this.reply.buffer, true);
    } else if (!this.skipped) {
      // If the session was evicted meanwhile, the request still counts, but no session is updated.
      const slot = sessions.find(words, clientAt);
      if (slot !== -1)
        sessions.setReply(slot, this.reply.buffer, !isRead(operation), this.requests.keepFrom);
    }
    this.options.onExecuted(words, clientAt);
    if (!this.passedOver) this.deliver();
  }

  /** Sends the answer to a query: the header of its reply stands without the body that follows it. */
  private answer(bodySize: number, lane: number): void {
    assert(bodySize <= messageBodySizeMax, "a reply fits a message");
    if (bodySize === unanswered) {
      this.queries.add(this.reply.words, this.options.stateMachine.leave(), lane);
      return;
    }
    this.reply.words[frame.word.size] = headerSize + bodySize;
    sealHeader(this.reply.bytes, this.reply.words, 0);
    this.deliver();
  }

  private writeReplyHeader(bodySize: number): void {
    const prepare = this.prepare;
    assert(prepare !== null, "a prepare is being executed");
    const requests = this.requests;
    const fields = this.fields;
    fields.view = prepare.words[frame.word.view]!;
    fields.release = requests.release;
    fields.replica = prepare.bytes[frame.at.replica]!;
    u128Copy(fields.requestChecksum, 0, requests.words, requests.requestChecksumAt);
    u128Copy(fields.client, 0, requests.words, requests.clientAt);
    fields.op = u64ReadNumber(prepare.words, prepareHeader.word.op);
    fields.timestampLow = requests.timestamp[0]!;
    fields.timestampHigh = requests.timestamp[1]!;
    fields.request = requests.request;
    fields.operation = requests.operation;
    fields.stops =
      requests.keepFrom !== 0 && !(this.fitsWindow(bodySize) && this.isFinished(bodySize));
    fields.bodySize = bodySize;
    writeReply(this.reply.bytes, this.reply.words, 0, fields);
  }

  private fitsWindow(replyBodySize: number): boolean {
    const { sessions } = this.options;
    const { words, clientAt, keepFrom } = this.requests;
    const slot = sessions.find(words, clientAt);
    return slot !== -1 && sessions.windows.fits(slot, keepFrom, headerSize + replyBodySize);
  }

  /** Otherwise the client sends a part of the write again, and no later one may pass that. */
  private isFinished(replyBodySize: number): boolean {
    const { operation, words, bodyAt, bodySize } = this.requests;
    if (!isOfBooks(operation)) return true;
    return finishesSections(
      this.sections.begin(operation, words, bodyAt, bodySize),
      this.replySections.begin(operation, this.reply.words, headerSize, replyBodySize),
    );
  }

  /**
   * Hands the reply on. Small ones are copied, so that the large message stays here; a large one
   * is given away when another large message is free.
   */
  private deliver(): void {
    assert(this.committed, "no reply is sent before its op commits");
    const pool = this.options.replyPool;
    const size = this.reply.words[frame.word.size]!;
    const other = pool.get(size);
    if (other === null) {
      this.options.onStarved();
      return;
    }
    if (other.large) {
      const full = this.reply;
      this.reply = other;
      this.options.onReply(full);
      pool.unref(full);
    } else {
      other.bytes.set(this.reply.bytes.subarray(0, size), 0);
      this.options.onReply(other);
      pool.unref(other);
    }
  }

  /** Answers a read. The reply names the last executed op, and repeats the session's context. */
  read(request: Message, state: ReplicaState, onDone: () => void): boolean {
    const { fields, reply } = this;
    const { words } = request;
    fields.view = state.view;
    fields.release = words[frame.word.release]!;
    fields.replica = state.primaryOf(state.view);
    u128Copy(fields.requestChecksum, 0, words, frame.word.checksum);
    u128Copy(fields.client, 0, words, requestHeader.word.client);
    fields.op = state.commitMin;
    // The library of books rounds the moment of a report up, as far as it knows that no later op can reach.
    const last = state.executedTimestamp;
    const operation = operationOf(request);
    const readsBooks = operation === Operation.readBook || operation === Operation.readBundle;
    const quietNs = readsBooks ? opGapNs - 1 : 0;
    u64AddNumber(this.readTime, 0, last[0]!, last[1]!, quietNs);
    fields.timestampLow = this.readTime[0]!;
    fields.timestampHigh = this.readTime[1]!;
    fields.request = words[requestHeader.word.request]!;
    fields.operation = operation;
    fields.stops = false;
    fields.bodySize = 0;
    beginReply(reply.bytes, reply.words, 0, fields);
    this.writeReadContext(words);
    assert(this.onDone === null, "between ops");
    assert(isRead(operation), "only reads run outside the log");
    this.reading = true;
    this.lane = request.words[requestHeader.word.lane]!;
    this.onDone = onDone;
    const ready = this.options.stateMachine.prefetch(
      operation,
      this.reply.words[replyHeader.word.timestamp]!,
      this.reply.words[replyHeader.word.timestamp + 1]!,
      request.words,
      request.bytes,
      headerSize,
      request.words[frame.word.size]! - headerSize,
      this.reply.words,
      this.reply.bytes,
      headerSize,
      this.onPrefetched,
    );
    if (!ready) return false;
    this.onDone = null;
    this.answerRead();
    return true;
  }

  /** A read that an old log holds as an op has advanced its session, so its `parent` is no longer the context. */
  private writeReadContext(request: Uint32Array): void {
    const { sessions } = this.options;
    const { client, lane, parent } = requestHeader.word;
    const slot = request[lane] === 0 ? sessions.find(request, client) : -1;
    const { context } = replyHeader.word;
    if (slot === -1) u128Copy(this.reply.words, context, request, parent);
    else
      u128Copy(
        this.reply.words,
        context,
        sessions.headerWordsOf,
        sessions.headerAt(slot) + context,
      );
  }

  private finishRead(): void {
    const onDone = this.onDone;
    assert(onDone !== null, "a read is running");
    this.onDone = null;
    this.answerRead();
    onDone();
  }

  private answerRead(): void {
    assert(this.reading, "a read is running");
    this.reading = false;
    const bodySize = this.options.stateMachine.commit();
    if (bodySize !== postponed) this.answer(bodySize, this.lane);
  }
}

/** Operations that the state machine executes; the others are the executor's. */
function ofStateMachine(operation: number): boolean {
  return operation >= 128 || operation === Operation.pulse;
}
