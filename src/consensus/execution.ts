/**
 * Drives committed ops through their stages, one op at a time and in order:
 *
 *   find the prepare (cache, or read it from the journal) ─▶ execute ─▶ compact ─▶ checkpoint
 *
 * Between ops, queries that clients ask for again run, and those that go on next to the ops (open-queries.ts) get to see
 * accounts. A step that has to wait (for a read, for the durability of a checkpoint, for a missing prepare) leaves the
 * stage; its completion goes on.
 *
 * In a cluster of one the next op may be executed *ahead*, while its own prepare is being written: nobody
 * else can put another op in its place, and if the write fails, or the machine stops, this process and
 * the state in its memory end with it. Until the write has ended nothing shows: no reply, no session, no
 * further op, no query, no checkpoint. So a client waits for the longer of the two, not for both.
 *
 * In a larger cluster a *long* op waits for the end of the loop's turn and for what that has to write and to send: the next op's
 * journal write and its acknowledgement, and word of this commit, with which the others execute the op meanwhile, not afterwards.
 *
 * Invariants:
 * - An op is executed only if it is committed (or ahead, as above), its header is connected to the present log's
 *   head (header-chain.ts), and it names the op executed before it as its parent.
 * - The checkpoint that its prepare names is the one that this replica has. A difference means that
 *   replicas have diverged: the replica stops.
 */

import type { Message } from "../bus/message-pool.ts";
import { assert } from "../core/assert.ts";
import { pipelinePrepareMax } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { sectorCeil } from "../wal/data-file.ts";
import { headerMessageSize } from "../wal/headers.ts";
import { PrepareRead } from "../wal/prepare-reads.ts";
import { frame, prepareHeader } from "../wire/header.ts";
import { operationOf } from "./clients/request-queue.ts";
import { divergedText } from "./membership/diverged.ts";
import type { ConsensusParts } from "./parts.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import { type ReplicaState, Status } from "./replica-state.ts";

/** Queries that wait to run again. More are dropped; the client retries. */
const rerunsMax = pipelinePrepareMax;

const Stage = {
  idle: 0,
  loading: 1,
  executing: 2,
  compacting: 3,
  checkpoint: 4,
  rerun: 5,
  /** An open query looks at accounts. */
  visit: 6,
} as const;

/** What a long op waits for. */
const Hold = {
  none: 0,
  /** The end of the turn. */
  turn: 1,
  /** The next turn: what this one began is under way then. */
  nextTurn: 2,
  /** Nothing: it goes now. */
  released: 3,
} as const;

type Parts = Pick<
  ConsensusParts,
  "cache" | "chain" | "executor" | "primary" | "requests" | "state"
>;
type Options = Pick<
  ReplicaOptions,
  "checkpointer" | "longPrepareSize" | "onFatal" | "pool" | "storage"
>;

