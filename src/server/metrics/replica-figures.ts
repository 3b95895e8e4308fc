/**
 * The metrics that are read from a replica: one table row for each, with its name, its help text and how to read it.
 * scripts/operating-tables.mjs lists them in docs/operating/monitoring.md.
 *
 * Invariants:
 * - Reading changes nothing, and works in every status of the replica, also while it opens and after it has stopped.
 * - Labels take their values from fixed sets, never from clients, and no metric shows an id or an amount.
 */
import { CloseCause, DropCause } from "../../bus/causes.ts";
import { type Health, isOpen } from "../../consensus/health.ts";
import type { ReplicaParts } from "../../consensus/open-replica.ts";
import type { Counters } from "../../core/counters.ts";
import { blockSize, tickMs } from "../../core/limits.ts";
import { wordRange } from "../../core/u128.ts";
import type { IoStats } from "../../io/io.ts";
import type { Definition, Reading } from "../../service/metrics/registry.ts";
import { prepareHeader } from "../../wire/header.ts";
import { ailments, refusalCauses } from "../../wire/status-message.ts";

export interface Figure<Source> extends Definition {
  readonly read: (source: Source) => Reading;
}

/** What restarts at zero when the replica reopens. */
export interface Counts {
  readonly counters: Counters;
  readonly io: IoStats;
  /** Found by the scrubber of a cluster of one. */
  readonly blocksLost: number;
}

export interface Position {
  readonly health: Health;
  readonly parts: ReplicaParts;
}

function byLabel(label: string, values: Readonly<Record<string, number>>): Reading {
  return Object.entries(values).map(([name, value]) => [{ [label]: name }, value]);
}

