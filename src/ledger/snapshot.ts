/**
 * The ledger's trailer in a checkpoint: the state that no table holds.
 *
 *   word 0 version   1 pulse_next   3 the row of the pulse's position
 *   5 transfers before the expiry index   6 those of them that can still expire   7 a lower bound of their rows
 *   with books: 8 the time of their newest record   10 their next deadline   12 its row   14 `lastHead`
 *
 * Words 5 and 7 count from the table's first row. Without an expiry index, words 3 to 7 are zero.
 * The top bit of word 15 is `awaitsCopies`.
 */
import { copyWords } from "../core/copy-words.ts";
import type { FormatLevel } from "../core/format-level.ts";
import { u64ReadNumber, u64WriteNumber, wordRange } from "../core/u128.ts";
import type { LedgerState } from "./ledger-state.ts";

export function snapshotWords(level: FormatLevel): number {
  return level.keepsBooks ? 16 : 8;
}

const pulseNextAt = 1;
const pulseRowAt = 3;
const queueEndAt = 5;
const queueCountAt = 6;
const queueFirstAt = 7;
const lastRecordAt = 8;
const nextDeadlineAt = 10;
const nextRowAt = 12;
const lastHeadAt = 14;
const awaitsCopiesBit = 1 << 31;

export function writeSnapshot(
  state: LedgerState,
  level: FormatLevel,
  target: Uint32Array,
  at: number,
): void {
  target.fill(0, at, at + snapshotWords(level));
  target[at] = level.ledgerSnapshotVersion;
  target.set(state.pulseNext, at + pulseNextAt);
  if (!level.indexesExpiries) return;
  u64WriteNumber(target, at + pulseRowAt, state.pulseRow);
  target[at + queueEndAt] = state.queued.end;
  target[at + queueCountAt] = state.expiryQueue.count;
  target[at + queueFirstAt] = state.queued.first;
  if (!level.keepsBooks) return;
  target.set(state.bookTimes.lastRecord, at + lastRecordAt);
  target.set(state.bookTimes.nextDeadline, at + nextDeadlineAt);
  u64WriteNumber(target, at + nextRowAt, state.bookTimes.nextRow);
  u64WriteNumber(target, at + lastHeadAt, state.bookTimes.lastHead);
  if (state.awaitsCopies) target[at + lastHeadAt + 1]! |= awaitsCopiesBit;
}

/** Returns false and changes nothing if the snapshot is malformed, or does not fit the level and the tables. */
export function readSnapshot(
  state: LedgerState,
  level: FormatLevel,
  source: Uint32Array,
  at: number,
): boolean {
  if (at + snapshotWords(level) > source.length) return false;
  if (source[at] !== level.ledgerSnapshotVersion) return false;
  const { transfers } = state;
  // The upper word first: a number holds only 53 bits.
  if (source[at + pulseRowAt + 1]! > level.transfersMax / 2 ** 32) return false;
  const pulseRow = u64ReadNumber(source, at + pulseRowAt);
  const end = source[at + queueEndAt]!;
  const count = source[at + queueCountAt]!;
  const first = source[at + queueFirstAt]!;
  if (!level.indexesExpiries && (pulseRow > 0 || end > 0)) return false;
  if (pulseRow > transfers.count) return false;
  if (first + count > end || transfers.firstRow + end > transfers.count) return false;
  state.pulseNext[0] = source[at + pulseNextAt]!;
  state.pulseNext[1] = source[at + pulseNextAt + 1]!;
  state.pulseRow = pulseRow;
  state.queued = { first, end, count };
  if (!level.keepsBooks) return true;
  copyWords(state.bookTimes.lastRecord, 0, source, at + lastRecordAt, 2);
  copyWords(state.bookTimes.nextDeadline, 0, source, at + nextDeadlineAt, 2);
  state.bookTimes.nextRow = u64ReadNumber(source, at + nextRowAt);
  const high = source[at + lastHeadAt + 1]!;
  state.bookTimes.lastHead = (high & ~awaitsCopiesBit) * wordRange + source[at + lastHeadAt]!;
  state.awaitsCopies = (high & awaitsCopiesBit) !== 0;
  return true;
}
