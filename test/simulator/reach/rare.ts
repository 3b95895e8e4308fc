/**
 * Situations that a release's seeds reach seldom or never, each with the file of a test that leads there. A test checks
 * that nothing stands here which does not exist any more.
 */
export const rare: Readonly<Record<string, string>> = {
  // Only a warning. The few seeds that reach it repeat it, so its count swings with every change of timing.
  "BlockRepair.logStuck": "test/replica/block-repair.test.ts",
  "CheckpointFetching.pin: no": "test/consensus/without-vote.test.ts",
  "RepairQueue.isWriting: yes": "test/storage/repair.test.ts",
  "RepairQueue.leaveLine": "test/storage/repair-line.test.ts",
  "RepairQueue.offer: no": "test/storage/repair.test.ts",
  "RepairQueue.schedule: no": "test/storage/repair-line.test.ts",
  "NewLog.isOvertakenBy: yes": "test/consensus/commit-anchor.test.ts",
  "NewLog.supply: yes": "test/consensus/without-vote.test.ts",
  "PeerWatch.belongs: no": "test/consensus/odd-file.test.ts",
  "PeerWatch.hasDiverged: yes": "test/consensus/peer-watch.test.ts",
  "PeerWatch.hasOtherHistory: yes": "test/consensus/peer-watch.test.ts",
  "PeerWatch.isStranger: yes": "test/consensus/strays.test.ts",
  "PeerFormats.isOdd": "test/consensus/odd-format.test.ts",
  "PeerWatch.mayLeaveFor: no": "test/consensus/peer-watch.test.ts",
  "PeerFormats.oddText": "test/consensus/odd-format.test.ts",
  // Only `status` and the metrics ask, and neither is simulated.
  "PeerWatch.refusalOf": "test/consensus/returning-files.test.ts",
  "PeerWatch.stopIfOdd": "test/consensus/odd-file.test.ts",
  "PeerFormats.alarmText": "test/consensus/odd-format.test.ts",
  "PeerFormats.accepts: no": "test/consensus/odd-format.test.ts",
  "PeerFormats.verdict": "test/consensus/odd-format.test.ts",
  "PeerWatch.nameStranger": "test/consensus/odd-file.test.ts",
  // Its callers have already checked the checkpoint, so it refuses only a faulty message.
  "StateSync.beginOpening: no": "test/consensus/view-change.test.ts",
  "StateSync.canWait: yes": "test/consensus/view-change.test.ts",
  "StateSync.mustKeepCheckpoint": "test/consensus/without-vote.test.ts",
  "StateSync.mustKeepCheckpoint: no": "test/consensus/checkpoint-fetching.test.ts",
  "StateSync.mustKeepCheckpoint: yes": "test/consensus/without-vote.test.ts",
  "StateSync.onCheckpointWhileOpening": "test/consensus/last-copies.test.ts",
  "StateSync.move: no": "test/consensus/view-change.test.ts",
  "ViewChange.lags: yes": "test/consensus/view-change.test.ts",
  "a quorum lacks a prepare, and waits for the other replicas":
    "test/consensus/without-vote.test.ts",
  // A seed books about a hundred entries. That test runs the same workload until it has met each of these.
  "books: branch reaches its name's limit": "test/books/model.test.ts",
  "books: count lacks room": "test/books/model.test.ts",
  "books: forced below a frozen name": "test/books/model.test.ts",
  "books: forced past a name's sum": "test/books/model.test.ts",
  "books: item is refunded again after a bounce": "test/books/model.test.ts",
  "books: limit counts again": "test/books/model.test.ts",
  "books: old field keeps its meaning": "test/books/model.test.ts",
  "books: refused above its target": "test/books/model.test.ts",
  "books: refused as short": "test/books/model.test.ts",
  "books: refused by a name's sum after its list moved it": "test/books/model.test.ts",
  "books: reversal of an old bounce": "test/books/model.test.ts",
  // Each needs one exact level, which few old logs with books have.
  "books: marked below level 6": "test/releases/lockstep-level-6.test.ts",
  "books: side below level 7": "test/releases/lockstep-level-7.test.ts",
  "create_transfers: imported_event_timestamp_must_postdate_debit_account":
    "test/ledger/status-codes.test.ts",
  "create_transfers: overflows_credits": "test/ledger/status-codes.test.ts",
  "damage after a clean stop: the server refuses to start": "test/simulator/clean-stops.test.ts",
  // Almost only with one replica: a cluster clamps the aimed clock to its agreed time.
  "edge: a pulse has the very time of an expiry": "test/simulator/canaries/finding.test.ts",
  "edge: settled a nanosecond before its expiry": "test/ledger/expiry-edge.test.ts",
  "edge: settled at the very time of its expiry": "test/ledger/expiry-edge.test.ts",
  "eviction: clientReleaseTooLow": "test/interop/sessions.test.ts",
  "eviction: invalidRequestBodySize": "test/interop/sessions.test.ts",
  "eviction: sessionTooLow": "test/interop/sessions.test.ts",
  "journal of a replica alone: fatal": "test/wal/journal-recovery.test.ts",
  "journal of a replica alone: hole": "test/wal/journal-crash.test.ts",
  "journal of one of several: cut": "test/wal/journal-recovery.test.ts",
  "journal: an op beyond the end of the log is removed": "test/wal/journal-recovery.test.ts",
  "journal: an op beyond what can be committed is removed": "test/wal/journal-recovery.test.ts",
  // The warning of `BlockRepair.logStuck`.
  "log: a block is long in coming": "test/replica/block-repair.test.ts",
  // Usually its followers miss its heartbeats first.
  "log: a primary gives way for its processor": "test/consensus/sick-primary.test.ts",
  "log: more blocks are damaged than are named": "test/replica/block-repair.test.ts",
  // Only seeds with an aimed clock get there. They must still reach a crossing by any number of expiries.
  "pulse: five or more expiries cross a multiple of 2^32 ns": "test/ledger/expiry-edge.test.ts",
  "queryAccounts: finds more than 100": "test/ledger/queries.test.ts",
};
