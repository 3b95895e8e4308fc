/**
 * Message headers: the layout of the 128-byte frame that all commands share and of the 128
 * command-specific bytes, as offsets from the start of the message. The rules of the fields are in
 * docs/protocol/wire.md §3 and §4, those of `prepare` in docs/protocol/replication.md §2.2.
 *
 * Read and write fields through these offsets: `words[at + prepareHeader.word.op]` and the like.
 */
import { defineLayout } from "../core/layout.ts";

export const Command = {
  reserved: 0,
  ping: 1,
  pong: 2,
  pingClient: 3,
  pongClient: 4,
  request: 5,
  prepare: 6,
  prepareOk: 7,
  reply: 8,
  commit: 9,
  exitView: 10,
  joinView: 11,
  getView: 13,
  getHeaders: 14,
  getPrepare: 15,
  getReply: 16,
  headers: 17,
  eviction: 18,
  getBlocks: 19,
  block: 20,
  levels: 21,
  fitness: 23,
  view: 24,
  backup: 25,
  readIndex: 26,
} as const;

/** Commands 0…24 exist in some form; above them, only `backup` (backup-message.ts) and `readIndex` do. */
export const commandMax = 24;

/** The first 128 bytes of every message. */
export const frame = defineLayout("frame", 128, [
  ["checksum", 16],
  ["checksumPadding", 16],
  ["checksumBody", 16],
  ["checksumBodyPadding", 16],
  ["nonceReserved", 16],
  ["cluster", 16],
  ["size", 4],
  ["epoch", 4],
  ["view", 4],
  ["release", 4],
  ["protocol", 2],
  ["command", 1],
  ["replica", 1],
  ["reservedFrame", 12],
]);

export const pingClientHeader = defineLayout(
  "ping_client",
  128,
  [
    ["client", 16],
    ["pingTimestampMonotonic", 8],
    ["session", 8],
    ["reserved", 96],
  ],
  128,
);

export const pongClientHeader = defineLayout(
  "pong_client",
  128,
  [
    ["pingTimestampMonotonic", 8],
    /** See disk-notice.ts. */
    ["disksFull", 4],
    /** See history-notice.ts. */
    ["namesHistory", 4],
    ["history", 8],
    ["reserved", 104],
  ],
  128,
);

export const requestHeader = defineLayout(
  "request",
  128,
  [
    ["parent", 16],
    ["parentPadding", 16],
    ["client", 16],
    ["session", 8],
    ["timestamp", 8],
    ["request", 4],
    ["operation", 1],
    ["previousRequestLatencyPadding", 3],
    ["previousRequestLatency", 4],
    /** These three: window.ts. */
    ["lane", 4],
    ["answered", 4],
    ["previous", 4],
    ["reserved", 40],
  ],
  128,
);

export const replyHeader = defineLayout(
  "reply",
  128,
  [
    ["requestChecksum", 16],
    ["requestChecksumPadding", 16],
    ["context", 16],
    ["contextPadding", 16],
    ["client", 16],
    ["op", 8],
    ["commit", 8],
    ["timestamp", 8],
    ["request", 4],
    ["operation", 1],
    /** See window.ts. */
    ["stops", 1],
    ["reserved", 18],
  ],
  128,
);

export const evictionHeader = defineLayout(
  "eviction",
  128,
  [
    ["client", 16],
    ["reserved", 111],
    ["reason", 1],
  ],
  128,
);

/**
 * A prepare of one request carries that request's client, checksum, number and operation here and
 * its release in the frame. A group has operation `Operation.group`, zeros there, and the same
 * facts per request in a table at the end of its body; `requests` counts them.
 */
export const prepareHeader = defineLayout(
  "prepare",
  128,
  [
    ["parent", 16],
    ["parentPadding", 16],
    ["requestChecksum", 16],
    /** These two: as in `groupEntry`. */
    ["keepFrom", 4],
    ["previous", 4],
    ["requestChecksumPadding", 8],
    ["checkpointId", 16],
    ["client", 16],
    ["op", 8],
    ["commit", 8],
    ["timestamp", 8],
    ["request", 4],
    ["operation", 1],
    ["requests", 1],
    /** The format level, or 0 at level 1 (upgrade.ts). */
    ["level", 1],
    /** The rows of the op's expiry step, or 0 without one (expiry.ts). */
    ["expiry", 1],
  ],
  128,
);

/** One request inside a group's body. The bodies come first, back to back and in table order; the table is last. */
export const groupEntry = defineLayout("group entry", 64, [
  ["requestChecksum", 16],
  ["client", 16],
  ["session", 8],
  ["request", 4],
  ["release", 4],
  /** Bytes of the request's body. */
  ["bodySize", 4],
  ["operation", 1],
  ["reserved", 3],
  /** For a write in a window (window.ts): its `answered` + 1, and its `previous`. Otherwise zeros. */
  ["keepFrom", 4],
  ["previous", 4],
]);
