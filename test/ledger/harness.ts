/**
 * Drives a state machine as a replica does: chooses timestamps, validates, prefetches, commits,
 * ends ops (of one request or of several), sends pulses. Bodies and replies lie amid garbage, so
 * that reading or writing beyond them shows.
 */

import { assert } from "../../src/core/assert.ts";
import { formatLevel, levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { defaultReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import type { QueryRun } from "../../src/ledger/query-run.ts";
import type { Request } from "../../src/ledger/request.ts";
import { Progress } from "../../src/ledger/slice.ts";
import {
  postponed,
  StateMachine,
  type StateMachineOptions,
  unanswered,
} from "../../src/ledger/state-machine.ts";
import type { LedgerStore } from "../../src/ledger/store.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { ReusedMemory } from "../support/reused-memory.ts";
import { MemoryStore } from "./memory-store.ts";

export const operationPulse = 4;
const operationUpgrade = 5;
const bodySizeMax = 1_048_320;
/** Bodies begin here in their buffers, as behind a header. */
const requestAt = 256;
const replyAt = 512;
const guard = 0xa5;

const requestBytes = new Uint8Array(requestAt + bodySizeMax + 256);
const requestWords = new Uint32Array(requestBytes.buffer);
const replyBytes = new Uint8Array(replyAt + bodySizeMax + 256);
const replyWords = new Uint32Array(replyBytes.buffer);

export class InvalidBody extends Error {
  constructor(readonly reason: number) {
    super(`refused with reason ${reason}`);
  }
}

/** The one of the queries that have left the line which reads. */
interface Reader {
  query: LeftQuery | null;
}

/** Reply buffers of queries that have ended. */
const spareReplies: Uint8Array[] = [];

/** A query that has left the line: it goes on while other requests are executed. */
export class LeftQuery {
  /** The answer, when it is complete. */
  reply: Uint8Array | null = null;
  slices = 0;
  visits = 0;
  private readonly run: QueryRun;
  private readonly bytes = (spareReplies.pop() ?? new Uint8Array(replyBytes.length)).fill(guard);
  private visiting = false;

  constructor(
    private readonly machine: StateMachine,
    private readonly store: DrivenStore,
    readonly request: Request,
    private readonly reader: Reader,
  ) {
    this.run = machine.createQueryRun(() => {
      this.reader.query = null;
    });
    request.replyBytes = this.bytes;
    request.reply = new Uint32Array(this.bytes.buffer);
    request.replyByteAt = replyAt;
    request.replyWordAt = replyAt / 4;
    this.run.begin(request);
  }

  /** The accounts that it shows are those of the moment when it ends. */
  get endsInLine(): boolean {
    return this.run.endsInLine;
  }

  /** Goes on with a slice, or with what it waits for. Between two requests. */
  step(): void {
    assert(this.reply === null, "a query ends once");
    this.awaitRead();
    if (this.visiting) {
      this.visit();
      return;
    }
    this.slices += 1;
    // Whatever is called back is called later.
    const progress = this.run.step();
    if (progress === Progress.done) this.end();
    else if (progress === Progress.reading) this.reader.query = this;
    else if (progress === Progress.line) this.visiting = true;
  }

  private awaitRead(): void {
    while (this.reader.query !== null) {
      assert(this.store.deliver(), "a waiting query has a fetch under way");
    }
  }

  private visit(): void {
    this.visits += 1;
    while (!this.machine.visit(this.run)) {
      this.reader.query = this;
      this.awaitRead();
    }
    this.visiting = false;
    if (this.endsInLine) this.end();
  }

  private end(): void {
    const size = this.run.finish();
    assert(
      this.bytes.subarray(0, replyAt).every((byte) => byte === guard),
      "nothing is written in front of the reply",
    );
    this.reply = this.bytes.slice(replyAt, replyAt + size);
    spareReplies.push(this.bytes);
  }

  finish(): Uint8Array {
    while (this.reply === null) this.step();
    return this.reply;
  }
}

/** A store that a test drives: as the replica drives the storage. */
export interface DrivenStore extends LedgerStore {
  /** Delivers something that is under way. False when nothing is. */
  deliver(): boolean;
  endOp(): void;
  /** A restart: all that was durable stays. */
  reopen(): void;
}

export class StoreHarness<Store extends DrivenStore> {
  machine: StateMachine;
  /** Timestamp of the last operation. */
  timestamp = 0n;
  /** The primary's clock. */
  clock = 1_795_000_000_000_000_000n;
  /** For later starts. Default: they alternate between the addon's kernels and their twins. */
  kernels: StateMachineOptions["kernels"] = undefined;
  /** For later starts. */
  rebuildLimits: StateMachineOptions["rebuildLimits"] = undefined;
  /** A test may change them between two requests. */
  readonly readBudgets = { ...defaultReadBudgets };
  /** Reads behave as if a committed op were waiting for them. */
  opWaits = false;
  /** Called between two attempts of a read, where a replica executes an op. */
  onPostponed = (): void => {};
  private starts = 0;
  /** Each state machine gets the memory of the one before: collecting it would take a third of the time. */
  private readonly memory = new ReusedMemory();
  private replyUsed = replyBytes.length;
  private reader: Reader = { query: null };
  /** Called before each operation, pulses included, with its timestamp. */
  onOperation: (operation: number, body: Uint8Array, timestamp: bigint) => void = () => {};

  constructor(
    readonly store: Store,
    readonly batchSizeLimit = bodySizeMax,
    /** Accounts whose ids the ledger keeps in memory. */
    private readonly accountIdsMax = Number.POSITIVE_INFINITY,
    /** Default: the level's. */
    readonly pulseEntriesMax: number | undefined = undefined,
  ) {
    this.machine = this.openMachine(null);
  }

  /** Executes one request as an op of its own, then the pulses that are due. */
  submit(operation: number, body: Uint8Array): Uint8Array {
    const reply = this.execute(operation, body);
    this.endOp();
    this.pulseWhileDue();
    return reply;
  }

  /** Raises the ledger's level, with an op of its own. */
  raise(level = levelLatest.number): void {
    this.execute(operationUpgrade, Uint8Array.of(level));
    this.endOp();
  }

  /** Executes one request without ending the op. */
  execute(operation: number, body: Uint8Array): Uint8Array {
    if (operation === operationUpgrade) {
      this.machine.configure(settingsOf(formatLevel(body[0] ?? levelLatest.number)!));
      return new Uint8Array(0);
    }
    const reply = this.ask(operation, body);
    return reply instanceof LeftQuery ? reply.finish() : reply;
  }

  /** The same, but a query that takes long is left to the caller. */
  ask(operation: number, body: Uint8Array): Uint8Array | LeftQuery {
    requestBytes.fill(guard, 0, requestAt);
    requestBytes.set(body, requestAt);
    requestBytes.fill(guard, requestAt + body.length, requestAt + body.length + 256);
    const { machine } = this;
    const length = body.length;
    if (operation !== operationPulse) {
      const refused = machine.validate(operation, requestWords, requestBytes, requestAt, length);
      if (refused !== 0) throw new InvalidBody(refused);
    }
    const delta = machine.timestampDelta(operation, requestWords, requestBytes, requestAt, length);
    const base = this.clock > this.timestamp ? this.clock : this.timestamp + 1n;
    this.timestamp = base + BigInt(delta);
    this.onOperation(operation, body, this.timestamp);
    replyBytes.fill(guard, 0, this.replyUsed);
    let called = false;
    const ready = machine.prefetch(
      operation,
      Number(this.timestamp & 0xffff_ffffn),
      Number(this.timestamp >> 32n),
      requestWords,
      requestBytes,
      requestAt,
      length,
      replyWords,
      replyBytes,
      replyAt,
      () => {
        called = true;
      },
    );
    if (!ready) {
      while (!called) assert(this.store.deliver(), "a waiting request has a fetch under way");
    }
    assert(!(ready && called), "either ready at once or called back");
    const size = machine.commit();
    if (size === postponed) return this.askAgain(operation, body);
    if (size === unanswered) {
      return new LeftQuery(machine, this.store, machine.leave(), this.reader);
    }
    // Failures of the deprecated operations are listed in place of results of twice their size.
    this.replyUsed = replyAt + Math.max(size, length / 4) + 256;
    assert(size <= bodySizeMax, "the reply fits a message");
    assert(
      replyBytes.subarray(0, replyAt).every((byte) => byte === guard),
      "nothing is written in front of the reply",
    );
    return replyBytes.slice(replyAt, replyAt + size);
  }

  private askAgain(operation: number, body: Uint8Array): Uint8Array | LeftQuery {
    const { readTurn } = this.machine;
    assert(!readTurn.endRead(), "the turn knows that the read was postponed");
    this.replyUsed = replyBytes.length;
    this.onPostponed();
    readTurn.beginRead();
    const reply = this.ask(operation, body);
    readTurn.endRead();
    return reply;
  }

  endOp(): void {
    this.store.endOp();
  }

  /** As the primary does: after every op, and by its timer. */
  pulseWhileDue(): void {
    while (this.pulseDue(this.timestamp)) {
      this.execute(operationPulse, new Uint8Array(0));
      this.endOp();
    }
  }

  pulseDue(time: bigint): boolean {
    return this.machine.pulseDue(Number(time & 0xffff_ffffn), Number(time >> 32n));
  }

  /** Lets time pass; the timer then finds out whether a pulse is due. */
  sleep(nanoseconds: bigint): void {
    this.clock += nanoseconds;
    if (!this.pulseDue(this.clock)) return;
    if (this.timestamp < this.clock) this.timestamp = this.clock;
    this.pulseWhileDue();
  }

  /** Continues with a new state machine over the same tables, as after a restart. */
  restart(): void {
    const words = this.takeSnapshot();
    this.store.reopen();
    this.machine = this.openMachine(words);
  }

  /** With a word in front and one behind that are not its own. */
  protected takeSnapshot(): Uint32Array {
    const words = new Uint32Array(this.machine.snapshotWords + 2).fill(7);
    this.machine.snapshot(words, 1);
    assert(words[0] === 7 && words[words.length - 1] === 7, "a snapshot keeps to its words");
    return words;
  }

  protected openMachine(snapshot: Uint32Array | null): StateMachine {
    const { batchSizeLimit, accountIdsMax, pulseEntriesMax } = this;
    this.starts += 1;
    const { kernels = this.starts % 2 === 0 ? null : loadAddon() } = this;
    this.memory.begin();
    const machine = new StateMachine(this.store, {
      allocateWords: (count) => this.memory.allocate(4 * count).words,
      kernels,
      kernelEventsMin: 1,
      batchSizeLimit,
      accountIdsMax,
      pulseEntriesMax,
      readBudgets: this.readBudgets,
      rebuildLimits: this.rebuildLimits,
    });
    machine.readTurn.opWaits = () => this.opWaits;
    this.reader = { query: null };
    if (snapshot !== null) assert(machine.restore(snapshot, 1), "a snapshot can be restored");
    let called = false;
    const ready = machine.open(() => {
      called = true;
    });
    if (!ready) {
      while (!called) assert(this.store.deliver(), "a waiting start has a fetch under way");
    }
    return machine;
  }
}

/** By seed. */
const idLimits = [Number.POSITIVE_INFINITY, 0, 1, 4, 7];
const pulseLimits = [undefined, 1, 2, 5];

export class Harness extends StoreHarness<MemoryStore> {
  constructor(seed = 1, batchSizeLimit = bodySizeMax, delayed = 0.5) {
    super(
      new MemoryStore(seed, delayed),
      batchSizeLimit,
      idLimits[seed % idLimits.length],
      pulseLimits[seed % pulseLimits.length],
    );
  }
}
