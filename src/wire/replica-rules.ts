/**
 * Validates messages between replicas (layouts: replica-headers.ts) whose frame and body have passed their checks. A
 * message that breaks a rule is dropped: it comes from a different implementation, or from outside the cluster.
 *
 * These rules check only the message itself. The receiving replica decides whether it fits its log (views, chains,
 * checkpoints).
 */

import {
  checkpointStateSize,
  headerSize,
  headerWords,
  replicasMax,
  standbysMax,
  viewHeadersMax,
} from "../core/limits.ts";
import { u64ReadNumber, u128IsZero } from "../core/u128.ts";
import { fitnessRuleHolds } from "./fitness-message.ts";
import { zeroWords } from "./frame-rule.ts";
import { Command, frame, prepareHeader } from "./header.ts";
import { levelsRuleHolds } from "./levels-message.ts";
import { bodyHeaderHolds, prepareRuleHolds } from "./prepare-rule.ts";
import { presenceRuleHolds } from "./presence-message.ts";
import { readIndexRuleHolds } from "./read-index-message.ts";
import {
  blockHeader,
  blockMessageSize,
  blockRequest,
  blockRequestsMax,
  commitHeader,
  exitViewHeader,
  getBlocksHeader,
  getHeadersHeader,
  getPrepareHeader,
  getReplyHeader,
  getViewHeader,
  headersHeader,
  headersMax,
  joinHeadersMax,
  joinViewHeader,
  pingHeader,
  pongHeader,
  prepareOkHeader,
  startLayout,
  Verdict,
  viewHeader,
} from "./replica-headers.ts";

const opWord = prepareHeader.word.op;

/** False also for commands that are not between replicas. */
export function replicaRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const command = bytes[at + frame.at.command];
  // Views rise by one, so no replica reaches a view this high. The next view must also fit.
  if (words[(at >>> 2) + frame.word.view]! >= 0x8000_0000) return false;
  if (command === Command.prepare) return prepareRuleHolds(bytes, words, at);
  if (words[(at >>> 2) + frame.word.release] !== 0) return false;
  if (bytes[at + frame.at.replica]! >= replicasMax + standbysMax) return false;
  switch (command) {
    case Command.ping:
      return pingRuleHolds(bytes, words, at);
    case Command.pong:
      return pongRuleHolds(bytes, words, at);
    case Command.prepareOk:
      return prepareOkRuleHolds(bytes, words, at);
    case Command.commit:
      return commitRuleHolds(bytes, words, at);
    case Command.exitView:
      return exitViewRuleHolds(bytes, words, at);
    case Command.joinView:
      return joinViewRuleHolds(bytes, words, at);
    case Command.view:
      return viewRuleHolds(bytes, words, at);
    case Command.getView:
      return getViewRuleHolds(bytes, words, at);
    case Command.getHeaders:
      return getHeadersRuleHolds(bytes, words, at);
    case Command.headers:
      return headersRuleHolds(bytes, words, at);
    case Command.getPrepare:
      return getPrepareRuleHolds(bytes, words, at);
    case Command.getReply:
      return getReplyRuleHolds(bytes, words, at);
    case Command.getBlocks:
      return getBlocksRuleHolds(bytes, words, at);
    case Command.block:
      return blockRuleHolds(bytes, words, at);
    case Command.readIndex:
      return readIndexRuleHolds(words, at);
    case Command.fitness:
      return fitnessRuleHolds(words, at) || presenceRuleHolds(words, at);
    case Command.levels:
      return levelsRuleHolds(bytes, words, at);
    default:
      return false;
  }
}

function pingRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  const replicaCount = bytes[at + pingHeader.at.replicaCount]!;
  if (replicaCount === 0 || replicaCount > replicasMax) return false;
  if (!isOp(words, word + pingHeader.word.checkpointOp)) return false;
  if (bytes[at + pingHeader.at.voteless]! > 1) return false;
  if (bytes[at + pingHeader.at.replacement]! > 1) return false;
  // A history is an id, then an op. The padding before it is one byte and one word.
  const history = word + pingHeader.word.history;
  if (bytes[at + pingHeader.at.padding] !== 0 || words[history - 1] !== 0) return false;
  if (!isOp(words, history + 2)) return false;
  if (zeroWords(words, history, 2) && !zeroWords(words, history + 2, 2)) return false;
  const start = word + pingHeader.word.start;
  if (words[word + pingHeader.word.unvetted]! > 1) return false;
  if (words[start + startLayout.word.count] === 0 && !zeroWords(words, start, 5)) return false;
  if (words[start + startLayout.word.base]! > words[start + startLayout.word.mark]!) return false;
  const unused = word + pingHeader.word.objectors + replicaCount;
  return zeroWords(words, unused, replicasMax - replicaCount + 1);
}

function pongRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  const verdict = words[word + pongHeader.word.verdict]!;
  if (verdict > Verdict.admitted || words[word + pongHeader.word.padding] !== 0) return false;
  if (verdict !== Verdict.oldCopy && !u128IsZero(words, word + pongHeader.word.start)) return false;
  return zeroWords(words, word + pongHeader.word.reserved, 22);
}

function prepareOkRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  const op = u64ReadNumber(words, word + prepareOkHeader.word.op);
  const commitMin = u64ReadNumber(words, word + prepareOkHeader.word.commitMin);
  const checkpointOp = u64ReadNumber(words, word + prepareOkHeader.word.checkpointOp);
  if (!Number.isSafeInteger(op) || op === 0) return false;
  if (!Number.isSafeInteger(commitMin) || checkpointOp > commitMin) return false;
  return zeroWords(words, word + prepareOkHeader.word.reserved, 22);
}

function commitRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  const commit = u64ReadNumber(words, word + commitHeader.word.commit);
  const checkpointOp = u64ReadNumber(words, word + commitHeader.word.checkpointOp);
  if (!Number.isSafeInteger(commit) || checkpointOp > commit) return false;
  return zeroWords(words, word + commitHeader.word.reserved, 20);
}

function exitViewRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  return zeroWords(words, word + exitViewHeader.word.reserved, 32);
}

function joinViewRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const count = headersInBody(words, word, 0, joinHeadersMax);
  if (count === 0) return false;
  if (!zeroWords(words, word + joinViewHeader.word.reserved, 21)) return false;
  if (words[word + joinViewHeader.word.logView]! >= words[word + frame.word.view]!) return false;
  const op = u64ReadNumber(words, word + joinViewHeader.word.op);
  const commitMin = u64ReadNumber(words, word + joinViewHeader.word.commitMin);
  const commitMax = u64ReadNumber(words, word + joinViewHeader.word.commitMax);
  const checkpointOp = u64ReadNumber(words, word + joinViewHeader.word.checkpointOp);
  if (!Number.isSafeInteger(op) || !Number.isSafeInteger(commitMax)) return false;
  if (checkpointOp > commitMin || commitMin > commitMax || commitMax > op) return false;

  const present = words[word + joinViewHeader.word.present]!;
  const nack = words[word + joinViewHeader.word.nack]!;
  if ((present | nack) >>> count !== 0) return false;
  if ((present & nack) !== 0) return false;
  let blanks = 0;
  for (let index = 0; index < count; index += 1) {
    const header = word + headerWords * (1 + index);
    if (u64ReadNumber(words, header + opWord) !== op - index) return false;
    if (blankHolds(words, header)) blanks |= 1 << index;
    else if (!bodyHeaderHolds(bytes, words, header * 4, words, word + frame.word.cluster)) {
      return false;
    }
  }
  return (present & blanks) === 0;
}

function viewRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const count = headersInBody(words, word, checkpointStateSize, viewHeadersMax);
  if (count === 0) return false;
  if (words[word + viewHeader.word.checkpointOnly]! > 1) return false;
  if (!zeroWords(words, word + viewHeader.word.reserved, 3)) return false;
  const op = u64ReadNumber(words, word + viewHeader.word.op);
  const commitMax = u64ReadNumber(words, word + viewHeader.word.commitMax);
  const checkpointOp = u64ReadNumber(words, word + viewHeader.word.checkpointOp);
  if (!Number.isSafeInteger(op)) return false;
  if (checkpointOp > commitMax || commitMax > op) return false;
  const first = word + headerWords + checkpointStateSize / 4;
  if (u64ReadNumber(words, first + opWord) !== op) return false;
  return headersHold(bytes, words, word, first, count, true);
}

function getViewRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  if (u128IsZero(words, word + getViewHeader.word.nonce)) return false;
  if (words[word + getViewHeader.word.opening]! > 1) return false;
  return zeroWords(words, word + getViewHeader.word.reserved, 27);
}

function getHeadersRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  const opMin = u64ReadNumber(words, word + getHeadersHeader.word.opMin);
  const opMax = u64ReadNumber(words, word + getHeadersHeader.word.opMax);
  if (!Number.isSafeInteger(opMax) || opMin > opMax) return false;
  return zeroWords(words, word + getHeadersHeader.word.reserved, 28);
}

function headersRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const count = headersInBody(words, word, 0, headersMax);
  if (count === 0) return false;
  if (!zeroWords(words, word + headersHeader.word.reserved, 32)) return false;
  return headersHold(bytes, words, word, word + headerWords, count, false);
}

function getPrepareRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  if (!isOpAbove0(words, word + getPrepareHeader.word.op)) return false;
  return zeroWords(words, word + getPrepareHeader.word.reserved, 26);
}

function getReplyRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  if (words[word + frame.word.size] !== headerSize) return false;
  if (u128IsZero(words, word + getReplyHeader.word.client)) return false;
  if (!isOpAbove0(words, word + getReplyHeader.word.op)) return false;
  return zeroWords(words, word + getReplyHeader.word.reserved, 22);
}

function getBlocksRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const bodySize = words[word + frame.word.size]! - headerSize;
  if (bodySize === 0 || bodySize % blockRequest.size !== 0) return false;
  const count = bodySize / blockRequest.size;
  if (count > blockRequestsMax) return false;
  if (!zeroWords(words, word + getBlocksHeader.word.reserved, 32)) return false;
  for (let index = 0; index < count; index += 1) {
    const entry = word + headerWords + (index * blockRequest.size) / 4;
    if (!isOpAbove0(words, entry + blockRequest.word.address)) return false;
    if (!zeroWords(words, entry + blockRequest.word.reserved, 2)) return false;
  }
  return true;
}

function blockRuleHolds(_bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const size = words[word + frame.word.size]!;
  if (size !== blockMessageSize && size !== headerSize) return false;
  if (!isOpAbove0(words, word + blockHeader.word.address)) return false;
  return zeroWords(words, word + blockHeader.word.reserved, 26);
}

/** Prepare headers in a body, behind `before` bytes; 0 when it is not 1 to `most` of them. */
function headersInBody(words: Uint32Array, word: number, before: number, most: number): number {
  const bodySize = words[word + frame.word.size]! - headerSize - before;
  if (bodySize <= 0 || bodySize % headerSize !== 0) return 0;
  const count = bodySize / headerSize;
  return count <= most ? count : 0;
}

/** Headers of descending ops, without blanks; with `consecutive`, no op is left out. */
function headersHold(
  bytes: Uint8Array,
  words: Uint32Array,
  word: number,
  first: number,
  count: number,
  consecutive: boolean,
): boolean {
  let above = -1;
  for (let index = 0; index < count; index += 1) {
    const header = first + headerWords * index;
    if (!bodyHeaderHolds(bytes, words, header * 4, words, word + frame.word.cluster)) return false;
    const op = u64ReadNumber(words, header + opWord);
    if (index > 0 && (op >= above || (consecutive && op !== above - 1))) return false;
    above = op;
  }
  return true;
}

/** All zero but for the op. */
function blankHolds(words: Uint32Array, header: number): boolean {
  return zeroWords(words, header, opWord) && zeroWords(words, header + opWord + 2, 6);
}

function isOp(words: Uint32Array, at: number): boolean {
  return Number.isSafeInteger(u64ReadNumber(words, at));
}

function isOpAbove0(words: Uint32Array, at: number): boolean {
  return isOp(words, at) && (words[at]! | words[at + 1]!) !== 0;
}
