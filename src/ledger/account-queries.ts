/**
 * query_accounts: one filter per sub-batch. Balances change, but the fields that a filter tests do not. So the query
 * chooses accounts in slices, interleaved with later ops. It then copies all their rows at once, between two ops ("in
 * the line"):
 *
 *   choose among all accounts ─▶ choose among those that came meanwhile ─▶ in the line: the last new ones, and copy
 *                                    ▲                          │
 *                                    └──── many came again ─────┘
 *
 * The answer is therefore a snapshot of one moment, at or after the query's op, including new accounts.
 *
 * Account rows may be on disk. The query examines rows only while all are in memory. Otherwise it evaluates the filter
 * with the indexes alone, which cover every condition. So that no op waits for many reads, it then loads the chosen
 * rows first, one chunk per `visit`. Most are still in memory when they are copied.
 */
import { assert } from "../core/assert.ts";
import { messageBodySizeMax } from "../core/limits.ts";
import { subBatchCount } from "../protocol/body.ts";
import { operationEventSize, resultMax } from "../protocol/operations.ts";
import { accountRecord } from "../protocol/records.ts";
import { FilterScan, progressOf } from "./filter-scan.ts";
import type { LedgerState } from "./ledger-state.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { Request } from "./request.ts";
import { Progress } from "./slice.ts";
import type { LedgerStore, QueryStore } from "./store.ts";

/** Most accounts that all filters together may choose: as many as fit in a reply. */
const chosenMax = Math.floor(messageBodySizeMax / accountRecord.size);
/** Accounts loaded at a time, if not all are in memory. */
const chunkRows = 256;
/** Most new accounts that the query scans in the line. With more, it starts another round. */
const newInLineMax = 512;
/** After this many rounds it scans them in the line anyway: a client may create accounts forever. */
const roundsMax = 8;

const Phase = {
  /** Reading the next sub-batch's filter. */
  filter: 0,
  /** Searching for both ends of its time range. */
  range: 1,
  /** Choosing its accounts. */
  choose: 2,
  /** All filters have scanned the accounts that exist so far. */
  chosen: 3,
  /** In the line: requesting, loading and copying the accounts of a chunk. */
  ask: 4,
  copy: 5,
} as const;

export class AccountQueries {
  private readonly scan: FilterScan;
  private request = new Request();
  private phase: number = Phase.filter;
  private subBatch = 0;
  private subBatches = 0;
  /** This round scans the accounts in [roundFirst, roundEnd). */
  private roundFirst = 0;
  private roundEnd = 0;
  private rounds = 0;

  /** The chosen rows, in reply order. Each sub-batch has room for its limit. */
  private readonly rows = new Float64Array(chosenMax);
  private readonly counts = new Uint16Array(0x1_0000);
  /** Where the sub-batch's rows begin, and its limit. */
  private rowsAt = 0;
  private limit = 0;
  /** Rows that a descending scan found in this round. They precede the rows of earlier rounds. */
  private found = 0;

  /** How the cursors were opened. */
  private looksAtRows = false;
  /** Rows of the sub-batch copied or loaded so far. */
  private copied = 0;
  /** The next or current `visit` only loads rows. */
  private brings = false;
  private brought = false;

  /** @param onFetched - If null, the query uses only memory and ends at `Progress.reading`. */
  constructor(
    private readonly state: LedgerState,
    private readonly store: LedgerStore,
    reads: QueryStore,
    private readonly reply: ReplyWriter,
    private readonly onFetched: (() => void) | null,
  ) {
    this.scan = new FilterScan({
      state,
      reads,
      indexes: store.accountIndexes,
      times: state.accountTimes,
      onFetched,
      open: () => this.openCursors(),
    });
  }

  begin(request: Request): void {
    const { operation, bytes, byteAt, byteLength } = request;
    this.request = request;
    this.subBatches = subBatchCount(operation, bytes, byteAt, byteLength);
    this.counts.fill(0, 0, this.subBatches);
    this.roundEnd = this.state.accounts.firstRow;
    this.rounds = 0;
    this.brings = false;
    this.brought = false;
    this.beginRound();
  }

  private beginRound(): void {
    this.roundFirst = this.roundEnd;
    this.roundEnd = this.state.accountTimes.count;
    this.rounds += 1;
    this.beginFilters();
    this.phase = Phase.filter;
  }

  private beginFilters(): void {
    this.subBatch = 0;
    this.rowsAt = 0;
    this.limit = 0;
  }

  private get newAccounts(): number {
    return this.state.accountTimes.count - this.roundEnd;
  }

  /** Whether `visit` completes the answer. Otherwise `step` continues after it. */
  get endsInLine(): boolean {
    return !this.brings;
  }

  /** Works for one slice. */
  step(): number {
    if (this.brings) {
      if (this.subBatch < this.subBatches) return Progress.line;
      this.brings = false;
      this.brought = true;
      this.phase = Phase.chosen;
    }
    this.scan.beginSlice();
    const progress = this.chooseAll();
    if (progress !== Progress.done) return progress;
    if (this.newAccounts > newInLineMax && this.rounds < roundsMax) {
      this.beginRound();
      return Progress.more;
    }
    if (!this.brought && !this.state.accounts.complete) {
      this.brings = true;
      this.beginCopies();
    }
    return Progress.line;
  }

