/**
 * Request and reply bodies of the ledger's operations, with or without a multi-batch trailer
 * (docs/protocol/operations.md §2–§4).
 *
 * A body is [at, at + length) of a byte array. `validateBody` takes untrusted input. The other
 * functions read only bodies that it has accepted.
 */

import { assert } from "../core/assert.ts";
import { messageBodySizeMax } from "../core/limits.ts";
import { BundleFraming } from "./books/bundle.ts";
import { Envelope } from "./books/envelope.ts";
import {
  multiBatchCheck,
  multiBatchCount,
  multiBatchElements,
  multiBatchElementsTotal,
  multiBatchFinish,
  multiBatchTrailerSize,
} from "./multi-batch.ts";
import {
  eventMax,
  isBundle,
  isOfBooks,
  Operation,
  OperationKind,
  operationCreates,
  operationEventSize,
  operationKind,
  operationMultiBatch,
  operationResultSize,
  pulseExpiryMax,
  queryLimitAt,
  resultMax,
} from "./operations.ts";
import { EvictionReason } from "./status.ts";

const bodyValid = 0;

const envelope = new Envelope();
const bundle = new BundleFraming();

/** The framing of any operation of books, valid until the next call. Null if it is wrong. The body is aligned to words. */
export function framingOf(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
): Envelope | BundleFraming | null {
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 2);
  if (!isBundle(operation)) return envelope.open(words, bytes, at, length) ? envelope : null;
  return bundle.open(operation, { words, bytes }, at, length) ? bundle : null;
}

/** The room of a valid request to books: the rows that it may add to each table, and the cells of its reply. */
export function roomOf(operation: number, bytes: Uint8Array, at: number, length: number): number {
  return isBundle(operation) ? framingOf(operation, bytes, at, length)!.rows : u32(bytes, at);
}

/** Number of sub-batches of a valid body. */
export function subBatchCount(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
): number {
  return operationMultiBatch[operation] === 1 ? multiBatchCount(bytes, at, length) : 1;
}

/** Events in sub-batch `index` of a valid body. */
export function subBatchEvents(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
  index: number,
): number {
  if (operationMultiBatch[operation] === 1) return multiBatchElements(bytes, at, length, index);
  return length / operationEventSize[operation]!;
}

/** Events of all sub-batches of a valid body together. */
export function totalEvents(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
): number {
  const size = operationEventSize[operation]!;
  if (operationMultiBatch[operation] === 0) return length / size;
  return multiBatchElementsTotal(bytes, at, length, size);
}

/** Nanoseconds by which the operation advances the log's time (docs/protocol/operations.md §8.1). */
export function timestampDelta(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
): number {
  if (operationCreates[operation] === 1) return totalEvents(operation, bytes, at, length);
  if (isOfBooks(operation)) return framingOf(operation, bytes, at, length)?.span ?? 0;
  return operation === Operation.pulse ? pulseExpiryMax : 0;
}

/**
 * Checks an untrusted body (docs/protocol/operations.md §3).
 * @returns 0 for a valid body, otherwise an `EvictionReason`.
 */
export function validateBody(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
  batchSizeLimit: number,
): number {
  let valid: boolean;
  if (operation === Operation.noop) {
    valid = length === 0;
  } else if ((operationKind[operation] ?? OperationKind.none) === OperationKind.none) {
    return EvictionReason.invalidRequestOperation;
  } else if (isOfBooks(operation)) {
    valid = framingOf(operation, bytes, at, length) !== null;
  } else if (operationMultiBatch[operation] === 1) {
    valid = multiBatchValid(operation, bytes, at, length, batchSizeLimit);
  } else {
    const size = operationEventSize[operation]!;
    valid = length % size === 0 && eventCountValid(operation, length / size, batchSizeLimit);
  }
  return valid ? bodyValid : EvictionReason.invalidRequestBody;
}

function eventCountValid(operation: number, events: number, batchSizeLimit: number): boolean {
  if (operationKind[operation] === OperationKind.query) return events === 1;
  return events <= eventMax(operation, batchSizeLimit);
}

/** The trailer is well-formed, no sub-batch is too large, and the largest possible reply fits a message. */
function multiBatchValid(
  operation: number,
  bytes: Uint8Array,
  at: number,
  length: number,
  batchSizeLimit: number,
): boolean {
  const eventSize = operationEventSize[operation]!;
  const count = multiBatchCheck(bytes, at, length, eventSize);
  if (count === 0) return false;
  const query = operationKind[operation] === OperationKind.query;
  // The server's own limit on request bodies does not cap the reply.
  const resultsMax = resultMax(operation, messageBodySizeMax);
  let results = 0;
  for (let index = 0; index < count; index += 1) {
    const events = multiBatchElements(bytes, at, length, index);
    if (!eventCountValid(operation, events, batchSizeLimit)) return false;
    const expected = query ? u32(bytes, at + index * eventSize + queryLimitAt(operation)) : events;
    results += Math.min(expected, resultsMax);
  }
  const resultSize = operationResultSize[operation]!;
  return results * resultSize + multiBatchTrailerSize(resultSize, count) <= messageBodySizeMax;
}

/**
 * Ends a reply of `results` results: appends the trailer if the operation has one.
 * @param counts - Results of each sub-batch.
 * @returns The length of the whole body.
 */
export function finishReply(
  operation: number,
  bytes: Uint8Array,
  at: number,
  results: number,
  counts: Uint16Array,
  subBatches: number,
): number {
  const size = operationResultSize[operation]!;
  if (operationMultiBatch[operation] === 0) return results * size;
  const length = multiBatchFinish(bytes, at, results * size, size, counts, subBatches);
  assert(length <= messageBodySizeMax, "the reply fits a message");
  return length;
}

function u32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  );
}
