/**
 * Assembles a replica over any I/O. The server passes a real backend and message bus; tests and the simulator pass
 * their own. Nothing here opens a file or a socket.
 */

import { MessagePool } from "../bus/message-pool.ts";
import { sendQueueReplicaLargeMax, sendQueueReplicaMax } from "../bus/send-queue.ts";
import { Checkpointer } from "../consensus/checkpointer.ts";
import { ClientSessions } from "../consensus/clients/client-sessions.ts";
import { keptLargeMax, keptSmallMax } from "../consensus/clients/kept-requests.ts";
import { TimedIo } from "../consensus/fitness/timed-io.ts";
import { type LevelOptions, levelLimits } from "../consensus/levels/level-options.ts";
import type { Meter } from "../consensus/meter.ts";
import type { ReplicaParts } from "../consensus/open-replica.ts";
import { extraReadsMax } from "../consensus/reads/waiting-reads.ts";
import { BlockRepair } from "../consensus/repair/block-repair.ts";
import {
  type ScrubPace,
  ScrubSchedule,
  scrubPaceDefault,
} from "../consensus/repair/scrub-schedule.ts";
import { ZoneScrubber } from "../consensus/repair/zone-scrubber.ts";
import { Replica } from "../consensus/replica.ts";
import type { ReplicaBus } from "../consensus/replica-bus.ts";
import type { ReplicaOptions } from "../consensus/replica-options.ts";
import { Counters } from "../core/counters.ts";
import { lossRemedy } from "../core/data-file-error.ts";
import {
  clientsMaxLimit,
  headerSize,
  messageSizeMax,
  pipelinePrepareMax,
  pipelineRequestQueueMax,
  replySlotSize,
} from "../core/limits.ts";
import type { LogDebug, LogProblem } from "../core/log.ts";
import { Prng } from "../core/prng.ts";
import type { ComputeIo, FileHandle, FileIo, Time } from "../io/io.ts";
import { StateMachine } from "../ledger/state-machine.ts";
import { loadAddon } from "../native/addon.ts";
import type { RowKernels } from "../native/kernels/row-kernels.ts";
import { accountRecord } from "../protocol/records.ts";
import { StorageEngine } from "../storage/engine.ts";
import { isReadFailure } from "../storage/grid/verified-read.ts";
import type { DamagedBlock, SparseMemory, StorageOptions } from "../storage/options.ts";
import {
  filterCacheBytesDefault,
  type RunOptions,
  writeBlocksDefault,
} from "../storage/runs/options.ts";
import { ClientReplies } from "../wal/client-replies.ts";
import { DataFileLayout, type FormatOptions } from "../wal/data-file.ts";
import { rootPrepareSize, scratchMemory, writeRootPrepare } from "../wal/headers.ts";
import { Journal } from "../wal/journal.ts";
import type { Superblock } from "../wal/superblock.ts";

/** How much memory a replica takes. Never part of the format. */
export interface MemoryOptions {
  /** Size of the cache for grid blocks that were read. Bytes. */
  readonly cacheGridBytes: number;
  /** Size of the cache for account pages and pending status pages. Bytes. */
  readonly cacheAccountsBytes: number;
  /** Budget for the filters of ids. Bytes. Default: `filterCacheBytesDefault`. */
  readonly cacheFiltersBytes?: number | undefined;
  /** Blocks per table that stay in memory after they were written. */
  readonly recentBlocks: number;
  /** Memory for copies of pages that change while a checkpoint writes them. Bytes. */
  readonly pageCopyBytes: number;
  /** Index blocks that may be built ahead of time or be on their way to disk. Default: `writeBlocksDefault`. */
  readonly runWriteBlocks?: number;
  /** Number of 1 MiB messages for requests and prepares, and for replies. */
  readonly messagesLarge: number;
  readonly repliesLarge: number;
  readonly messagesSmall: number;
  /** Rows that one op may append to a table; default: as many as fit a message. */
  readonly opRowsMax?: number;
  /** Maximum prepares waiting for the pipeline; default: as many as a server's clients can fill. */
  readonly requestQueueMax?: number;
  /** log2 of the bytes by which tables of mutable rows grow. */
  readonly slabSizeLog2?: number;
}

