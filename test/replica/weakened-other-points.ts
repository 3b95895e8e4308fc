/**
 * Points that a crash alone does not show: what headers prove, what an idle replica and a clean stop have
 * finished, and what a new file must be.
 */
import { type Point, weak } from "./weakened-point.ts";
import * as change from "./weakened-replica.ts";

/**
 * A redundant header proves that a prepare was whole: what no crash alone needs. These trials also
 * flip a bit of the newest prepare whose header had landed before the crash.
 */
export const headerPoints: readonly Point[] = [
  {
    where: "wal/header-ring.ts",
    holds: "a header sector is written durably",
    instead: "volatile",
    io: [weak("header", "undurable")],
    seeds: 12,
  },
  {
    where: "wal/header-ring.ts",
    holds: "a header counts as written when its sector write completes",
    instead: "when its write is submitted",
    io: [weak("header", "late")],
    seeds: 12,
  },
  {
    where: "wal/header-ring.ts",
    holds: "writes to one header sector are serialized",
    instead: "two at a time",
    replica: change.headerSectorsOverlap,
    seeds: 24,
  },
];

/**
 * Trials that leave the replica alone for two ticks, cut the power, and flip a bit of the newest
 * prepare.
 */
export const idlePoints: readonly Point[] = [
  {
    where: "wal/header-ring.ts",
    holds: "a header is buffered for at most two ticks",
    instead: "until its sector is full",
    replica: change.ticksNotHeard,
    seeds: 24,
  },
  {
    where: "wal/header-ring.ts",
    holds: "a sector is flushed two ticks after its first header",
    instead: "after its latest",
    replica: change.waitBeginsAnew,
    seeds: 12,
    redundant:
      "each header that restarts the timer belongs to a prepare that vouches for earlier ones",
  },
  {
    where: "wal/header-ring.ts",
    holds: "a sector's last header triggers a flush",
    instead: "buffered",
    replica: change.lastHeaderWaits,
    seeds: 12,
    redundant: "the second tick flushes it anyway",
  },
];

/** Trials that stop the replica, cut the power, and flip a bit of the newest prepare. */
export const stopPoints: readonly Point[] = [
  {
    where: "wal/journal.ts",
    holds: "a clean stop waits for all headers",
    instead: "no wait",
    replica: change.stopNotAwaited,
    seeds: 24,
  },
  {
    where: "wal/journal.ts",
    holds: "a clean stop flushes buffered headers",
    instead: "not flushed",
    replica: change.stopEndsNoWait,
    seeds: 24,
  },
  {
    where: "wal/journal.ts",
    holds: "headers of prepares that complete during a clean stop are not buffered",
    instead: "buffered",
    replica: change.waitDuringStop,
    seeds: 24,
  },
  {
    where: "wal/header-ring.ts",
    holds: "a buffered header does not count as written",
    instead: "counted as written",
    replica: change.waitingTakenForWritten,
    seeds: 12,
    redundant: "a clean stop flushes all headers",
  },
  {
    where: "both",
    holds: "a clean stop flushes headers, and a buffered header does not count as written",
    instead: "not flushed, counted as written",
    replica: (parts) => {
      change.stopEndsNoWait(parts);
      change.waitingTakenForWritten(parts);
    },
    seeds: 24,
  },
  {
    where: "wal/journal.ts",
    holds: "a clean stop syncs the file",
    instead: "not synced",
    io: [weak("journal: flush", "dropped")],
    seeds: 3,
    redundant: "every prepare and header write is already durable",
  },
];

/** Formatting, over the file of an earlier replica of the same cluster. */
export const formatPoints: readonly Point[] = [
  {
    where: "wal/format.ts",
    holds: "format first clears the superblock zone durably",
    instead: "volatile",
    io: [weak("format: clear", "undurable")],
    seeds: 60,
  },
  {
    where: "wal/format.ts",
    holds: "the superblock zone is cleared before slots are written",
    instead: "concurrently",
    io: [weak("format: clear", "late")],
    seeds: 60,
  },
  {
    where: "wal/format.ts",
    holds: "slots are written before the sync",
    instead: "concurrently",
    io: [weak("format: slots", "late")],
    seeds: 24,
  },
  {
    where: "wal/format.ts",
    holds: "the header ring is written before the sync",
    instead: "concurrently",
    io: [weak("format: header ring", "late")],
    seeds: 24,
  },
  {
    where: "wal/format.ts",
    holds: "the file is synced before the superblock is written",
    instead: "not synced",
    io: [weak("format: sync", "dropped")],
    seeds: 24,
  },
  {
    where: "wal/format.ts",
    holds: "the superblock is written after the sync",
    instead: "concurrently",
    io: [weak("format: sync", "early")],
    seeds: 60,
  },
  {
    where: "wal/format.ts",
    holds: "the first superblock's copies are durable",
    instead: "volatile",
    io: [weak("format: superblock", "undurable")],
    seeds: 24,
  },
];