export class Execution {
  private readonly state: ReplicaState;
  private stage: number = Stage.idle;
  private prepare: Message | null = null;
  private readonly reruns: Message[] = [];
  /** The last step was a query's: a committed op goes first now. */
  private rerunLast = false;
  /** The op under way is executed ahead, and not committed yet. */
  private ahead = false;
  private hold: number = Hold.none;
  private readonly namedId = new Uint32Array(4);
  /** The prepare after one that came from the journal, on its way from there while that is executed. */
  private next: Message | null = null;
  private nextOp = 0;
  /** Null while it is being read. */
  private nextResult: PrepareRead | null = null;
  private onReplayed: (() => void) | null = null;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    parts.executor.queries.serve(parts.state, () => this.drain());
  }

  /**
   * In a cluster of one: executes the recovered log without sending replies.
   * @returns true if that is done already; otherwise `onReplayed` is called later.
   */
  replay(onReplayed: () => void): boolean {
    const { state } = this;
    assert(state.status === Status.recovering, "only recovery replays");
    assert(state.replicaCount === 1, "only a cluster of one knows that its log is committed");
    assert(state.commitMax === state.op, "the whole recovered log is committed");
    this.drain();
    if (state.commitMin === state.op) return true;
    this.onReplayed = onReplayed;
    return false;
  }

  /** No op and no query is under way. */
  get idle(): boolean {
    return this.stage === Stage.idle;
  }

  /** The reply that is made now is its client's, whoever is primary: to a query that was repeated, or took long. */
  get answersQuery(): boolean {
    return this.stage === Stage.rerun || this.parts.executor.queries.answering;
  }

  /**
   * Executes what is committed, until there is nothing more or a step has to wait. Queries and ops take turns, so that
   * neither of them can keep the other waiting for ever.
   */
  drain(): void {
    if (this.ahead && this.state.commitMin < this.state.commitMax) {
      this.ahead = false;
      this.parts.executor.release();
    }
    while (this.stage === Stage.idle && this.state.status !== Status.stopped) {
      const committed = this.mayExecute();
      const { wantsLine } = this.parts.executor.queries;
      if ((wantsLine || this.reruns.length > 0) && !(committed && this.rerunLast)) {
        this.rerunLast = true;
        if (!(wantsLine ? this.startVisit() : this.startRerun())) return;
      } else if (committed) {
        this.rerunLast = false;
        if (!this.startOp()) return;
      } else {
        return;
      }
    }
  }

  /** Once per loop turn: open queries go on. True when there is more to do at once. */
  flushQueries(): boolean {
    return !this.options.storage.grid.halted && this.parts.executor.queries.flush();
  }

  /**
   * In a cluster of several, once per loop turn.
   * @returns true when a long op goes on as soon as what this turn has begun is under way.
   */
  flush(): boolean {
    if (this.hold === Hold.nextTurn) {
      this.hold = Hold.released;
      this.drain();
      if (this.hold === Hold.released) this.hold = Hold.none;
    }
    if (this.hold !== Hold.turn) return false;
    this.hold = Hold.nextTurn;
    return true;
  }

  /** Whether this prepare has to wait. */
  private holds(prepare: Message): boolean {
    const { state, options } = this;
    if (state.replicaCount === 1) return false;
    if (prepare.words[frame.word.size]! < options.longPrepareSize) return false;
    const released = this.hold === Hold.released;
    if (released) this.hold = Hold.none;
    else if (this.hold === Hold.none) this.hold = Hold.turn;
    return !released;
  }

  /** True when `runAhead` would begin the next op. */
  mayRunAhead(issuedOp: number): boolean {
    const { state } = this;
    const op = state.commitMin + 1;
    if (this.stage !== Stage.idle || this.reruns.length > 0) return false;
    if (this.parts.executor.queries.wantsLine) return false;
    if (op <= state.commitMax || op > issuedOp || state.status !== Status.normal) return false;
    return this.parts.chain.trusts(op);
  }

  /**
   * In a cluster of one: executes the next op, of which all but the end of its write is certain.
   * @param issuedOp - The prepares up to this one have been handed to the disk.
   */
  runAhead(issuedOp: number): void {
    assert(this.state.replicaCount === 1, "others may put another op in its place");
    if (!this.mayRunAhead(issuedOp)) return;
    this.ahead = true;
    const done = this.startOp();
    assert(!done, "an op ends when it is committed");
    // Its prepare may have to be read back: then it is as with every other op.
    if (this.stage !== Stage.executing) this.ahead = false;
  }

  private mayExecute(): boolean {
    const { state } = this;
    const op = state.commitMin + 1;
    if (op > state.commitMax || !state.hasLog || !state.stateOpen) return false;
    return this.parts.chain.trusts(op);
  }

  private startOp(): boolean {
    const { state } = this;
    const { journal } = state;
    assert(this.stage === Stage.idle, "one op executes at a time");
    assert(this.ahead || state.commitMin < state.commitMax, "the next op is committed");
    const op = state.commitMin + 1;
    const at = journal.headerAt(op);
    if (!u128Equal(journal.headers, at + prepareHeader.word.parent, state.executedChecksum, 0)) {
      this.diverged(op, "does not follow the one that was executed before it");
      return false;
    }
    const cached = this.parts.cache.get(op, journal.headers, at);
    if (cached === null) {
      this.load(op, at);
      return false;
    }
    if (this.holds(cached)) return false;
    cached.pool.ref(cached);
    this.prepare = cached;
    return this.execute(cached);
  }

  /** Reads the prepare back from the journal; what is not there, repair will bring. */
  private load(op: number, at: number): void {
    if (this.takeNext(op)) return;
    const message = this.read(op, at, this.onLoaded);
    if (message === null) return; // The next turn asks again.
    this.stage = Stage.loading;
    this.prepare = message;
  }

  /** Starts reading a prepare, unless it is not there or there is no room. */
  private read(op: number, at: number, onRead: (result: PrepareRead) => void): Message | null {
    const { journal } = this.state;
    if (!journal.hasPrepare(op) || !journal.canRead) return null;
    const message = this.options.pool.get(sectorCeil(headerMessageSize(journal.headers, at)));
    if (message === null) return null;
    journal.readPrepare(op, journal.headers, at, message.buffer, onRead);
    return message;
  }

  /** A log that is replayed comes from the journal: the next op is read while this one is executed. */
  private readNext(): void {
    const { state } = this;
    const op = state.commitMin + 2;
    if (this.next !== null || op > state.commitMax || !this.parts.chain.trusts(op)) return;
    const at = state.journal.headerAt(op);
    if (this.parts.cache.get(op, state.journal.headers, at) !== null) return;
    this.next = this.read(op, at, this.onNextRead);
    this.nextOp = op;
    this.nextResult = null;
  }

  private readonly onNextRead = (result: PrepareRead): void => {
    assert(this.next !== null, "a prepare is being read ahead");
    this.nextResult = result;
    if (this.stage !== Stage.loading || this.prepare !== this.next) return;
    this.next = null;
    this.onLoaded(result);
  };

  /** True when the op is the one that was read ahead, or is being read: it goes on from there. */
  private takeNext(op: number): boolean {
    const { next, nextResult } = this;
    if (next === null) return false;
    // Others may have brought since what could not be read.
    const failed = nextResult !== null && nextResult !== PrepareRead.ok;
    if (this.nextOp !== op || (failed && this.state.replicaCount > 1)) {
      // Perhaps the log went on elsewhere, as after a state sync. What is still being read is let go later.
      if (nextResult === null) return false;
      next.pool.unref(next);
      this.next = null;
      return false;
    }
    this.stage = Stage.loading;
    this.prepare = next;
    if (nextResult === null) return true;
    this.next = null;
    this.onLoaded(nextResult);
    return true;
  }

  private readonly onLoaded = (result: PrepareRead): void => {
    const { state, prepare } = this;
    assert(this.stage === Stage.loading, "execution waits for this read");
    assert(prepare !== null, "a prepare is being read");
    if (state.status === Status.stopped) return;
    const op = state.commitMin + 1;
    const { journal } = state;
    // A view change may have shown meanwhile that another prepare is the log's.
    const wanted =
      result === PrepareRead.ok &&
      this.mayExecute() &&
      u128Equal(prepare.words, frame.word.checksum, journal.headers, journal.headerAt(op));
    if (wanted) {
      this.readNext();
      if (this.execute(prepare)) this.drain();
      return;
    }
    prepare.pool.unref(prepare);
    this.prepare = null;
    this.stage = Stage.idle;
    if (result === PrepareRead.damaged && state.replicaCount === 1) {
      this.options.onFatal(
        `The journal's prepare of op ${op} was valid when it was written and cannot be read now: ` +
          "the disk must be checked before the replica starts.",
      );
    } else if (result !== PrepareRead.damaged) {
      this.drain();
    }
  };

  /** @returns true when the op is done already. */
  private execute(prepare: Message): boolean {
    assert(this.prepare === prepare, "execution holds a reference to the prepare");
    assert(this.state.hasLog, "only ops of the current log start to execute");
    const op = this.state.commitMin + 1;
    const named = this.options.checkpointer.copyNamedId(op, this.namedId);
    assert(named, "the checkpoint that an op names is durable where the op is executed");
    if (!u128Equal(prepare.words, prepareHeader.word.checkpointId, this.namedId, 0)) {
      this.diverged(op, "was prepared on a state that differs from this replica's");
      return false;
    }
    this.stage = Stage.executing;
    if (!this.parts.executor.execute(prepare, !this.ahead, this.onOpExecuted)) return false;
    return this.afterExecution();
  }

  private diverged(op: number, what: string): void {
    this.options.onFatal(divergedText(`op ${op} ${what}`));
  }

  private readonly onOpExecuted = (): void => {
    if (this.afterExecution()) this.drain();
  };

  private afterExecution(): boolean {
    const { state, prepare } = this;
    assert(this.stage === Stage.executing, "compaction follows execution");
    assert(!this.ahead, "an op that ran ahead was released before it ends");
    assert(prepare !== null, "a prepare is being executed");
    state.markExecuted(prepare.words);
    this.parts.executor.op = state.commitMin;
    this.stage = Stage.compacting;
    if (!this.options.storage.compact(state.commitMin, this.onCompacted)) return false;
    return this.afterCompaction();
  }

  private readonly onCompacted = (): void => {
    if (this.afterCompaction()) this.drain();
  };

  private afterCompaction(): boolean {
    assert(this.stage === Stage.compacting, "the checkpoint step follows compaction");
    this.stage = Stage.checkpoint;
    assert(this.prepare !== null, "a prepare is being executed");
    const { checkpointer } = this.options;
    if (!checkpointer.afterOp(this.state.commitMin, this.prepare.words, this.onCheckpoint)) {
      return false;
    }
    this.finishOp();
    return true;
  }

  private readonly onCheckpoint = (): void => {
    this.finishOp();
    this.drain();
  };

  private finishOp(): void {
    const { prepare } = this;
    assert(this.stage === Stage.checkpoint, "an op ends with its checkpoint step");
    assert(prepare !== null, "a prepare was executed");
    this.prepare = null;
    this.stage = Stage.idle;
    this.parts.primary.onExecuted(prepare);
    const { onReplayed } = this;
    if (onReplayed !== null && this.state.commitMin === this.state.op) {
      this.onReplayed = null;
      onReplayed();
    }
    this.parts.cache.release(this.state.commitMin);
    prepare.pool.unref(prepare);
  }

  /**
   * Lets a query run again; false when too many wait, or this one is under way already. Takes a reference on the
   * request.
   */
  rerun(request: Message): boolean {
    if (this.parts.executor.queries.has(request)) return false;
    if (this.reruns.length >= rerunsMax) return false;
    for (const { words } of this.reruns) {
      if (u128Equal(words, frame.word.checksum, request.words, frame.word.checksum)) return false;
    }
    request.pool.ref(request);
    this.reruns.push(request);
    this.drain();
    return true;
  }

  private startRerun(): boolean {
    assert(this.stage === Stage.idle, "a query runs again only between ops");
    const request = this.reruns[0]!;
    // The session may have moved on while the repetition waited.
    const slot = this.parts.requests.rerunSlot(request);
    if (slot === -1) {
      this.finishRerun();
      return true;
    }
    this.stage = Stage.rerun;
    const operation = operationOf(request);
    if (!this.parts.executor.rerun(request, operation, slot, this.onRerun)) return false;
    this.finishRerun();
    return true;
  }

  private startVisit(): boolean {
    assert(this.stage === Stage.idle, "an open query reads accounts only between ops");
    this.stage = Stage.visit;
    if (!this.parts.executor.queries.visit(this.onVisited)) return false;
    this.stage = Stage.idle;
    return true;
  }

  private readonly onVisited = (): void => {
    assert(this.stage === Stage.visit, "no op started while the query read accounts");
    this.stage = Stage.idle;
    this.drain();
  };

  private readonly onRerun = (): void => {
    assert(this.stage === Stage.rerun, "no op started while the query ran again");
    this.finishRerun();
    this.drain();
  };

  private finishRerun(): void {
    this.stage = Stage.idle;
    const first = this.reruns.shift();
    if (first !== undefined) first.pool.unref(first);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.reruns.length <= rerunsMax, "repeated queries are bounded");
    assert(
      !this.ahead || this.stage === Stage.executing,
      "an uncommitted op gets no further than execution",
    );
    assert(this.state.stateOpen || this.idle, "nothing executes without the state");
    assert(
      this.state.replicaCount > 1 || this.hold === Hold.none,
      "a cluster of one holds no op back",
    );
  }
}