function byCause(causes: Readonly<Record<string, number>>, counts: Float64Array): Reading {
  return Object.entries(causes).map(([name, index]) => [
    { cause: name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`) },
    counts[index]!,
  ]);
}

function byCache({ storage }: Counters, outcome: "hits" | "misses"): Reading {
  const { blockCache, partCache, rowCache } = storage;
  const values = { block: blockCache[outcome], part: partCache[outcome], row: rowCache[outcome] };
  return byLabel("cache", values);
}

export const counterFigures: readonly Figure<Counts>[] = [
  {
    name: "pacioli_requests_not_queued_total",
    help: "Requests that this replica did not queue, by what it did instead.",
    labels: ["outcome"],
    read: ({ counters: { requests } }) =>
      byLabel("outcome", {
        dropped: requests.dropped,
        evicted: requests.evictions,
        forwarded: requests.forwarded,
        repeated: requests.repeated,
      }),
  },
  {
    name: "pacioli_queue_wait_seconds_total",
    help: "Time for which the first request in the primary's queue has waited, sampled every 10 ms.",
    labels: ["reason"],
    read: ({ counters }) => secondsByReason(counters.waitTicks),
  },
  {
    name: "pacioli_read_wait_seconds_total",
    help: "Time for which the oldest read on this member has waited, sampled every 10 ms.",
    labels: ["reason"],
    read: ({ counters }) => secondsByReason(counters.readWaitTicks),
  },
  {
    name: "pacioli_refusals_total",
    help: "Connections and requests that were not let in.",
    labels: ["cause"],
    read: ({ counters: { refusals, bus } }) =>
      byLabel("cause", { ...refusals, full: bus.refused + bus.closes[CloseCause.limit]! }),
  },
  {
    name: "pacioli_files_refused_total",
    help: "Data files of peers that were refused as replaced, copied or out of date.",
    read: ({ counters }) => counters.replica.filesRefused,
  },
  {
    name: "pacioli_cache_hits_total",
    help: "Lookups that a cache answered.",
    labels: ["cache"],
    read: ({ counters }) => byCache(counters, "hits"),
  },
  {
    name: "pacioli_cache_misses_total",
    help: "Lookups that a cache could not answer.",
    labels: ["cache"],
    read: ({ counters }) => byCache(counters, "misses"),
  },
  {
    name: "pacioli_account_pages_read_total",
    help: "Pages that were read from disk because the account cache lacked them.",
    read: ({ counters }) => counters.storage.pagesFetched,
  },
  {
    name: "pacioli_blocks_damaged_total",
    help: "Blocks of the data file that were found damaged.",
    read: ({ counters, blocksLost }) => counters.blockRepair.damaged + blocksLost,
  },
  {
    name: "pacioli_blocks_repaired_total",
    help: "Damaged blocks that a peer supplied.",
    read: ({ counters }) => counters.blockRepair.repaired,
  },
  {
    name: "pacioli_scrub_damage_total",
    help: "Places outside the grid that the scrubber found damaged.",
    labels: ["zone"],
    read: ({ counters }) => byLabel("zone", counters.scrub),
  },
  {
    name: "pacioli_blocks_synced_total",
    help: "Blocks that a peer supplied for a state sync.",
    read: ({ counters: { blockRepair } }) => blockRepair.received - blockRepair.repaired,
  },
  {
    name: "pacioli_connections_closed_total",
    help: "Connections of clients and peers that have ended.",
    labels: ["cause"],
    read: ({ counters }) => byCause(CloseCause, counters.bus.closes),
  },
  {
    name: "pacioli_messages_dropped_total",
    help: "Messages that were neither delivered nor sent.",
    labels: ["cause"],
    read: ({ counters }) => byCause(DropCause, counters.bus.drops),
  },
  {
    name: "pacioli_io_operations_total",
    help: "Successful operations on the data file and on sockets.",
    labels: ["kind"],
    read: ({ io }) =>
      byLabel("kind", {
        read: io.reads,
        write: io.writes,
        sync: io.syncs,
        receive: io.receives,
        send: io.sends,
        accept: io.accepts,
        connect: io.connects,
      }),
  },
  {
    name: "pacioli_io_bytes_total",
    help: "Bytes of those operations.",
    labels: ["kind"],
    read: ({ io }) =>
      byLabel("kind", {
        read: io.readBytes,
        write: io.writeBytes,
        receive: io.receiveBytes,
        send: io.sendBytes,
      }),
  },
  {
    name: "pacioli_io_system_calls_total",
    help: "System calls that the I/O backend has made.",
    read: ({ io }) => io.systemCalls,
  },
];

/** A replica that is opening knows only the position of its checkpoint. */
function ifOpen(read: (parts: ReplicaParts) => number): Figure<Position>["read"] {
  return ({ parts }) => (isOpen(parts.replica) ? read(parts) : null);
}

export const gaugeFigures: readonly Figure<Position>[] = [
  { name: "pacioli_view", help: "The replica's view.", read: ({ health }) => health.view },
  {
    name: "pacioli_leader_index",
    help: "Index of the primary that the replica follows or is.",
    read: ({ health: { role, view, replicaCount } }) =>
      role === "none" ? null : view % replicaCount,
  },
  {
    name: "pacioli_ailment",
    help: "1 for what has made the replica slow within the last 30 s.",
    labels: ["cause"],
    read: ({ health }) => ailments.map((cause) => [{ cause }, Number(cause === health.ailment)]),
  },
  {
    name: "pacioli_head_op",
    help: "The last op of the replica's log.",
    read: ({ health }) => health.op,
  },
  {
    name: "pacioli_executed_op",
    help: "The last op that the replica has executed.",
    read: ({ health }) => health.commit,
  },
  {
    name: "pacioli_lag_ops",
    help: "Ops that the replica knows to be committed and has not executed.",
    read: ({ health }) => health.lag,
  },
  {
    name: "pacioli_peer_lag_ops",
    help: "Committed ops that a peer has not executed.",
    labels: ["peer"],
    read: ({ health }) =>
      health.peers.flatMap(({ replica, lag }) => (lag === null ? [] : [[{ peer: replica }, lag]])),
  },
  {
    name: "pacioli_peer_reachable",
    help: "1 if a peer is connected and answers.",
    labels: ["peer"],
    read: ({ health }) =>
      health.peers.map(({ replica, reachable }) => [{ peer: replica }, Number(reachable)]),
  },
  {
    name: "pacioli_peer_file_refused",
    help: "1 for ten minutes after a data file of a peer was refused.",
    labels: ["peer", "cause"],
    read: ({ health: { peers, refusedFiles } }) =>
      peers.flatMap(({ replica: peer }) => {
        const refused = refusedFiles.find(({ replica }) => replica === peer)?.cause;
        return refusalCauses.map((cause) => [{ peer, cause }, Number(cause === refused)] as const);
      }),
  },
  {
    name: "pacioli_peer_clock_offset_seconds",
    help: "How far a reachable peer's clock is ahead of this machine's.",
    labels: ["peer"],
    read: ({ health, parts }) =>
      health.peers.flatMap(({ replica, reachable }) => {
        const offsetNs = parts.replica.clock.lastOffsetsNs[replica]!;
        return reachable && !Number.isNaN(offsetNs) ? [[{ peer: replica }, offsetNs / 1e9]] : [];
      }),
  },
  {
    name: "pacioli_sessions",
    help: "Client sessions.",
    read: ifOpen(({ sessions }) => sessions.count),
  },
  {
    name: "pacioli_sessions_connected",
    help: "Sessions whose client is connected to any member.",
    read: ifOpen(({ replica }) => replica.presence.connectedCount),
  },
  {
    name: "pacioli_sessions_max",
    help: "Sessions from which a new client takes the place of another.",
    read: ({ parts }) => parts.sessions.clientsMax,
  },
  {
    name: "pacioli_checkpoint_age_ops",
    help: "Ops executed since the durable checkpoint, which a restart replays.",
    read: ({ health }) => health.commit - health.checkpoint,
  },
  {
    name: "pacioli_checkpoint_timestamp_seconds",
    help: "Unix time of the last op in the durable checkpoint.",
    read: ({ health, parts: { superblock } }) => {
      if (health.checkpoint === 0) return null;
      const at = prepareHeader.word.timestamp;
      const header = superblock.checkpointHeader;
      return (header[at + 1]! * wordRange + header[at]!) / 1e9;
    },
  },
  {
    name: "pacioli_format_level",
    help: "The ledger's format level.",
    read: ({ health }) => health.level,
  },
  {
    name: "pacioli_copy_unfinished",
    help: "1 while a move or an import has not finished, so that plain holds do not expire.",
    read: ifOpen(({ stateMachine }) => Number(stateMachine.awaitsCopies)),
  },
  {
    name: "pacioli_books",
    help: "Books in the ledger.",
    read: ifOpen(({ stateMachine }) => stateMachine.bookUsage.count),
  },
  {
    name: "pacioli_books_max",
    help: "The most books that the format level allows.",
    read: ifOpen(({ stateMachine }) => stateMachine.bookUsage.max),
  },
  {
    name: "pacioli_charts_bytes",
    help: "JSON of the newest charts of all books.",
    read: ifOpen(({ stateMachine }) => stateMachine.bookUsage.chartsBytes),
  },
  {
    name: "pacioli_charts_limit_bytes",
    help: "The most that the format level allows for those charts.",
    read: ifOpen(({ stateMachine }) => stateMachine.bookUsage.chartsBytesMax),
  },
  {
    name: "pacioli_grid_used_bytes",
    help: "Blocks in use in the data file.",
    read: ifOpen(({ storage }) => storage.grid.freeSet.acquiredCount * blockSize),
  },
  {
    name: "pacioli_grid_limit_bytes",
    help: "The most that the format level allows for blocks.",
    read: ifOpen(({ storage }) => storage.settings.level.gridBlocksMax * blockSize),
  },
  {
    name: "pacioli_blocks_unrepaired",
    help: "Damaged blocks that no peer has supplied.",
    read: ({ parts }) => parts.blockRepair?.blocksDamaged ?? parts.scrubSchedule.blocksDamaged,
  },
  {
    name: "pacioli_scrub_age_seconds",
    help: "Time since the scrubber began its last complete pass. Absent until one has ended.",
    read: ({ parts }) => parts.scrubSchedule.ageSeconds,
  },
];

function secondsByReason(ticks: Readonly<Record<string, number>>): [{ reason: string }, number][] {
  return Object.entries(ticks).map(([reason, count]) => [{ reason }, (count * tickMs) / 1000]);
}
