/**
 * A replay that shows what each op did: the status of every event, and the transfers that it created or expired. It
 * reads the ledger only between ops, as a query does, so it changes no checkpoint.
 */
import type { Replay } from "../../../backup/replay.ts";
import { memoryOf } from "../../../client/fields.ts";
import type { Request } from "../../../client/forms.ts";
import type { PrepareRequests } from "../../../consensus/log/prepare-requests.ts";
import { headerSize, headerWords, messageSizeMax } from "../../../core/limits.ts";
import { wordRange } from "../../../core/u128.ts";
import { Action, operationAction } from "../../../ledger/action.ts";
import { RowPlaces } from "../../../ledger/indexes/row-places.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import { subBatchCount, subBatchEvents } from "../../../protocol/body.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { isBookRowAt } from "../../../protocol/books/plain-ids.ts";
import { multiBatchElements } from "../../../protocol/multi-batch.ts";
import {
  eventsMax,
  isCopy,
  isSparse,
  Operation,
  operationCreates,
  operationMultiBatch,
} from "../../../protocol/operations.ts";
import { errorResultRecord, expiryRecord } from "../../../protocol/records.ts";
import { statusCreated } from "../../../protocol/status.ts";
import type { AppendTable } from "../../../storage/tables/append-table.ts";
import { headerMessageSize, type Memory, scratchMemory } from "../../../wal/headers.ts";
import { WatchedBooks } from "./watched-books.ts";

const { recordWords, resultWords, resultStatusWord, timestampWord } = recordConstants;
const expiryWords = expiryRecord.size / 4;

/** A sub-batch of `create_accounts` or `create_transfers`. No chain leaves it. */
export interface Batch {
  readonly ofTransfers: boolean;
  /** The word of the prepare at which its events begin. */
  readonly at: number;
  /** The index of its first event in `statuses`. */
  readonly first: number;
  readonly count: number;
}

export interface Ledgers {
  readonly before: WatchedLedger;
  readonly after: WatchedLedger;
}

export class WatchedLedger {
  /** Of the last op. */
  readonly batches: Batch[] = [];
  hasCopies = false;
  /** The `windowAt` of each write that was not skipped. */
  readonly executed = new Set<number>();
  readonly statuses = new Uint32Array(eventsMax);
  readonly books = new WatchedBooks((request) => this.query(request));
  private events = 0;
  private transfersBefore = 0;
  private expiriesBefore = 0;
  private readonly rows = new Float64Array(eventsMax);
  /** Every method that returns records returns them here, so they are valid until the next call. */
  private readonly records = scratchMemory(messageSizeMax);
  /** The plain transfers of one op, and a further page. */
  private readonly plain = new Uint32Array(2 * eventsMax * recordWords);
  private readonly expiries = new Uint32Array(eventsMax * expiryWords);

  constructor(readonly replay: Replay) {}

  get hasBooks(): boolean {
    return this.replay.lastRows.books.count > 0;
  }

  execute(prepare: Memory): Promise<void> {
    this.beginOp();
    return this.executePart(prepare);
  }

  /** The parts that follow are shown as one op (divide-op.ts). */
  beginOp(): void {
    const { transfers, expiries } = this.replay.parts.storage;
    this.books.begin();
    this.batches.length = 0;
    this.executed.clear();
    this.events = 0;
    this.hasCopies = false;
    this.transfersBefore = transfers.count;
    this.expiriesBefore = expiries.count;
  }

  async executePart(prepare: Memory): Promise<void> {
    const { cells } = this.replay.parts.storage.books;
    const cellsBefore = cells.count;
    await this.replay.execute(prepare, (request, reply) => {
      this.executed.add(request.windowAt);
      if (operationCreates[request.operation] === 1) this.noteResults(prepare, request, reply);
      else this.books.noteResults(prepare, request, reply);
    });
    if (cells.count > cellsBefore)
      this.books.noteRecords(await this.readFrom(cells, cellsBefore, this.records.words));
  }

  private noteResults({ bytes }: Memory, request: PrepareRequests, reply: Memory): void {
    const { operation, bodyAt, bodySize } = request;
    const ofTransfers = operationAction[operation] === Action.createTransfers;
    const replySize = headerMessageSize(reply.words, 0) - headerSize;
    let at = bodyAt / 4;
    let result = headerWords;
    for (let index = 0; index < subBatchCount(operation, bytes, bodyAt, bodySize); index += 1) {
      const count = subBatchEvents(operation, bytes, bodyAt, bodySize, index);
      const first = this.events;
      this.batches.push({ ofTransfers, at, first, count });
      this.hasCopies ||= isCopy(operation) && count > 0;
      if (isSparse(operation)) {
        const { size, word } = errorResultRecord;
        const failures =
          operationMultiBatch[operation] === 1
            ? multiBatchElements(reply.bytes, headerSize, replySize, index)
            : replySize / size;
        this.statuses.fill(statusCreated, first, first + count);
        for (let left = failures; left > 0; left -= 1, result += size / 4) {
          this.statuses[first + reply.words[result + word.index]!] =
            reply.words[result + word.result]!;
        }
      } else {
        for (let event = first; event < first + count; event += 1, result += resultWords) {
          this.statuses[event] = reply.words[result + resultStatusWord]!;
        }
      }
      this.events += count;
      at += count * recordWords;
    }
  }

