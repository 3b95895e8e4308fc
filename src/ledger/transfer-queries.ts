/**
 * get_account_transfers, get_account_balances, query_transfers: one filter per sub-batch, answered from the indexes row
 * by row, in chunks. For each chunk the query chooses rows, fetches them, checks them and copies them into the reply.
 * It holds only one chunk and the reply.
 *
 * Transfers, and the balances recorded after each, are immutable. So a query sees the transfers that existed at its op,
 * and later ops may complete between its slices.
 */

import { messageBodySizeMax } from "../core/limits.ts";
import { subBatchCount } from "../protocol/body.ts";
import { operationEventSize, resultMax } from "../protocol/operations.ts";
import {
  accountBalanceRecord,
  balanceLedgerWord,
  balancesRecord,
  balanceWords,
  transferCodeFlagsMask,
  transferRecord,
} from "../protocol/records.ts";
import { AccountCursor } from "./account-cursor.ts";
import { Action, operationAction } from "./action.ts";
import { FilterScan, progressOf } from "./filter-scan.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { Request } from "./request.ts";
import { Progress, rowSteps } from "./slice.ts";
import type { QueryStore } from "./store.ts";

const { recordWords, codeFlagsWord, timestampWord } = recordConstants;
const balanceTimestampWord = accountBalanceRecord.word.timestamp;
const balanceReservedWord = accountBalanceRecord.word.reserved;
const balanceRecordWords = accountBalanceRecord.size / 4;
const ledgerWord = transferRecord.word.ledger;
const creditBalancesWord = balancesRecord.word.credit;
/** Rows per fetch. */
const chunkRows = 256;

const Phase = {
  /** Reading the next sub-batch's filter. */
  filter: 0,
  /** Searching for both ends of its time range. */
  range: 1,
  /** Choosing the rows of the next chunk. */
  choose: 2,
  /** The chunk's transfers have been fetched. */
  transfers: 3,
  /** The chunk's balances have been fetched. */
  balances: 4,
} as const;

export class TransferQueries {
  private readonly scan: FilterScan;
  /** The transfers of the account that a filter names. */
  private readonly ofAccount: AccountCursor;
  private readonly rows = new Float64Array(chunkRows);
  private readonly transferWords = new Uint32Array(chunkRows * recordWords);
  private readonly balanceWords = new Uint32Array(chunkRows * recordWords);
  private rowCount = 0;
  private request = new Request();
  private action: number = Action.none;
  private phase: number = Phase.filter;
  private subBatch = 0;
  private subBatches = 0;
  private limit = 0;

  /** @param onFetched - If null, the query uses only memory and ends at `Progress.reading`. */
  constructor(
    private readonly state: LedgerState,
    private readonly store: QueryStore,
    private readonly reply: ReplyWriter,
    private readonly onFetched: (() => void) | null,
  ) {
    this.scan = new FilterScan({
      state,
      reads: store,
      indexes: state.indexes,
      times: state.transferTimes,
      onFetched,
      open: () => this.openCursors(),
    });
    this.ofAccount = new AccountCursor(state.indexes, store);
  }

  begin(request: Request): void {
    const { operation, bytes, byteAt, byteLength } = request;
    this.request = request;
    this.action = operationAction[operation]!;
    this.subBatch = 0;
    this.subBatches = subBatchCount(operation, bytes, byteAt, byteLength);
    this.phase = Phase.filter;
  }

  /** Works for one slice. */
  step(): number {
    const { scan } = this;
    scan.beginSlice();
    for (;;) {
      switch (this.phase) {
        case Phase.filter:
          if (this.subBatch === this.subBatches) return Progress.done;
          if (!scan.takesFilter()) return Progress.more;
          if (this.readFilter()) {
            this.phase = Phase.range;
            scan.seekRange();
          } else {
            this.endFilter();
          }
          break;
        case Phase.range:
          if (!scan.findRange()) return Progress.reading;
          // Transfers created after the query may be in its time range.
          if (scan.begin(this.state.transfers.firstRow, this.request.transferCount - 1))
            this.beginChunk();
          else this.endFilter();
          break;
        case Phase.choose: {
          const progress = this.choose();
          if (progress !== Progress.done) return progress;
          if (this.rowCount === 0) {
            this.endFilter();
            break;
          }
          scan.rows.stepsLeft -= this.rowCount * rowSteps;
          this.phase = Phase.transfers;
          if (!this.fetch(this.state.transfers, this.transferWords)) return Progress.reading;
          break;
        }
        case Phase.transfers:
          if (this.action === Action.getAccountBalances) {
            this.phase = Phase.balances;
            if (!this.fetch(this.state.balances, this.balanceWords)) return Progress.reading;
            break;
          }
          this.copyTransfers();
          this.beginChunk();
          break;
        default:
          this.copyBalances();
          this.beginChunk();
      }
    }
  }