export const memoryDefault: MemoryOptions = {
  cacheGridBytes: 128 * 1024 * 1024,
  cacheAccountsBytes: 1024 * 1024 * 1024,
  recentBlocks: 64,
  pageCopyBytes: 256 * 1024 * 1024,
  runWriteBlocks: 512,
  messagesLarge: pipelinePrepareMax + 32,
  repliesLarge: 16,
  messagesSmall: 512,
};

export const memoryDevelopment: MemoryOptions = {
  cacheGridBytes: 16 * 1024 * 1024,
  cacheAccountsBytes: 64 * 1024 * 1024,
  recentBlocks: 16,
  pageCopyBytes: 16 * 1024 * 1024,
  messagesLarge: pipelinePrepareMax + 24,
  repliesLarge: 8,
  messagesSmall: 256,
};

/** Memory for copies of account pages, however small the account cache is. Beyond it, ops wait. Bytes. */
const pageCopyBytesMin = 64 * 1024 * 1024;

/**
 * The memory options of a server with these cache limits, in bytes; undefined takes the preset's. A small account cache
 * also lowers the memory for copies of account pages.
 */
export function memoryWith(
  preset: MemoryOptions,
  cacheGridBytes: number = preset.cacheGridBytes,
  cacheAccountsBytes: number = preset.cacheAccountsBytes,
): MemoryOptions {
  const copyBytes = Math.max(pageCopyBytesMin, cacheAccountsBytes / 4);
  return {
    ...preset,
    cacheGridBytes,
    cacheAccountsBytes,
    pageCopyBytes: Math.min(preset.pageCopyBytes, copyBytes),
  };
}

const longPrepareSizeDefault = 64 * 1024;

/**
 * The memory options of a cluster member with `others` peers. A connection to a slow peer holds on to queued messages,
 * and each connection may hold different ones. So the pools get a full send queue per peer, on top of what this replica
 * needs to make progress. These messages take memory only when they are used.
 */
export function memoryBeside(others: number, memory: MemoryOptions): MemoryOptions {
  return {
    ...memory,
    // Plus one message that is being received.
    messagesLarge: memory.messagesLarge + others * (sendQueueReplicaLargeMax + 1),
    repliesLarge: memory.repliesLarge + others * sendQueueReplicaLargeMax,
    messagesSmall: memory.messagesSmall + others * sendQueueReplicaMax,
  };
}

