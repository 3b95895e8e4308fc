/**
 * Runs the loops over a batch's events before the first client does. V8 optimizes a function only after it has run for
 * some time, so the first batches of a new process would take five times as long as later ones. A throwaway ledger runs
 * those batches instead. It has its own storage engine, over a file that discards writes, and shares only code with the
 * replica. What runs only once per request takes far longer to warm up, and is left to rehearsal/.
 *
 * The load is mostly plain transfers, like most real loads, plus a few of other kinds: V8 deoptimizes code that meets a
 * case it has never seen. For the same reason it includes holds that expire, and a checkpoint, with transfers
 * that meet frozen pages.
 */
import { assert } from "../core/assert.ts";
import { levelLatest, settingsOf } from "../core/format-level.ts";
import { blockSize, headerSize, messageBodySizeMax } from "../core/limits.ts";
import type { Completion, FileIo, IoBuffer } from "../io/io.ts";
import { recordConstants } from "../ledger/record-constants.ts";
import { StateMachine } from "../ledger/state-machine.ts";
import { loadAddon } from "../native/addon.ts";
import { allocatePages } from "../native/system/memory.ts";
import { multiBatchFinish } from "../protocol/multi-batch.ts";
import { eventMax, Operation, operationEventSize } from "../protocol/operations.ts";
import {
  accountRecord,
  createResultRecord,
  TransferFlag,
  transferRecord,
} from "../protocol/records.ts";
import { statusCreated } from "../protocol/status.ts";
import { StorageEngine } from "../storage/engine.ts";
import { rootWords } from "../storage/format.ts";

/** Maximum batches to run: more do not make the code faster. */
const batchesMax = 8;

/** No batch starts after this time, so a slow machine serves its first clients slowly instead. Milliseconds. */
const budgetMs = 150;

const accounts = 1000;
const opRowsMax = 8192;
/** Like half of all real ones, these low words of timestamps are beyond V8's small integers. */
const timeLowFirst = 2 ** 31;
const { recordWords } = recordConstants;
const resultWords = createResultRecord.size / 4;
const word = transferRecord.word;

/** A file that accepts and discards every write. Writes complete when `endAll` is called. */
class ForgetfulFile implements FileIo {
  // Bypasses the backend, which might keep the memory registered forever.
  readonly allocate = allocatePages;
  private readonly started: Completion[] = [];

  read(): void {
    assert(false, "what was written lately is read from memory");
  }

  write(
    completion: Completion,
    _file: number,
    _buffer: IoBuffer,
    _bufferAt: number,
    length: number,
  ): void {
    this.start(completion, length);
  }

  sync(completion: Completion): void {
    this.start(completion, 0);
  }

  private start(completion: Completion, result: number): void {
    completion.busy = true;
    completion.result = result;
    this.started.push(completion);
  }

  endAll(): void {
    for (;;) {
      const completion = this.started.shift();
      if (completion === undefined) return;
      completion.busy = false;
      completion.onDone(completion);
    }
  }
}

/** A throwaway ledger and the requests that it executes. */
class ThrowawayLedger {
  private readonly file = new ForgetfulFile();
  private readonly storage: StorageEngine;
  private readonly machine: StateMachine;
  private readonly request: IoBuffer;
  private readonly reply: IoBuffer;
  private readonly counts = new Uint32Array(1);
  private op = 0;
  private transfers = 0;
  /** The high word of timestamps: a step is over four seconds. */
  private timeHigh = 1;

  constructor() {
    const allocateWords = (count: number): Uint32Array => new Uint32Array(count);
    const fail = (): void => assert(false, "nothing can go wrong without a disk");
    this.storage = new StorageEngine({
      io: this.file,
      file: -1,
      gridAt: 0,
      gridBytes: 0,
      gridBlocksMax: 2 ** 16,
      cluster: new Uint32Array(4),
      checkpointInterval: 2 * batchesMax,
      opRowsMax,
      recentBlocks: 0,
      cacheBytes: 32 * blockSize,
      pageCopyBytes: blockSize,
      allocateWords,
      extend: null,
      onDamaged: fail,
      onFatal: fail,
    });
    this.storage.open(new Uint32Array(rootWords), () => {});
    this.machine = new StateMachine(this.storage, {
      batchSizeLimit: messageBodySizeMax,
      allocateWords,
      kernels: loadAddon(),
    });
    assert(
      this.machine.open(() => {}),
      "an empty ledger is open at once",
    );
    this.machine.configure(settingsOf(levelLatest));
    this.request = allocatePages(headerSize + messageBodySizeMax);
    this.reply = allocatePages(headerSize + messageBodySizeMax);
  }

  createAccounts(): void {
    for (let index = 0; index < accounts; index += 1) {
      const at = this.clear(index);
      this.request.words[at] = index + 1;
      this.request.words[at + accountRecord.word.ledger] = 1;
      this.request.words[at + accountRecord.word.code] = 1;
    }
    this.execute(Operation.createAccounts, accounts);
  }

  createTransfers(count: number): void {
    for (let index = 0; index < count; index += 1) {
      // The first quarter are chains of four, with user data.
      const chained = index < count / 4;
      const at = this.transfer(index, chained && index % 4 < 3 ? TransferFlag.linked : 0);
      if (chained) this.request.words[at + word.userData128] = this.transfers;
    }
    this.execute(Operation.createTransfers, count);
  }

