/**
 * Chooses the pending transfers that a pulse expires, by (time of expiry, row), and the position of the next pulse
 * (docs/protocol/operations.md §12.2). It merges two sources:
 *
 * - the queue, all of whose transfers are still pending;
 * - the expiry index, from the position on. It keeps the entries of resolved transfers, so each entry's status is
 *   loaded. A pulse examines at most `pulseEntriesMax` entries.
 *
 * The walk stops at the first pending transfer that it does not take, or at the first entry that it may not examine.
 * That is the next position. The walk passes resolved entries even if they are not due yet, so they cause one pulse per
 * `pulseEntriesMax` entries. The result does not depend on how the entries are divided into chunks.
 */
import { u64CompareAt } from "../core/u128.ts";
import { pulseExpiryMax } from "../protocol/operations.ts";
import { PendingStatus } from "../protocol/records.ts";
import type { LedgerState } from "./ledger-state.ts";
import { type LedgerStore, type RangeCursor, unread } from "./store.ts";

/** `pulse_next` when nothing will expire: later than any time. */
const never = Uint32Array.of(0xffff_ffff, 0xffff_ffff);

/** Entries whose statuses are loaded together. Chunks grow, so that a short walk loads few pages. */
const chunkFirst = 16;
const chunkMax = 2048;

export class DueTransfers {
  readonly rows = new Float64Array(pulseExpiryMax);
  count = 0;
  /** The position of the next pulse. */
  readonly nextTime = new Uint32Array(2);
  nextRow = 0;

  /** The pulse's timestamp. */
  private readonly time = new Uint32Array(2);
  private readonly cursor: RangeCursor;
  private walking = false;
  private entriesLeft = 0;
  private readonly chunkRows = new Float64Array(chunkMax);
  private readonly chunkTimes = new Uint32Array(2 * chunkMax);
  private chunkCount = 0;
  private chunkLimit = 0;

  /** @param entriesMax - Replaces the level's `pulseEntriesMax`. */
  constructor(
    private readonly state: LedgerState,
    private readonly store: LedgerStore,
    private readonly entriesMax: number | undefined,
  ) {
    this.cursor = store.indexes.createRangeCursor();
  }

  begin(time: Uint32Array): void {
    const { state } = this;
    const { level } = this.store.settings;
    this.time.set(time);
    this.count = 0;
    if (state.awaitsCopies) {
      this.stopAt(state.pulseNext, 0, state.pulseRow);
      return;
    }
    if (!level.indexesExpiries) {
      this.finish();
      return;
    }
    this.walking = true;
    this.entriesLeft = this.entriesMax ?? level.pulseEntriesMax;
    this.chunkCount = 0;
    this.chunkLimit = chunkFirst;
    this.cursor.open(state.indexes.expiries, state.pulseNext, 0, state.pulseRow);
  }

  /** Returns false if it must wait. Call it again after the callback. */
  step(onFetched: () => void): boolean {
    const { cursor, store } = this;
    while (this.walking) {
      if (this.chunkCount > 0) {
        if (!store.bring(onFetched)) return false;
        this.examineChunk();
        store.release();
        continue;
      }
      // The entry after the last that may be examined is the next position.
      const limit = Math.min(this.chunkLimit, this.entriesLeft + 1);
      const count = cursor.take(this.chunkRows, this.chunkTimes, limit);
      if (count === unread) {
        if (!cursor.read(onFetched)) return false;
      } else if (count === 0) {
        this.finish();
      } else {
        this.wantStatuses(count);
      }
    }
    return true;
  }

  private wantStatuses(count: number): void {
    const { pendingStatus } = this.state;
    this.chunkCount = count;
    this.chunkLimit = Math.min(chunkMax, 2 * this.chunkLimit);
    if (pendingStatus.complete) return;
    for (let index = 0; index < count; index += 1) pendingStatus.want(this.chunkRows[index]!);
  }

  private examineChunk(): void {
    const { chunkRows, chunkTimes, chunkCount } = this;
    this.chunkCount = 0;
    for (let index = 0; index < chunkCount; index += 1) {
      const row = chunkRows[index]!;
      const at = 2 * index;
      // The queue wins a tie, because its rows are older.
      if (!this.takeQueued(chunkTimes, at)) return;
      const pending = this.state.pendingStatusOf(row) === PendingStatus.pending;
      if (this.entriesLeft === 0 || (pending && !this.mayTake(chunkTimes, at))) {
        this.stopAt(chunkTimes, at, row);
        return;
      }
      this.entriesLeft -= 1;
      if (pending) this.take(row);
    }
  }

  /** The index has no more entries. */
  private finish(): void {
    if (this.takeQueued(never, 0)) this.stopAt(never, 0, 0);
  }

  /** Takes the queue's transfers that expire at or before the time at limit[at]. False: the walk has stopped. */
  private takeQueued(limit: Uint32Array, at: number): boolean {
    const { expiryQueue: queue, transfers } = this.state;
    while (queue.topIsDue(limit, at)) {
      queue.copyTopTime(this.nextTime);
      if (!this.mayTake(this.nextTime, 0)) {
        this.stopAt(this.nextTime, 0, 0);
        return false;
      }
      this.take(transfers.firstRow + queue.topRow);
      queue.pop();
    }
    return true;
  }

  /** Whether the pulse expires a pending transfer with the time of expiry at time[at]. */
  private mayTake(time: Uint32Array, at: number): boolean {
    return this.count < pulseExpiryMax && u64CompareAt(time, at, this.time, 0) <= 0;
  }

  private take(row: number): void {
    this.rows[this.count] = row;
    this.count += 1;
    this.state.rowCache.want(row);
  }

  private stopAt(time: Uint32Array, at: number, row: number): void {
    this.nextTime[0] = time[at]!;
    this.nextTime[1] = time[at + 1]!;
    this.nextRow = row;
    this.walking = false;
  }
}