export interface ComposeOptions {
  readonly io: FileIo;
  /** Builds blocks of sorted runs in another thread. Default: none. */
  readonly computeIo?: ComputeIo | null;
  readonly file: FileHandle;
  /** Bytes of the data file. */
  readonly fileSize: number;
  readonly time: Time;
  /** Already open. */
  readonly superblock: Superblock;
  /** Creates the bus, given the pool that it receives into and the replica that handles its messages. */
  readonly createBus: (pool: MessagePool, replica: () => Replica, counters: Counters) => ReplicaBus;
  readonly memory: MemoryOptions;
  /** Number of standbys, in addition to the replicas; default none. */
  readonly standbyCount?: number;
  readonly levels?: LevelOptions | undefined;
  readonly grouping: boolean;
  /** Times the replica's work. Default: none. */
  readonly meter?: Meter | undefined;
  /** With access control. See `ReplicaOptions`. */
  readonly sessionsMax?: ReplicaOptions["sessionsMax"];
  /** For backups. See `ReplicaOptions`. */
  readonly onCommitted?: ReplicaOptions["onCommitted"];
  /** No peer is running, so damaged blocks are fatal instead of being repaired. Default: no. */
  readonly offline?: boolean;
  /** The bus has a gate, which removes the marks. See `StateMachineOptions`. */
  readonly marksBalances?: boolean;
  /** A gate checks the posters of books. So do those of its peers, because TLS is on for all or for none. */
  readonly verifiesPosters?: boolean;
  /** See `ReplicaOptions`; default: about half a millisecond of execution. Bytes. */
  readonly longPrepareSize?: number;
  /** The owner calls `journal.tick` on every tick. In a cluster of one, header writes wait for it. Default: no. */
  readonly journalTicks?: boolean;
  readonly allocateWords: (count: number) => Uint32Array;
  readonly commitAhead?: StorageOptions["commitAhead"];
  readonly commitBusy?: StorageOptions["commitBusy"];
  /** For words that are written before they are read; default: `allocateWords`. */
  readonly allocateScratch?: (count: number) => Uint32Array;
  /** Memory whose pages can be returned to the system. If null, all accounts stay in memory. */
  readonly sparseMemory: SparseMemory | null;
  readonly extend: ((gridBytes: number, onDone: (result: number) => void) => void) | null;
  readonly gridBlocksMax: number;
  /** Events from which the addon's kernels execute transfers; infinity: never. For tests and the simulator. */
  readonly kernelEventsMin?: number | undefined;
  /** For tests and the simulator. Default: the addon's, if it loads. */
  readonly rowKernels?: RowKernels | undefined;
  /** Constants of sorted runs, except the bar length; for tests and the simulator. Default: a server's. */
  readonly runs?: Partial<RunOptions> | undefined;
  /** Replaces the level's constant, on all replicas alike; for tests and the simulator. */
  readonly pulseEntriesMax?: number | undefined;
  /** Lets checkpoints of a few small ops finish early, or none at all. Replicas may differ. */
  readonly checkpointPace?: { readonly earlyFinishOps: number; readonly rowsPerStep?: number };
  /** See `ReplicaOptions`; for tests and the simulator. Replicas may differ. */
  readonly replayBytesMax?: number | undefined;
  /** See `StorageOptions`. Replicas may differ. */
  readonly burstBlocks?: number;
  /** Default: a server's. */
  readonly scrubPace?: ScrubPace | undefined;
  readonly log: (text: string) => void;
  /** Logs what an operator should look into; default: `log`. */
  readonly warn?: LogProblem;
  /** Default: `warn`. */
  readonly alarm?: LogProblem;
  readonly debug?: LogDebug;
  /**
   * The replica has durably moved to the cluster's checkpoint, so these parts are obsolete. Reopen the file, as after a
   * crash. Never called in a cluster of one.
   */
  readonly onMoved: () => void;
  /** Reports an error after which the replica must not continue. */
  readonly onFatal: (text: string) => void;
}

/** Maximum events of one op: a full message of 128-byte events, or the events of a pulse. */
const opRowsMax = 8192;

