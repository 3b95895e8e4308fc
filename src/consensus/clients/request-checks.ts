/**
 * What a primary in normal operation does with a client's request (docs/protocol/wire.md §7.3), as one
 * decision without effects: go on, drop, repeat the stored reply, run a query again, or evict.
 * The order of the checks is part of the contract.
 *
 * A client may know of a newer view than this primary. Then another replica leads, or that view was lost with the only
 * file that knew of it, and nobody will ever lead it again. The log tells the two apart, because it takes a quorum. So
 * such a request is judged like others, only that a session which is not found has not ended for sure: it may have begun
 * in the newer view.
 */

import type { Message } from "../../bus/message-pool.ts";
import { headerSize } from "../../core/limits.ts";
import { u64Compare, u64ReadNumber, u128Equal } from "../../core/u128.ts";
import type { StateMachine } from "../../ledger/state-machine.ts";
import { Operation, operationMutates } from "../../protocol/operations.ts";
import { clientReleaseMax, clientReleaseMin } from "../../protocol/release.ts";
import { EvictionReason, frame, replyHeader, requestHeader } from "../../wire/header.ts";
import type { ClientSessions } from "./client-sessions.ts";

/** Verdicts above `evict` are `evict` + the eviction's reason. */
export const Verdict = {
  accept: 0,
  drop: 1,
  /** The request has been executed: send its stored reply. */
  repeatReply: 2,
  /** The request has been executed and only read: run it again. */
  repeatQuery: 3,
  evict: 16,
} as const;

export interface RequestContext {
  readonly view: number;
  readonly replicaCount: number;
  /** The last op that was executed here. */
  readonly commitMin: number;
  readonly sessions: ClientSessions;
  readonly stateMachine: StateMachine;
  /** Most bytes of a request, header included. */
  readonly requestSizeMax: number;
  /** True when the client has a request in the queue or in the pipeline. */
  inFlight(words: Uint32Array, clientAt: number): boolean;
}

/** Nobody loses more views than this: a client that claims a newer one is mistaken. */
const viewsLostMax = 2 ** 20;

/** Bytes of a `register` request: header and a body of 256 bytes. */
const registerSize = 512;

/** @param request - A request whose frame and header rules hold (wire/frame-check.ts). */
export function judgeRequest(request: Message, context: RequestContext): number {
  const words = request.words;
  const knowsNewerView = words[frame.word.view]! > context.view;
  if (words[frame.word.view]! - context.view > viewsLostMax) return Verdict.drop;
  const fault = evictionBeforeSession(request, context);
  if (fault !== 0) return Verdict.evict + fault;

  const clientAt = requestHeader.word.client;
  const operation = request.bytes[requestHeader.at.operation]!;
  const slot = context.sessions.find(words, clientAt);
  if (slot === -1) {
    if (context.inFlight(words, clientAt)) return Verdict.drop;
    if (operation === Operation.register) return timestampVerdict(words);
    // The session's number is that of the op which began it.
    const began = u64ReadNumber(words, requestHeader.word.session);
    const mayBeKnownElsewhere = knowsNewerView && context.replicaCount > 1;
    if (mayBeKnownElsewhere && began > context.commitMin) return Verdict.drop;
    return Verdict.evict + EvictionReason.noSession;
  }
  const verdict = judgeSession(request, slot, context);
  if (verdict !== Verdict.accept) return verdict;
  if (context.inFlight(words, clientAt)) return Verdict.drop;
  return timestampVerdict(words);
}

function evictionBeforeSession(request: Message, context: RequestContext): number {
  const words = request.words;
  const release = words[frame.word.release]!;
  const size = words[frame.word.size]!;
  const operation = request.bytes[requestHeader.at.operation]!;
  if (release < clientReleaseMin) return EvictionReason.clientReleaseTooLow;
  if (release > clientReleaseMax) return EvictionReason.clientReleaseTooHigh;
  if (size > context.requestSizeMax) return EvictionReason.invalidRequestBodySize;
  if (operation === Operation.register) {
    return registerFault(request);
  }
  if (operation === Operation.noop) return 0;
  if (operation < 128) return EvictionReason.invalidRequestOperation;
  return context.stateMachine.validate(
    operation,
    words,
    request.bytes,
    headerSize,
    size - headerSize,
  );
}

/** The primary writes its own limit into the body, so it must come with zeros. */
function registerFault(request: Message): number {
  if (request.words[frame.word.size] !== registerSize) return EvictionReason.invalidRequestBodySize;
  for (let word = headerSize / 4; word < registerSize / 4; word += 1) {
    if (request.words[word] !== 0) return EvictionReason.invalidRequestBody;
  }
  return 0;
}

function judgeSession(request: Message, slot: number, context: RequestContext): number {
  const words = request.words;
  const sessions = context.sessions;
  const operation = request.bytes[requestHeader.at.operation]!;
  const kept = sessions.headerWordsOf;
  const at = sessions.headerAt(slot);
  if (operation !== Operation.register) {
    const session = sessions.session(slot);
    const order = u64Compare(
      session % 0x1_0000_0000,
      Math.floor(session / 0x1_0000_0000),
      words[requestHeader.word.session]!,
      words[requestHeader.word.session + 1]!,
    );
    if (order > 0) return Verdict.evict + EvictionReason.sessionTooLow;
    if (order < 0) return Verdict.drop;
  }
  if (sessions.release(slot) !== words[frame.word.release]) {
    return Verdict.evict + EvictionReason.sessionReleaseMismatch;
  }
  const number = words[requestHeader.word.request]!;
  const executed = sessions.request(slot);
  if (executed > number) return Verdict.drop;
  if (executed === number) {
    const same = u128Equal(kept, at + replyHeader.word.requestChecksum, words, frame.word.checksum);
    if (!same) return Verdict.drop;
    return operation >= 128 && operationMutates[operation] === 0
      ? Verdict.repeatQuery
      : Verdict.repeatReply;
  }
  if (executed + 1 !== number) return Verdict.drop;
  return u128Equal(words, requestHeader.word.parent, kept, at + replyHeader.word.context)
    ? Verdict.accept
    : Verdict.drop;
}

/** A request with a timestamp of its own belongs to a recovery mode that we do not offer. */
function timestampVerdict(words: Uint32Array): number {
  const at = requestHeader.word.timestamp;
  return (words[at]! | words[at + 1]!) === 0 ? Verdict.accept : Verdict.drop;
}
