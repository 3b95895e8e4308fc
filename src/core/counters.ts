/**
 * Every event counter of one replica, grouped by the part that increments it. `composeReplica` creates one `Counters`
 * and hands each part its group; readers use `replica.counters`. Counting is one addition to a field.
 *
 * Invariants:
 * - Counters only grow. They restart at zero when the replica is reopened, for example after a state sync.
 *   The metrics add them up across reopenings (server/metrics/).
 * - No decision depends on a counter, except that pacing reads `primary.requests`.
 *
 * Offline tools run the storage and the journal without a replica; each then creates its own group.
 * The I/O backend also runs without a replica and keeps its own figures, gauges included: `IoStats` in io/io.ts. The
 * progress of one activity stays with it: the scrubber's pass, a fetch's moves and the journal's prepare writes.
 */

/** Sizes of `CloseCause` and `DropCause`; bus/causes.ts asserts them. */
export const closeCauseCount = 20;
export const dropCauseCount = 5;

export class BusCounters {
  /** Connections accepted and kept; dialled and connected. */
  accepted = 0;
  dialled = 0;
  dialsFailed = 0;
  /** Accepted and closed at once: every connection was taken. */
  refused = 0;
  acceptErrors = 0;
  messagesReceived = 0;
  bytesReceived = 0;
  messagesSent = 0;
  bytesSent = 0;
  /** Times a connection stopped reading for want of a free message. */
  receiveWaits = 0;
  /** By `CloseCause`. */
  readonly closes = new Float64Array(closeCauseCount);
  /** By `DropCause`. */
  readonly drops = new Float64Array(dropCauseCount);
}

/** Lookups in one block cache. */
export class CacheCounters {
  hits = 0;
  misses = 0;
}

export class StorageCounters {
  blocksWritten = 0;
  /** Damaged or missing blocks that a peer supplied. */
  blocksRepaired = 0;
  /** Pages moved out of sparse page blocks. */
  pagesMoved = 0;
  /** Changed pages written before a checkpoint, because there were too many. */
  pagesWrittenEarly = 0;
  /** Pages evicted from memory, and pages read back. */
  pagesEvicted = 0;
  pagesFetched = 0;
  readonly blockCache = new CacheCounters();
  readonly partCache = new CacheCounters();
  readonly rowCache = new CacheCounters();
}

export class JournalCounters {
  /** Sectors of the header ring. */
  headerWrites = 0;
}

export class Counters {
  readonly bus = new BusCounters();
  readonly storage = new StorageCounters();
  readonly journal = new JournalCounters();

  readonly replica = {
    /** Messages whose command the replica does not accept now, or not from that sender. */
    dropped: 0,
    /** Files of peers that were replaced, copied or out of date. Repeated pings of one file count once. */
    filesRefused: 0,
  };

  /** By TLS and access control. */
  readonly refusals = {
    handshake: 0,
    /** Connections that showed no identity, or one without room. */
    unidentified: 0,
    /** Requests and backups beyond the caller's rights. */
    forbidden: 0,
    /** Connections that lost their identity or certificate, or broke the gate's rules. */
    disconnected: 0,
  };

  /** Client requests that did not enter this replica's queue. */
  readonly requests = {
    dropped: 0,
    evictions: 0,
    /** Retries of a request that has been executed. */
    repeated: 0,
    /** Passed on to the primary. */
    forwarded: 0,
  };

  readonly primary = {
    prepares: 0,
    /** Client requests that entered the queue. */
    requests: 0,
    /** Prepares sent again for lack of an acknowledgement, per receiver. */
    prepareRepeats: 0,
  };

  /** Ticks that found the first request in the primary's queue waiting, by the answer of `Primary.waitReason`. */
  readonly waitTicks = {
    replay_limit: 0,
    follower_lag: 0,
    catch_up: 0,
    timestamps: 0,
    cut_off: 0,
    pipeline: 0,
    journal: 0,
    checkpoint: 0,
    gathering: 0,
    clock: 0,
    overdue_holds: 0,
  };

  /** Ticks that found the oldest read waiting, by the answer of `WaitingReads.waitReason`. */
  readonly readWaitTicks = {
    view_change: 0,
    primary: 0,
    quorum: 0,
    overdue_holds: 0,
    commit: 0,
    execution: 0,
    replies: 0,
    session: 0,
  };

  readonly logRepair = { headersAsked: 0, preparesAsked: 0, preparesServed: 0, headsAsked: 0 };

  /** Damage that the scrubber found outside the grid: copies, sectors, prepares and slots. */
  readonly scrub = { superblock: 0, headers: 0, prepares: 0, replies: 0 };

  /** Blocks exchanged with peers. */
  readonly blockRepair = {
    /** Blocks that could not be read, except during a checkpoint fetch, and those of them that a peer then supplied. */
    damaged: 0,
    repaired: 0,
    asked: 0,
    received: 0,
    served: 0,
    /** Late, duplicated or never requested. */
    unasked: 0,
    /** The content did not match the checksum. */
    wrong: 0,
    /** The peer does not have the block. */
    denied: 0,
    /** No answer in time. */
    expired: 0,
  };

  /** Stored replies exchanged with peers. */
  readonly replyRepair = {
    asked: 0,
    received: 0,
    served: 0,
    /** Not wanted, or damaged. */
    refused: 0,
  };
}