export function composeReplica(options: ComposeOptions): ReplicaParts {
  const { file, superblock, memory, onFatal } = options;
  const format = superblock.formatOptions;
  const timedIo = format.replicaCount === 1 ? null : new TimedIo(options.io);
  const io = timedIo ?? options.io;
  const memberCount = format.replicaCount + (options.standbyCount ?? 0);
  const layout = new DataFileLayout(format);
  const ticks = options.journalTicks === true;
  const counters = new Counters();
  const journal = new Journal({ io, file, layout, ticks, counters: counters.journal, onFatal });
  const replies = new ClientReplies({ io, file, layout, onFatal });
  const storage = new StorageEngine({
    io,
    file,
    gridAt: layout.gridAt,
    gridBytes: Math.max(0, options.fileSize - layout.gridAt),
    gridBlocksMax: options.gridBlocksMax,
    cluster: format.cluster,
    checkpointInterval: format.checkpointInterval,
    opRowsMax: memory.opRowsMax ?? opRowsMax,
    recentBlocks: memory.recentBlocks,
    cacheBytes: memory.cacheGridBytes,
    pageCache:
      options.sparseMemory === null
        ? undefined
        : { limitBytes: memory.cacheAccountsBytes, memory: options.sparseMemory },
    pageCopyBytes: memory.pageCopyBytes,
    slabSizeLog2: memory.slabSizeLog2,
    rowsPerStep: options.checkpointPace?.rowsPerStep,
    burstBlocks: options.burstBlocks,
    runs: {
      writeBlocks: memory.runWriteBlocks ?? writeBlocksDefault,
      filterCacheBytes: memory.cacheFiltersBytes ?? filterCacheBytesDefault,
      ...options.runs,
      barOps: format.barOps,
    },
    rowKernels: options.rowKernels,
    computeIo: options.computeIo,
    allocateWords: options.allocateWords,
    commitAhead: options.commitAhead,
    commitBusy: options.commitBusy,
    extend: options.extend,
    counters: counters.storage,
    onDamaged: (block) => onFatal(lostBlockText(block, format.replicaCount)),
    onFatal,
  });
  const seed = startSeed(superblock.sequence * 16 + format.replica, options.time);
  const stateMachine = new StateMachine(storage, {
    batchSizeLimit: messageSizeMax - headerSize,
    indexSeed: seed,
    history: () => superblock.history.id,
    marksBalances: options.marksBalances,
    verifiesPosters: options.verifiesPosters,
    kernels: loadAddon(),
    kernelEventsMin: options.kernelEventsMin,
    pulseEntriesMax: options.pulseEntriesMax,
    allocateWords: options.allocateWords,
    allocateScratch: options.allocateScratch,
    accountIdsMax:
      options.sparseMemory === null
        ? undefined
        : Math.floor(memory.cacheAccountsBytes / accountRecord.size),
  });
  const sessions = new ClientSessions(
    format.clientsMax,
    io.allocate(format.clientsMax * replySlotSize),
  );
  const checkpointer = new Checkpointer({
    interval: format.checkpointInterval,
    earlyFinishOps: options.checkpointPace?.earlyFinishOps,
    superblock,
    journal,
    storage,
    stateMachine,
    sessions,
    replies,
    io,
    file,
    onFatal,
  });
  const allocate = (sizeBytes: number) => io.allocate(sizeBytes);
  const keeps = format.replicaCount > 1;
  const extras = extraReadsMax(format.clientsMax);
  const pool = new MessagePool(allocate, {
    // Every place for a waiting read has a message.
    small: memory.messagesSmall + format.clientsMax + extras + (keeps ? keptSmallMax : 0),
    large: memory.messagesLarge + (keeps ? keptLargeMax : 0),
  });
  const replyPool = new MessagePool(allocate, {
    // After a stall, the writes of all windows are answered faster than their replies leave.
    small: memory.messagesSmall + extras,
    large: memory.repliesLarge,
  });
  const bus = options.createBus(pool, () => replica, counters);
  const blockRepair =
    format.replicaCount === 1 || options.offline === true
      ? null
      : new BlockRepair({
          cluster: format.cluster,
          replica: format.replica,
          replicaCount: format.replicaCount,
          memberCount,
          bus,
          counters,
          storage,
          sessions,
          replies,
          pool: replyPool,
          allocate,
          prng: new Prng(seed),
          log: options.log,
          warn: options.warn ?? options.log,
          debug: options.debug,
        });
  if (blockRepair !== null) storage.repairFrom(blockRepair);
  sessions.debug = options.debug;
  const alarm = options.alarm ?? options.warn ?? options.log;
  const zones = new ZoneScrubber({
    io,
    file,
    layout,
    superblock,
    journal,
    sessions,
    checkpointer,
    replica: () => replica,
    counters: counters.scrub,
    warn: options.warn ?? options.log,
  });
  const scrubSchedule = new ScrubSchedule({
    storage,
    zones,
    time: options.time,
    prng: new Prng(seed),
    pace: options.scrubPace ?? scrubPaceDefault,
    alarm,
  });
  const replica: Replica = new Replica({
    cluster: format.cluster,
    replica: format.replica,
    replicaCount: format.replicaCount,
    memberCount,
    journal,
    superblock,
    storage,
    stateMachine,
    sessions,
    checkpointer,
    scrubSchedule,
    checkpointInterval: format.checkpointInterval,
    formatId: formatIdOf(format),
    levels: levelLimits(superblock, options.levels),
    log: options.log,
    warn: options.warn ?? options.log,
    debug: options.debug,
    alarm,
    seed,
    quiesce: (onQuiet) => {
      quiesceAll([zones, storage, checkpointer, replies, journal, superblock], onQuiet);
    },
    onMoved: options.onMoved,
    onFatal,
    bus,
    counters,
    meter: options.meter,
    pool,
    replyPool,
    time: options.time,
    ioAgeMs: () => timedIo?.tick() ?? 0,
    requestQueueMax: memory.requestQueueMax ?? pipelineRequestQueueMax,
    requestSizeMax: messageSizeMax,
    grouping: options.grouping,
    sessionsMax: options.sessionsMax,
    onCommitted: options.onCommitted,
    replayBytesMax: options.replayBytesMax,
    longPrepareSize: options.longPrepareSize ?? longPrepareSizeDefault,
  });
  if (blockRepair !== null) replica.repairBlocksWith(blockRepair);
  return {
    superblock,
    journal,
    storage,
    stateMachine,
    sessions,
    replies,
    checkpointer,
    blockRepair,
    scrubSchedule,
    replica,
    pool,
    io,
    log: options.log,
    warn: options.warn ?? options.log,
  };
}