  /** The transfers that the last op created, as they are stored. */
  created(): Promise<Uint32Array> {
    return this.readFrom(
      this.replay.parts.storage.transfers,
      this.transfersBefore,
      this.records.words,
    );
  }

  /** The same without the lines of books, of which the parts of a divided op may have more than one page. */
  async createdPlain(): Promise<Uint32Array> {
    const { transfers } = this.replay.parts.storage;
    let end = 0;
    for (let first = this.transfersBefore; first < transfers.count; first += eventsMax) {
      const rows = await this.readFrom(transfers, first, this.plain.subarray(end));
      for (let at = 0, from = end; at < rows.length; at += recordWords, from += recordWords) {
        if (isBookRowAt(rows, at)) continue;
        if (end < from) this.plain.copyWithin(end, from, from + recordWords);
        end += recordWords;
      }
    }
    return this.plain.subarray(0, end);
  }

  /** The holds that the last op expired, each with the timestamp of its expiry. */
  async expired(): Promise<Uint32Array> {
    const { storage } = this.replay.parts;
    const { word } = expiryRecord;
    const expiries = await this.readFrom(storage.expiries, this.expiriesBefore, this.expiries);
    const count = expiries.length / expiryWords;
    for (let index = 0, at = 0; index < count; index += 1, at += expiryWords) {
      this.rows[index] =
        expiries[at + word.transferRowHigh]! * wordRange + expiries[at + word.transferRow]!;
    }
    const holds = await this.read(storage.transfers, count, this.records.words);
    for (let index = 0, at = word.timestamp; index < count; index += 1, at += expiryWords) {
      holds.set(expiries.subarray(at, at + 2), index * recordWords + timestampWord);
    }
    return holds;
  }

  /** At most `eventsMax` rows, which is all that one op can add. */
  private readFrom(table: AppendTable, first: number, target: Uint32Array): Promise<Uint32Array> {
    const count = Math.min(table.count - first, eventsMax);
    for (let index = 0; index < count; index += 1) this.rows[index] = first + index;
    return this.read(table, count, target);
  }

  private async read(table: AppendTable, count: number, target: Uint32Array): Promise<Uint32Array> {
    const { parts, steps } = this.replay;
    if (count > 0)
      await steps.waitUnless((done) => parts.storage.fetch(table, this.rows, count, target, done));
    return target.subarray(0, count * table.rowWords);
  }

  /** The transfers that exist of at most `eventsMax` ids, in their order. */
  lookUp(ids: Uint32Array): Promise<Uint32Array> {
    return this.answer(Operation.lookupTransfersUnbatched, ids);
  }

  private async query<Result>({
    operation,
    events,
    write,
    read,
  }: Request<Result>): Promise<Result> {
    const size = 4 * cellWords * events;
    const body = memoryOf(new ArrayBuffer(size), 0, size);
    write(body, 0);
    const { buffer, byteOffset, byteLength, length } = await this.answer(operation, body.words);
    return read(memoryOf(buffer as ArrayBuffer, byteOffset, byteLength), 0, length / cellWords);
  }

  private async answer(operation: number, asked: Uint32Array): Promise<Uint32Array> {
    const { stateMachine } = this.replay.parts;
    const body = [
      asked,
      new Uint8Array(asked.buffer, asked.byteOffset),
      0,
      asked.byteLength,
    ] as const;
    const { words, bytes } = this.records;
    await this.replay.steps.waitUnless((done) =>
      stateMachine.prefetch(operation, 0, 0, ...body, words, bytes, 0, done),
    );
    return words.subarray(0, stateMachine.commit() / 4);
  }

  /** The accounts that are not of books, in the order of their creation. Each is valid until the next. */
  async *plainAccounts(): AsyncGenerator<Uint32Array, undefined> {
    for (let done = 0; ;) {
      const page = await this.accounts(done);
      if (page.length === 0) return;
      for (let at = 0; at < page.length; at += recordWords, done += 1) {
        if (!isBookRowAt(page, at)) yield page.subarray(at, at + recordWords);
      }
    }
  }

  /** The next accounts after the first `skipped`, in the order of their creation. Empty after the last. */
  private async accounts(skipped: number): Promise<Uint32Array> {
    const { storage } = this.replay.parts;
    const { accounts } = storage;
    const { words } = this.records;
    const first = accounts.firstRow + skipped;
    const end = Math.min(accounts.count, first + eventsMax);
    storage.release();
    if (first < end) accounts.wantRange(first, end);
    await this.replay.steps.waitUnless((done) => storage.bring(done));
    const places = new RowPlaces(accounts.slabShift, accounts.firstRow);
    for (let row = first; row < end; row += 1) {
      const at = places.index(row) * recordWords;
      const slab = accounts.slabWords[places.slab(row)]!;
      words.set(slab.subarray(at, at + recordWords), (row - first) * recordWords);
    }
    return words.subarray(0, (end - first) * recordWords);
  }

  /** Whether a primary would log a pulse at this time. If not, no hold is due. */
  wantsPulse(time: bigint): boolean {
    return this.replay.parts.stateMachine.pulseDue(
      Number(time & 0xffff_ffffn),
      Number(time >> 32n),
    );
  }
}