  /**
   * Runs between two ops, after `Progress.line`. Returns true when ops may continue. Otherwise it calls back later, and
   * the caller must call it again.
   */
  visit(): boolean {
    if (this.brings) return this.copyChunks();
    if (this.phase < Phase.ask) {
      if (this.phase === Phase.chosen && this.newAccounts > 0) this.beginRound();
      this.scan.rows.stepsLeft = Number.POSITIVE_INFINITY;
      if (this.chooseAll() !== Progress.done) return false;
      this.beginCopies();
    }
    return this.copyChunks();
  }

  private beginCopies(): void {
    this.beginFilters();
    this.readFilter();
    this.copied = 0;
    this.phase = Phase.ask;
  }

  /** Continues the round. */
  private chooseAll(): number {
    const { scan } = this;
    for (;;) {
      switch (this.phase) {
        case Phase.filter:
          if (this.subBatch === this.subBatches) {
            this.phase = Phase.chosen;
            return Progress.done;
          }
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
          scan.begin(this.roundFirst, this.roundEnd - 1);
          this.phase = Phase.choose;
          break;
        case Phase.choose: {
          const progress = this.choose();
          if (progress !== Progress.done) return progress;
          this.endFilter();
          break;
        }
        default:
          return Progress.done;
      }
    }
  }

  /** Reads the sub-batch's filter. Returns false if it cannot match any more accounts. */
  private readFilter(): boolean {
    const { operation, words, wordAt } = this.request;
    if (this.subBatch === this.subBatches) return false;
    const { filter } = this.scan;
    const valid = filter.readQueryFilter(
      words,
      wordAt + this.subBatch * (operationEventSize[operation]! / 4),
    );
    this.limit = valid ? Math.min(filter.limit, resultMax(operation, messageBodySizeMax)) : 0;
    assert(this.rowsAt + this.limit <= chosenMax, "the reply fits a message");
    this.found = 0;
    // Later accounts come first in a descending reply, and last in an ascending one.
    return this.limit > 0 && (filter.reversed || this.counts[this.subBatch]! < this.limit);
  }

  private endFilter(): void {
    this.rowsAt += this.limit;
    this.subBatch += 1;
    this.phase = Phase.filter;
  }

  private openCursors(): boolean {
    const { filter, conditions, rows } = this.scan;
    this.looksAtRows = this.state.accounts.complete;
    conditions.add(filter, rows);
    if (this.looksAtRows) rows.leaveOutLong();
    return true;
  }

  /** Chooses the sub-batch's accounts, resuming where it stopped. */
  private choose(): number {
    const { scan } = this;
    scan.refresh(this.looksAtRows !== this.state.accounts.complete);
    while (this.takesMore()) {
      const row = scan.next();
      const progress = progressOf(row);
      if (progress !== null) return progress;
      if (!this.looksAtRows || this.matches(row)) this.take(row);
    }
    return Progress.done;
  }

  private matches(row: number): boolean {
    const { state } = this;
    return this.scan.filter.attributesMatch(state.accountWords(row), state.accountAt(row));
  }

  private takesMore(): boolean {
    return (this.scan.filter.reversed ? this.found : this.counts[this.subBatch]!) < this.limit;
  }

  private take(row: number): void {
    const { rows, rowsAt, subBatch } = this;
    const count = this.counts[subBatch]!;
    if (this.scan.filter.reversed) {
      const at = rowsAt + this.found;
      const kept = Math.min(count, this.limit - 1);
      if (count > this.found) rows.copyWithin(at + 1, at, rowsAt + kept);
      rows[at] = row;
      this.found += 1;
      this.counts[subBatch] = kept + 1;
    } else {
      rows[rowsAt + count] = row;
      this.counts[subBatch] = count + 1;
    }
  }

  /** Copies the chosen accounts, in chunks if not all are in memory. With `brings`, only loads the next chunk. */
  private copyChunks(): boolean {
    const { state, reply, onFetched, brings } = this;
    const { accounts } = state;
    while (this.subBatch < this.subBatches) {
      const count = this.counts[this.subBatch]!;
      const end = Math.min(count, this.copied + chunkRows);
      if (this.phase === Phase.ask) {
        this.phase = Phase.copy;
        if (!accounts.complete) {
          for (let at = this.copied; at < end; at += 1) accounts.want(this.rows[this.rowsAt + at]!);
        }
      }
      if (onFetched !== null && !state.bring(onFetched)) return false;
      for (let at = this.copied; at < end && !brings; at += 1) {
        const row = this.rows[this.rowsAt + at]!;
        reply.copy(state.accountWords(row), state.accountAt(row));
      }
      this.store.release();
      this.phase = Phase.ask;
      this.copied = end;
      if (end === count) {
        if (!brings) reply.endSubBatch();
        this.endFilter();
        this.phase = Phase.ask;
        this.copied = 0;
        this.readFilter();
      }
      if (brings && count > 0) return true;
    }
    return true;
  }
}
