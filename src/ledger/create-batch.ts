/**
 * Executes the create operations: sub-batches in order, events in order, chains of linked events
 * that succeed or fail together (docs/protocol/operations.md §9.2), one result per event.
 *
 *     no chain ──linked──▶ open ──failure──▶ broken: all since `open` is undone
 *        ▲                  │                  │
 *        └── the chain's last event ───────────┘
 *
 * The 16-byte results go straight into the reply, in order. A chain that breaks rewrites the results of its earlier
 * events. For the deprecated operations, the results are then converted in place into a list of failures.
 */

import { assert } from "../core/assert.ts";
import { u64CompareAt } from "../core/u128.ts";
import { finishReply, subBatchCount, subBatchEvents } from "../protocol/body.ts";
import { isCopy, isSparse } from "../protocol/operations.ts";
import {
  AccountFlag,
  errorResultRecord,
  TransferFlag,
  timestampHighMax,
} from "../protocol/records.ts";
import {
  AccountStatus,
  decidedCreated,
  statusCreated,
  statusLinkedEventChainOpen,
  statusLinkedEventFailed,
  statusTimestampMustBeZero,
  TransferStatus,
  transferStatusTransient,
} from "../protocol/status.ts";
import type { AccountPrefetch } from "./account-prefetch.ts";
import { AccountCreator } from "./accounts.ts";
import { CopyBatch } from "./copy-batch.ts";
import type { Expiry } from "./expiry.ts";
import type { LedgerState } from "./ledger-state.ts";
import { isLinked, PlainTransfers } from "./plain-transfers.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";
import { blockEvents, type TransferPrefetch } from "./transfer-prefetch.ts";
import { TransferCreator } from "./transfers.ts";

const {
  recordWords,
  codeFlagsWord,
  timestampWord,
  resultWords,
  resultStatusWord,
  resultReservedWord,
} = recordConstants;
const errorWords = errorResultRecord.size / 4;
/** No decision yet. */
const noStatus = 0;

const linkedFlag = TransferFlag.linked;
assert(AccountFlag.linked === linkedFlag, "accounts and transfers agree");

/** Statuses of the batch checks. Their numbers differ between accounts and transfers. */
interface ImportStatuses {
  readonly flag: number;
  readonly expected: number;
  readonly notExpected: number;
  readonly outOfRange: number;
  readonly mustNotAdvance: number;
}

const accountImports: ImportStatuses = {
  flag: AccountFlag.imported,
  expected: AccountStatus.importedEventExpected,
  notExpected: AccountStatus.importedEventNotExpected,
  outOfRange: AccountStatus.importedEventTimestampOutOfRange,
  mustNotAdvance: AccountStatus.importedEventTimestampMustNotAdvance,
};

const transferImports: ImportStatuses = {
  flag: TransferFlag.imported,
  expected: TransferStatus.importedEventExpected,
  notExpected: TransferStatus.importedEventNotExpected,
  outOfRange: TransferStatus.importedEventTimestampOutOfRange,
  mustNotAdvance: TransferStatus.importedEventTimestampMustNotAdvance,
};

/** The end of the block that begins at event `first`. It splits only a chain that is longer than a block. */
function endOfBlock(request: Request, first: number, end: number): number {
  const most = Math.min(end, first + blockEvents);
  let stop = most;
  while (stop > first && isLinked(request, stop - 1)) stop -= 1;
  return stop > first ? stop : most;
}

export class CreateBatch {
  private readonly accounts: AccountCreator;
  private readonly transfers: TransferCreator;
  private readonly plain: PlainTransfers;
  private readonly copies: CopyBatch;
  private counts = new Uint16Array(256);

  /** Timestamp of the last event of the sub-batch in progress. */
  private readonly lastTime = new Uint32Array(2);

  constructor(
    private readonly state: LedgerState,
    accountPrefetch: AccountPrefetch,
    private readonly prefetch: TransferPrefetch,
    expiry: Expiry,
  ) {
    this.accounts = new AccountCreator(state, accountPrefetch);
    this.transfers = new TransferCreator(state, prefetch);
    this.plain = new PlainTransfers(state, prefetch, this.transfers);
    this.copies = new CopyBatch(state, accountPrefetch, prefetch, expiry);
  }

  /** Executes a create operation, writes its reply and returns the reply's length. */
  commit(request: Request, ofAccounts: boolean): number {
    const state = this.state;
    const { operation, bytes, byteAt, byteLength } = request;
    state.beginRequest(ofAccounts ? state.accounts.count : state.transfers.count);
    const subBatches = subBatchCount(operation, bytes, byteAt, byteLength);
    // Few requests have many sub-batches, so the array starts small.
    if (subBatches > this.counts.length) this.counts = new Uint16Array(0x1_0000);
    const sparse = isSparse(operation);
    const copies = isCopy(operation);
    let event = 0;
    let elements = 0;
    for (let index = 0; index < subBatches; index += 1) {
      const events = subBatchEvents(operation, bytes, byteAt, byteLength, index);
      if (copies) this.copies.execute(request, ofAccounts, event, events);
      else this.execute(request, ofAccounts, event, events);
      this.counts[index] = sparse ? this.compact(request, event, events, elements) : events;
      elements += this.counts[index]!;
      event += events;
    }
    assert(event === request.events, "sub-batches hold the request's events");
    if (ofAccounts) state.finishAccounts();
    else state.finishTransfers();
    if (!ofAccounts && !copies && state.transfers.count > state.requestFirstRow) {
      state.awaitsCopies = false;
    }
    return finishReply(
      operation,
      request.replyBytes,
      request.replyByteAt,
      elements,
      this.counts,
      subBatches,
    );
  }

