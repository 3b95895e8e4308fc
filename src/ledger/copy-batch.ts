/**
 * Executes `copy_accounts` and `copy_transfers` (docs/protocol/operations.md §16): records of another ledger run through the
 * ordinary rules at their own timestamps, and so keep their flags and deadlines.
 *
 * - A sub-batch stops at its first refusal, and uses up no id. So the ledger always holds a prefix of what was sent, and
 *   its newest rows tell the sender where to continue. `linked` is only stored.
 * - A hold that is overdue here may have been posted in time there. So a copied transfer sets `awaitsCopies`, and
 *   expiries arrive as records too. An empty sub-batch ends that, and so does the first ordinary transfer.
 */
import { u64CompareAt, u128IsZero, wordRange } from "../core/u128.ts";
import { pulseExpiryMax } from "../protocol/operations.ts";
import { PendingStatus, TransferFlag } from "../protocol/records.ts";
import {
  AccountStatus,
  decidedCreated,
  statusLinkedEventFailed,
  TransferStatus,
} from "../protocol/status.ts";
import type { AccountPrefetch } from "./account-prefetch.ts";
import { AccountCreator } from "./accounts.ts";
import type { Expiry } from "./expiry.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { Request } from "./request.ts";
import { blockEvents, type TransferPrefetch } from "./transfer-prefetch.ts";
import { TransferCreator } from "./transfers.ts";

const {
  recordWords,
  codeFlagsWord,
  timestampWord,
  pendingIdWord,
  timeoutWord,
  ledgerWord,
  resolveFlags,
  resultWords,
  resultStatusWord,
  resultReservedWord,
} = recordConstants;

export class CopyBatch {
  private readonly accounts: AccountCreator;
  private readonly transfers: TransferCreator;

  constructor(
    private readonly state: LedgerState,
    private readonly accountPrefetch: AccountPrefetch,
    private readonly prefetch: TransferPrefetch,
    private readonly expiry: Expiry,
  ) {
    this.accounts = new AccountCreator(state, accountPrefetch);
    this.transfers = new TransferCreator(state, prefetch);
  }

  execute(request: Request, ofAccounts: boolean, firstEvent: number, events: number): void {
    const { state } = this;
    const { words, reply } = request;
    const { eventTime, resultTime } = state;
    const statuses = ofAccounts ? AccountStatus : TransferStatus;
    if (events === 0 && !ofAccounts) state.awaitsCopies = false;
    let stopped = false;
    for (let index = 0; index < events; index += 1) {
      const event = firstEvent + index;
      const at = request.wordAt + event * recordWords;
      if (!ofAccounts && index % blockEvents === 0) {
        this.prefetch.gatherBlock(words, at, event, Math.min(blockEvents, events - index));
      }
      request.copyEventTime(event, eventTime);
      const advances = u64CompareAt(words, at + timestampWord, eventTime, 0) >= 0;
      eventTime[0] = words[at + timestampWord]!;
      eventTime[1] = words[at + timestampWord + 1]!;
      resultTime.set(eventTime);
      let status: number;
      if (stopped) status = statusLinkedEventFailed;
      else if (advances) status = statuses.importedEventTimestampMustNotAdvance;
      else if (ofAccounts) status = this.copyAccount(words, at, event);
      else status = this.copyTransfer(words, at, event);
      stopped = status !== decidedCreated && status !== statuses.exists;
      const replyAt = request.replyWordAt + event * resultWords;
      reply.set(resultTime, replyAt);
      reply[replyAt + resultStatusWord] = status;
      reply[replyAt + resultReservedWord] = 0;
    }
  }

  private copyAccount(words: Uint32Array, at: number, event: number): number {
    const { accountIds, eventTime, lastAccountTime } = this.state;
    const regresses =
      u64CompareAt(eventTime, 0, lastAccountTime, 0) <= 0 || this.accountPrefetch.timeTaken(event);
    if (regresses && accountIds.findRow(words, at) < 0)
      return AccountStatus.importedEventTimestampMustNotRegress;
    const status = this.accounts.create(words, at, event);
    if (status === decidedCreated) this.state.noteCopiedAccount();
    return status;
  }

  private copyTransfer(words: Uint32Array, at: number, event: number): number {
    const flags = words[at + codeFlagsWord]! >>> 16;
    if (flags === TransferFlag.voidPendingTransfer && u128IsZero(words, at)) {
      return this.copyExpiry(this.prefetch.pendingRow(event, words, at + pendingIdWord));
    }
    const refusal = this.prefetch.idReference(event) === 0 ? this.checkTime(event, flags) : 0;
    if (refusal !== 0) return refusal;
    const status = this.transfers.create(words, at, event);
    if (status === decidedCreated) this.state.awaitsCopies = true;
    return status;
  }

  private checkTime(event: number, flags: number): number {
    const { prefetch } = this;
    const { eventTime, expiryTimes } = this.state;
    // Readers of past balances rely on this: only an imported transfer is older than an expiry before it.
    const inOrder = (flags & TransferFlag.imported) !== 0 || expiryTimes.endsBefore(eventTime);
    if (!inOrder || prefetch.timeRegresses(event, eventTime, 0))
      return TransferStatus.importedEventTimestampMustNotRegress;
    if ((flags & resolveFlags) !== 0) return 0;
    if (this.predates(prefetch.debitRow(event)))
      return TransferStatus.importedEventTimestampMustPostdateDebitAccount;
    if (this.predates(prefetch.creditRow(event)))
      return TransferStatus.importedEventTimestampMustPostdateCreditAccount;
    return 0;
  }

  private predates(accountRow: number): boolean {
    const { state } = this;
    if (accountRow < 0) return false;
    const at = state.accountAt(accountRow) + timestampWord;
    return u64CompareAt(state.eventTime, 0, state.accountWords(accountRow), at) <= 0;
  }

  private copyExpiry(row: number): number {
    const { state } = this;
    const { eventTime, expiresAt, rowCache } = state;
    if (row < 0) return TransferStatus.pendingTransferNotFound;
    rowCache.locate(row);
    const { words, at } = rowCache;
    if (words[at + timeoutWord] === 0 || state.bookLedgers.has(words[at + ledgerWord]!))
      return TransferStatus.pendingTransferNotPending;
    const status = state.pendingStatusOf(row);
    if (status === PendingStatus.expired) return TransferStatus.exists;
    if (status === PendingStatus.posted) return TransferStatus.pendingTransferAlreadyPosted;
    if (status === PendingStatus.voided) return TransferStatus.pendingTransferAlreadyVoided;
    state.computeExpiry(words, at + timestampWord, words, at + timeoutWord);
    // The events of a pulse count back from its timestamp, so they may precede their deadlines by its length.
    const earlyNs = (expiresAt[1]! - eventTime[1]!) * wordRange + (expiresAt[0]! - eventTime[0]!);
    if (
      earlyNs > pulseExpiryMax ||
      !state.expiryTimes.endsBefore(eventTime) ||
      u64CompareAt(eventTime, 0, state.lastTransferTime, 0) < 0
    ) {
      return TransferStatus.importedEventTimestampMustNotRegress;
    }
    state.cancelExpiry(row);
    this.expiry.expire(row);
    return decidedCreated;
  }
}
