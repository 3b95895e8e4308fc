/**
 * Why the message bus closed connections and dropped messages: one counter per cause, for metrics
 * and for the log line that names the cause.
 */
import { assert } from "../core/assert.ts";
import { closeCauseCount, dropCauseCount } from "../core/counters.ts";

export const CloseCause = {
  /** The peer closed its side, possibly in the middle of a frame. */
  peerClosed: 0,
  /** The socket failed (reset, timed out by the kernel, …). */
  socketError: 1,
  headerChecksum: 2,
  bodyChecksum: 3,
  /** Command 0, or one that was never defined. */
  command: 4,
  size: 5,
  cluster: 6,
  /** The message contradicts the peer's known identity. */
  peerContradiction: 7,
  /** A replica index outside the cluster, or our own. */
  replicaIndex: 8,
  /** The same client or replica came back on another connection. */
  replaced: 9,
  /** A frame was begun and not finished in time. */
  receiveTimeout: 10,
  /** The peer does not read what is sent to it. */
  sendTimeout: 11,
  /** Connections had run out, and this one had never sent a message. */
  silent: 12,
  /** One client too many: the remaining connections are for replicas. */
  limit: 13,
  /** Send buffers had run out, and this client was the slowest reader. */
  slowReader: 14,
  /** Nothing has arrived from a replica for a long time: it is down or unreachable. */
  unheard: 15,
  /** Closed by the replica. */
  requested: 16,
  /** The bus is closing. */
  shutdown: 17,
  /** Connections had run out, and this one was idle and had no session. */
  idle: 18,
  /** The client's session has ended, and the client has been idle for a long time. */
  sessionEnded: 19,
} as const;

const closeTexts = [
  "closed by the peer",
  "socket error",
  "bad header checksum",
  "bad body checksum",
  "unknown command",
  "impossible size",
  "wrong cluster",
  "message contradicts the peer's identity",
  "replica index outside the cluster",
  "replaced by a newer connection",
  "unfinished message timed out",
  "peer does not read",
  "sent no message, and connections ran out",
  "all client connections are taken",
  "reads too slowly, and send buffers ran out",
  "nothing heard from the replica",
  "closed by this replica",
  "shutting down",
  "idle without a session, and connections ran out",
  "the client's session has ended",
];

assert(Object.keys(CloseCause).length === closeCauseCount, "every close cause has a counter");
assert(closeTexts.length === closeCauseCount, "every close cause has a text");

/** The cause as text for the log. */
export function closeText(cause: number): string {
  return closeTexts[cause] ?? "unknown cause";
}

export const DropCause = {
  /** A header rule of the protocol was violated. */
  headerRule: 0,
  /** A command number that is no longer used. */
  deprecatedCommand: 1,
  /** A message that only clients act on. */
  unexpectedCommand: 2,
  /** The connection's queue was full. */
  sendQueueFull: 3,
  /** No connection to the client or replica. */
  notConnected: 4,
} as const;

assert(Object.keys(DropCause).length === dropCauseCount, "every drop cause has a counter");