  /** Executes any sub-batch. The numbers refer to the steps in docs/protocol/operations.md §9.2. */
  private execute(request: Request, ofAccounts: boolean, firstEvent: number, events: number): void {
    if (events === 0) return;
    const words = request.words;
    const reply = request.reply;
    const { eventTime, resultTime } = this.state;
    const imports = ofAccounts ? accountImports : transferImports;
    const firstAt = request.wordAt + firstEvent * recordWords;
    const imported = (words[firstAt + codeFlagsWord]! >>> 16) & imports.flag;
    request.copyEventTime(firstEvent + events - 1, this.lastTime);
    let chainFirst = -1;
    let broken = false;
    let blockEnd = firstEvent;
    for (let index = 0; index < events; index += 1) {
      const event = firstEvent + index;
      const at = firstAt + index * recordWords;
      const replyAt = request.replyWordAt + event * resultWords;
      const flags = words[at + codeFlagsWord]! >>> 16;
      if (!ofAccounts && event === blockEnd) {
        blockEnd = endOfBlock(request, event, firstEvent + events);
        this.state.indexEarly();
        this.prefetch.gatherBlock(words, at, event, blockEnd - event);
      }
      if (!ofAccounts && imported === 0 && chainFirst < 0 && this.plain.allows(flags)) {
        const executed = this.plain.executeWhilePlain(request, event, blockEnd);
        if (executed > 0) {
          index += executed - 1;
          continue;
        }
      }
      request.copyEventTime(event, eventTime);
      resultTime[0] = eventTime[0]!;
      resultTime[1] = eventTime[1]!;
      let status: number = noStatus;
      // 1.
      if ((flags & linkedFlag) !== 0) {
        if (chainFirst < 0) {
          chainFirst = index;
          broken = false;
          this.state.undo.open();
        }
        if (index === events - 1) status = statusLinkedEventChainOpen;
      }
      // 2.
      if (status === noStatus && chainFirst >= 0 && broken) status = statusLinkedEventFailed;
      // 3 and 4.
      if (status === noStatus) {
        status = this.checkTimestamp(words, at, imported, imports);
      }
      // 5.
      if (status === noStatus) {
        status = ofAccounts
          ? this.accounts.create(words, at, event)
          : this.transfers.create(words, at, event);
      }
      // 6.
      if (status !== decidedCreated && chainFirst >= 0 && !broken) {
        broken = true;
        this.state.undo.rollBack();
        for (let earlier = chainFirst; earlier < index; earlier += 1) {
          reply[replyAt - (index - earlier) * resultWords + resultStatusWord] =
            statusLinkedEventFailed;
        }
      }
      // 7.
      if (!ofAccounts && status !== decidedCreated && transferStatusTransient[status] === 1) {
        this.state.useUpId(words, at);
      }
      // 8.
      reply[replyAt] = resultTime[0]!;
      reply[replyAt + 1] = resultTime[1]!;
      reply[replyAt + resultStatusWord] = status;
      reply[replyAt + resultReservedWord] = 0;
      // 9.
      if (
        chainFirst >= 0 &&
        ((flags & linkedFlag) === 0 || status === statusLinkedEventChainOpen)
      ) {
        if (!broken) this.state.undo.close();
        chainFirst = -1;
        broken = false;
      }
    }
    assert(chainFirst < 0, "a chain ends within its sub-batch");
  }

  /**
   * Steps 3 and 4: either all events of a sub-batch are imported or none is, and only imported events have a timestamp.
   * @param imported - The flag of the first event of the sub-batch.
   */
  private checkTimestamp(
    words: Uint32Array,
    at: number,
    imported: number,
    imports: ImportStatuses,
  ): number {
    const flag = (words[at + codeFlagsWord]! >>> 16) & imports.flag;
    if (flag !== imported) return flag === 0 ? imports.expected : imports.notExpected;
    const low = words[at + timestampWord]!;
    const high = words[at + timestampWord + 1]!;
    if (flag === 0) return (low | high) === 0 ? noStatus : statusTimestampMustBeZero;
    if ((low | high) === 0 || high > timestampHighMax) return imports.outOfRange;
    const advances = u64CompareAt(words, at + timestampWord, this.lastTime, 0) >= 0;
    return advances ? imports.mustNotAdvance : noStatus;
  }

  /**
   * Converts the results of a sub-batch into the list of its failures, written after the `elements` entries of earlier
   * sub-batches. The writes never overtake the results being read, which are twice as long. Returns the number of
   * failures.
   */
  private compact(request: Request, firstEvent: number, events: number, elements: number): number {
    const reply = request.reply;
    let from = request.replyWordAt + firstEvent * resultWords;
    let to = request.replyWordAt + elements * errorWords;
    let failures = 0;
    for (let index = 0; index < events; index += 1) {
      const status = reply[from + resultStatusWord]!;
      if (status !== statusCreated) {
        reply[to] = index;
        reply[to + 1] = status;
        to += errorWords;
        failures += 1;
      }
      from += resultWords;
    }
    return failures;
  }
}