  /** Creates pending transfers, then posts or voids them, and adds one transfer that is refused. */
  createOthers(): void {
    const { words } = this.request;
    const count = 64;
    const first = this.transfers + 1;
    for (let index = 0; index < count; index += 1) {
      words[this.transfer(index, TransferFlag.pending) + word.timeout] = index & 1;
    }
    this.execute(Operation.createTransfers, count);
    for (let index = 0; index < count; index += 1) {
      const posts = (index & 1) === 0;
      const { postPendingTransfer, voidPendingTransfer } = TransferFlag;
      const at = this.transfer(index, posts ? postPendingTransfer : voidPendingTransfer);
      words[at + word.pendingId] = first + index;
      // The accounts and the amount come from the pending transfer: 2^128 − 1 posts the full amount.
      words[at + word.debitAccountId] = 0;
      words[at + word.creditAccountId] = 0;
      words.fill(posts ? 0xffff_ffff : 0, at + word.amount, at + word.amount + 4);
    }
    this.transfer(count, TransferFlag.linked);
    this.transfer(count + 1, 0);
    words[this.transfer(count + 2, 0) + word.creditAccountId] = accounts + 1;
    this.execute(Operation.createTransfers, count + 3, count + 2);
  }

  /** Creates holds, and lets all but the last time out: a real pulse also stops at one that is not due. */
  expire(): void {
    const count = 1000;
    for (let index = 0; index <= count; index += 1) {
      const at = this.transfer(index, TransferFlag.pending);
      this.request.words[at + word.timeout] = index < count ? 1 : 60;
    }
    this.execute(Operation.createTransfers, count + 1);
    this.timeHigh += 1;
    this.run(Operation.pulse, 0);
    assert(this.storage.expiries.rows === count, "the holds have expired");
  }

  /** Freezes the state, changes every account, and writes the checkpoint. */
  checkpoint(): void {
    const { storage } = this;
    storage.freeze(this.op, []);
    this.createTransfers(accounts);
    storage.checkpointWrite(() => {});
    this.file.endAll();
    storage.checkpointDurable();
  }

  private clear(index: number): number {
    const at = headerSize / 4 + index * recordWords;
    this.request.words.fill(0, at, at + recordWords);
    return at;
  }

  /** Writes event `index` of the request. Returns its word offset. */
  private transfer(index: number, flags: number): number {
    const { words } = this.request;
    const at = this.clear(index);
    this.transfers += 1;
    const number = this.transfers;
    words[at] = number;
    // Neighbours have different accounts, as in real loads; 7 and 1,000 have no common factor.
    words[at + word.debitAccountId] = 1 + ((number * 7) % accounts);
    words[at + word.creditAccountId] = 1 + ((number * 7 + 501) % accounts);
    words[at + word.amount] = 1 + (number & 1023);
    words[at + word.ledger] = 1;
    words[at + word.code] = 1 | (flags << 16);
    return at;
  }

  private execute(operation: number, events: number, created = events): void {
    const { request, reply, counts } = this;
    const size = operationEventSize[operation]!;
    counts[0] = events;
    const bodySize = multiBatchFinish(request.bytes, headerSize, events * size, size, counts, 1);
    const { words, bytes } = request;
    const refusal = this.machine.validate(operation, words, bytes, headerSize, bodySize);
    assert(refusal === 0, "the requests are well-formed");
    this.run(operation, bodySize);
    const statusAt = headerSize / 4 + createResultRecord.word.status;
    for (let event = 0; event < created; event += 1) {
      const status = reply.words[statusAt + event * resultWords];
      assert(status === statusCreated, "what is rehearsed is what mostly happens");
    }
  }

  private run(operation: number, bodySize: number): void {
    const { machine, request, reply } = this;
    this.op += 1;
    const ready = machine.prefetch(
      operation,
      timeLowFirst + this.op * opRowsMax,
      this.timeHigh,
      request.words,
      request.bytes,
      headerSize,
      bodySize,
      reply.words,
      reply.bytes,
      headerSize,
      () => {},
    );
    assert(ready, "what lies in memory is not waited for");
    machine.commit();
    let compacted = false;
    const onCompacted = (): void => {
      compacted = true;
    };
    if (this.storage.compact(this.op, onCompacted)) compacted = true;
    this.file.endAll();
    assert(compacted, "without a disk nothing is waited for");
  }
}

/**
 * Call once per process: compiled code stays compiled. Does no I/O, and blocks until the budget is spent and the last
 * batch has finished. The setup (ledger, accounts, rarer transfers, checkpoints) counts towards the budget but
 * always runs.
 *
 * @param nowMs - A monotonic clock.
 * @returns The number of transfer batches that were run.
 */
export function warmUp(nowMs: () => number): number {
  const endMs = nowMs() + budgetMs;
  const ledger = new ThrowawayLedger();
  ledger.createAccounts();
  const most = eventMax(Operation.createTransfers, messageBodySizeMax);
  ledger.createOthers();
  ledger.expire();
  // The second one also releases the first one's pages.
  ledger.checkpoint();
  ledger.checkpoint();
  let batches = 0;
  while (batches < batchesMax && nowMs() < endMs) {
    ledger.createTransfers(most);
    batches += 1;
  }
  return batches;
}