  /** Reads the next sub-batch's filter. Returns false if it is invalid. */
  private readFilter(): boolean {
    const { operation, words, wordAt } = this.request;
    const at = wordAt + this.subBatch * (operationEventSize[operation]! / 4);
    const { filter } = this.scan;
    this.limit = 0;
    const valid = this.isOfAccount()
      ? filter.readAccountFilter(words, at)
      : filter.readQueryFilter(words, at);
    if (valid) this.limit = Math.min(filter.limit, resultMax(operation, messageBodySizeMax));
    return valid;
  }

  private isOfAccount(): boolean {
    return this.action !== Action.queryTransfers;
  }

  private openCursors(): boolean {
    const { filter, conditions, rows } = this.scan;
    if (this.isOfAccount()) {
      const row = this.request.accountRows[this.subBatch]!;
      if (row < 0) return false;
      const { ofAccount } = this;
      ofAccount.open(row, filter.debits, filter.credits, rows.ascending, rows.start);
      rows.add(ofAccount, ofAccount.estimate, true, ofAccount.only);
    }
    conditions.add(filter, rows);
    rows.leaveOutLong();
    return true;
  }

  private beginChunk(): void {
    this.phase = Phase.choose;
    this.rowCount = 0;
  }

  private endFilter(): void {
    this.reply.endSubBatch();
    this.subBatch += 1;
    this.phase = Phase.filter;
  }

  /** Chooses the chunk's rows, resuming where it stopped. */
  private choose(): number {
    const { scan } = this;
    scan.refresh();
    const wanted = Math.min(chunkRows, this.limit - this.reply.count);
    while (this.rowCount < wanted) {
      const row = scan.next();
      const progress = progressOf(row);
      if (progress !== null) return progress;
      this.rows[this.rowCount] = row;
      this.rowCount += 1;
    }
    return Progress.done;
  }

  private fetch(table: LedgerState["transfers"], target: Uint32Array): boolean {
    return this.store.fetch(table, this.rows, this.rowCount, target, this.onFetched);
  }

  private copyTransfers(): void {
    const { reply } = this;
    const { filter } = this.scan;
    for (let index = 0; index < this.rowCount; index += 1) {
      const at = index * recordWords;
      if (!filter.attributesMatch(this.transferWords, at)) continue;
      const flagsAt = reply.wordAt + codeFlagsWord;
      reply.copy(this.transferWords, at);
      reply.words[flagsAt] = reply.words[flagsAt]! & transferCodeFlagsMask;
    }
  }

  /** Writes the account's balances after each transfer, with the transfer's timestamp. */
  private copyBalances(): void {
    const { reply } = this;
    const { filter } = this.scan;
    for (let index = 0; index < this.rowCount; index += 1) {
      const at = index * recordWords;
      if (!filter.attributesMatch(this.transferWords, at)) continue;
      const from = at + (filter.debitsAccount(this.transferWords, at) ? 0 : creditBalancesWord);
      const target = reply.words;
      const targetAt = reply.wordAt;
      for (let word = 0; word < balanceWords; word += 1) {
        target[targetAt + word] = this.balanceWords[from + word]!;
      }
      target[targetAt + balanceTimestampWord] = this.transferWords[at + timestampWord]!;
      target[targetAt + balanceTimestampWord + 1] = this.transferWords[at + timestampWord + 1]!;
      for (let word = balanceReservedWord; word < balanceRecordWords; word += 1) {
        target[targetAt + word] = 0;
      }
      if (this.state.marksBalances) {
        target[targetAt + balanceLedgerWord] = this.transferWords[at + ledgerWord]!;
      }
      reply.advance();
    }
  }
}
