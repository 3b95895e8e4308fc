/**
 * Every limit that more than one layer shares, and how they relate. The first group takes its values
 * from data-format.ts; the second is tunable.
 */
import { assert } from "./assert.ts";
import { dataFormat } from "./data-format.ts";

// Fixed by the data format.

/** Unit of Direct I/O: buffers, offsets and lengths of file I/O are multiples of it. Bytes. */
export const sectorSize = dataFormat.sectorSize;

/** Every message starts with a header of this size. Bytes. */
export const headerSize = dataFormat.headerSize;
export const headerWords = headerSize / 4;

/** The id of an account or a transfer has 128 bits. Words. */
export const idWords = 4;

/** Header and body together. Bytes. */
export const messageSizeMax = dataFormat.messageSizeMax;

/** Bytes. */
export const messageBodySizeMax = messageSizeMax - headerSize;

/** Prepares in flight. More hides disk latency; fewer shorten view changes. */
export const pipelinePrepareMax = dataFormat.pipelinePrepareMax;

/** Requests that may share one prepare. */
export const groupRequestsMax = dataFormat.groupRequestsMax;

/** Largest reply body of an operation that changes state, hence the largest one kept. Bytes. */
export const replyBodyStoredMax = dataFormat.replyBodyStoredMax;

/** Room for one stored reply (header and body), in memory and in the replies zone. Bytes. */
export const replySlotSize = dataFormat.replySlotSize;

/** Headers of the log's end that a view change makes durable: a pipeline, one more, two older. */
export const viewHeadersMax = pipelinePrepareMax + 3;

/** Views of which a replica remembers the first op that it has executed. */
export const viewStartsMax = 6;

/** What all replicas agree on at a checkpoint, in the superblock and in `view` messages. Bytes. */
export const checkpointStateSize = dataFormat.checkpointStateSize;

/** Voting replicas, and standbys beside them. */
export const replicasMax = dataFormat.replicasMax;
export const standbysMax = dataFormat.standbysMax;

/** Grid block, header included. Bytes. */
export const blockSize = dataFormat.blockSize;

/** Page of a paged table. Bytes. */
export const pageSize = dataFormat.pageSize;

// Tunable: these are not part of the data format.

/**
 * Prepares that may wait behind the pipeline; each may be a group of requests. A request that finds
 * the queue full is dropped and comes again only with its client's retry, hence the room for as
 * many clients as usually ask at once when requests do not share prepares.
 */
export const pipelineRequestQueueMax = 64;

/** Client sessions: default and upper bound of the format option `--clients-max`. */
export const clientsMaxDefault = 256;
export const clientsMaxLimit = 4096;

/** Connections of the `--metrics` listener. They count among a server's open files. */
export const metricsConnectionsMax = 32;

/** A tick of the replica's logical clock. Milliseconds. */
export const tickMs = 10;

assert(headerSize + replyBodyStoredMax <= replySlotSize, "a stored reply fits its slot");
assert(messageSizeMax % sectorSize === 0, "the largest message is whole sectors");
assert(blockSize % pageSize === 0, "pages pack into blocks");
assert(pageSize % sectorSize === 0, "a page can be read by itself");

/** A restore or a resize raises the view by at least this: more than the old cluster has passed through since. */
export const restoredViewMin = 2 ** 16;
/** In a restored cluster, a client whose view is further ahead than this comes from another restore. */
export const viewsMissedMax = 1024;

/** Long queries that run and read concurrently; more wait. Each takes about 3 MiB. */
export const queriesRunningMax = 8;
