/**
 * Deliberate mistakes, switched on by name, that the simulator must find: each changes one method
 * of a composed replica. A checker that has never caught anything proves nothing.
 *
 * Seeds miss bugs in situations that the faults and the workload rarely or never produce. A test builds each such
 * situation instead (`hasOwnTest`). The paths are relative to test/:
 *
 *   window-outlives-session      consensus/windows.test.ts
 *     An eviction comes just ahead of a window in the log.
 *   sync-claims-log-view         simulator/canaries/opening-sync.test.ts
 *     A crash in an election is followed by damage to an outdated checkpoint.
 *   higher-view-wins             consensus/damaged-journal.test.ts
 *     A later view brings back an op that the view before had replaced in one replica's journal.
 *   report-stale-header          consensus/damaged-journal.test.ts
 *     A new primary knows too few headers of its log to cover its own truncated op.
 *   sync-unguarded               consensus/without-vote.test.ts
 *     An undamaged replica is stuck for 5 s, while the third one has an older checkpoint.
 *   abandoning-has-no-vote       consensus/full-and-needed.test.ts
 *     An election happens while a full disk stalls a state sync.
 *   the primary's, in expiry.ts  consensus/overdue-holds.test.ts
 *     They need thousands of overdue lines, or a count of round trips because the results stay right.
 *
 * The exhaustive searches find the second to fourth of these too. Three more bugs have only a test:
 * - A late or repeated message counts for a later round of reads (consensus/read-rounds.test.ts).
 * - The fast path's overflow guard omits pending balances near 2^128 (ledger/status-codes.test.ts).
 * - An expiry above 104 days is rounded to a double (ledger/expiry-edge.test.ts).
 *
 * Some bugs have no canary because another rule masks them:
 * - Counting acknowledgements by op alone does no harm, because a view has one prepare per op.
 * - Live slots are never overwritten, because the log never gets that far ahead.
 * - Repair never accepts a wrong prepare, because correct peers never send one.
 * - A state sync could fetch nothing, because blocks are repaired on use.
 */
import type { Queue } from "../../../src/client/queue.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { NewLog } from "../../../src/consensus/view/new-log.ts";
import type { Journal } from "../../../src/wal/journal.ts";
import type { RecoveryPatch } from "../checkers/after-power-cut.ts";
import type { Place } from "../place.ts";
import type { Simulation } from "../simulation.ts";
import type { SwarmOverrides } from "../swarm.ts";

export interface CanaryContext {
  readonly place: Place;
  readonly simulation: Simulation;
}

export interface Canary {
  readonly name: string;
  /** The mistake, in one clause. */
  readonly what: string;
  /** The message of the checker that must find it. Without one, any checker or assertion may. */
  readonly objection?: RegExp;
  /** Fewest replicas with which it can show. */
  readonly replicasMin: number;
  /** Ordinary seeds rarely reach its situation, so the search uses seeds of this kind. */
  readonly overrides?: SwarmOverrides;
  /** Seeds find it too rarely, so a test builds its situation, and `--canaries` tries it only by name. */
  readonly hasOwnTest?: true;
  /** Called for every incarnation of every replica, before it opens its file. */
  install(parts: ReplicaParts, context: CanaryContext): void;
  /** The same bug in the recoveries that the checkers imagine (checkers/after-power-cut.ts). */
  readonly recovery?: RecoveryPatch;
  /** The same bug in the elections that they imagine (checkers/votes-now.ts). */
  installChoice?(newLog: NewLog): void;
  /** Called for every client that a program makes, before it has connected. */
  installClient?(client: Queue): void;
}

/** A bug in a cluster member's journal, in real recoveries and in imagined ones. */
export function inJournal(name: string, what: string, patch: (journal: Journal) => void): Canary {
  const install: Canary["install"] = ({ journal }) => patch(journal);
  return { name, what, replicasMin: 3, install, recovery: { journal: patch } };
}

/** A bug in the choice of a new log, in real elections and in imagined ones. */
export function inChoice(name: string, what: string, patch: (log: NewLog) => void): Canary {
  const install: Canary["install"] = ({ replica }) => patch(replica.viewChange["newLog"]);
  return { name, what, replicasMin: 3, install, installChoice: patch };
}

/** Calls back later, unless the process has died by then. */
export function later(context: CanaryContext, callback: () => void): void {
  const { place, simulation } = context;
  const { generation } = place;
  simulation.callbacks.after(0, () => {
    if (generation === place.generation) callback();
  });
}
