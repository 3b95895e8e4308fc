/**
 * Decides which stored replies a replica needs in order to start. An opening replica and the offline tools share this
 * rule.
 *
 * The checkpoint's session table names each client's latest reply, which is stored in that session's slot of the file.
 * The slot may hold something else if the client sent another request and the reply was overwritten before a power
 * failure. Replaying the log then rebuilds the newer reply, and the client no longer needs the older one. Without such
 * a request, the reply is lost.
 *
 * A file created by `restore` may lack the replies up to the end of its log. Its earlier clients must start again.
 */
import { assert } from "../../core/assert.ts";
import { headerSize, replySlotSize } from "../../core/limits.ts";
import { u64WriteNumber, u128Copy, u128IsZero } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import { Operation } from "../../protocol/operations.ts";
import { ReplyRead } from "../../wal/client-replies.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import type { PrepareRequests } from "../log/prepare-requests.ts";
import type { ClientSessions } from "./client-sessions.ts";

/** The status of a reply that the file did not hold when its log was replayed. */
export const ReplyLoss = {
  /** The client has a newer reply, or no session any more. */
  none: 0,
  /** The file was restored from a copy: it may be missing. */
  restored: 1,
  /** A client may ask for it again, and this replica cannot answer. */
  lost: 2,
} as const;
export type ReplyLoss = (typeof ReplyLoss)[keyof typeof ReplyLoss];

/**
 * Loads the reply that was read from a slot of the file.
 * @returns false when that is not the reply which the session names.
 */
export function takeStoredReply(
  sessions: ClientSessions,
  slot: number,
  result: ReplyRead,
  buffer: IoBuffer,
): boolean {
  assert(sessions.replyStored(slot), "only a stored reply is loaded");
  const size = buffer.words[frame.word.size]!;
  if (result === ReplyRead.ok && size === sessions.replySize(slot)) {
    assert(size <= replySlotSize, "a verified reply does not reach into the next slot");
    sessions.replies.bytes.set(buffer.bytes.subarray(0, size), slot * replySlotSize);
  }
  return sessions.storedReplyMatches(slot);
}

/**
 * For a slot whose reply the file did not hold.
 * @param sessions - After the log was replayed.
 */
export function replyLoss(
  sessions: ClientSessions,
  slot: number,
  checkpointOp: number,
  restoredOp: number,
): ReplyLoss {
  assert(slot < sessions.clientsMax, "the file and the session table have the same slots");
  if (!sessions.replyStored(slot) || sessions.replyOp(slot) > checkpointOp) return ReplyLoss.none;
  return sessions.replyOp(slot) <= restoredOp ? ReplyLoss.restored : ReplyLoss.lost;
}

/** The fatal message for a cluster of one, which has no peer to ask. */
export function lostReplyText(slot: number, op: number): string {
  return (
    `Client reply slot ${slot} is damaged: the reply of op ${op}, which a client may ask for ` +
    "again, is lost. Accounts and transfers are not affected: create a new data file from this " +
    "one with 'pacioli restore --from=FILE NEW_FILE', and start that."
  );
}

/**
 * Updates the session table as executing a prepare would, but builds no replies. For offline inspection.
 * Without replies it assumes that none of these ops stops a window. That can only misjudge which session is evicted.
 * @param requests - Opened with the prepare of `op`.
 */
export function followRequests(
  sessions: ClientSessions,
  requests: PrepareRequests,
  op: number,
): void {
  const words = new Uint32Array(headerSize / 4);
  const header = { id: -1, sizeBytes: headerSize, words, bytes: new Uint8Array(words.buffer) };
  words[frame.word.size] = headerSize;
  u64WriteNumber(words, replyHeader.word.op, op);
  while (requests.next()) {
    const { clientAt, operation } = requests;
    if (u128IsZero(requests.words, clientAt)) continue;
    const slot =
      operation === Operation.register
        ? sessions.register(requests.words, clientAt, op, requests.sessionsMax, requests.victimsAt)
        : sessions.find(requests.words, clientAt);
    if (slot === -1 || sessions.skips(slot, requests.previous)) continue;
    words[replyHeader.word.request] = requests.request;
    u128Copy(words, replyHeader.word.client, requests.words, clientAt);
    sessions.setReply(slot, header, false, requests.request);
    assert(!sessions.replyStored(slot), "a later request replaces the stored reply");
  }
}