/**
 * Quiesces all parts at once, so that none of them can give another one more work. Calls back when the last one is
 * quiet, possibly synchronously.
 */
export function quiesceAll(
  parts: readonly { quiesce(onQuiet: () => void): void }[],
  onQuiet: () => void,
): void {
  let busy = parts.length;
  for (const part of parts) {
    part.quiesce(() => {
      busy -= 1;
      if (busy === 0) onQuiet();
    });
  }
}

/** The id that all replicas of a cluster share: the checksum of their root prepare. */
function formatIdOf(format: FormatOptions): Uint32Array {
  const root = scratchMemory(rootPrepareSize);
  writeRootPrepare(root, 0, format);
  return root.words.slice(0, 4);
}

/** Beyond those of clients, for `pacioli status`. Each refused client holds one until its first message. */
export const connectionsSpare = 16;

/** Maximum client connections of a server: one per session, plus some for short-lived connections. */
export function connectionsMaxFor(clientsMax: number): number {
  return Math.min(clientsMax, clientsMaxLimit) + 64;
}

/**
 * A seed that differs between replicas and between starts, even if a start writes nothing to the data file. A reply to
 * a request from before a restart must not match a request sent after it.
 * @param number - Differs between replicas, and between states of the data file.
 */
function startSeed(number: number, time: Time): number {
  const clocks = new Uint32Array(4);
  time.monotonicNs(clocks, 0);
  time.wallNs(clocks, 2);
  let seed = number >>> 0;
  for (const word of clocks) seed = (Math.imul(seed, 0x9e37_79b1) ^ word) >>> 0;
  return seed;
}

/** A volume that is gone fails reads too. Its data may be whole, and a restore would lose the newest of it. */
function lostBlockText({ name, reason }: DamagedBlock, replicaCount: number): string {
  const remedy = lossRemedy(replicaCount);
  return isReadFailure(reason)
    ? `${name} is unreadable (${reason}); check the disk and the system log, restart, and only if this recurs, ${remedy}.`
    : `${name} is damaged (${reason}) and no other replica has a copy; ${remedy}.`;
}
