/**
 * Upper bound on the size of a request's reply in bytes, computed from the request alone. One op builds all replies of
 * a group, so requests share a prepare only while the sum of their bounds stays within a limit. The request has passed
 * validation, so its body is well-formed.
 */
import { assert } from "../../core/assert.ts";
import { messageBodySizeMax } from "../../core/limits.ts";
import { roomOf } from "../../protocol/body.ts";
import {
  multiBatchCount,
  multiBatchElementsTotal,
  multiBatchTrailerSize,
} from "../../protocol/multi-batch.ts";
import {
  Operation,
  OperationKind,
  operationEventSize,
  operationKind,
  operationMultiBatch,
  operationResultSize,
  queryLimitAt,
  registerReplyBodySize,
} from "../../protocol/operations.ts";

export function replyBytesMax(
  operation: number,
  words: Uint32Array,
  bytes: Uint8Array,
  bodyAt: number,
  bodySize: number,
): number {
  assert(bodyAt % 4 === 0, "a query's limit is read as a word");
  if (operation === Operation.register) return registerReplyBodySize;
  const kind = operationKind[operation];
  if (kind === OperationKind.none) return 0;
  const resultSize = operationResultSize[operation]!;
  if (kind === OperationKind.books) return roomOf(operation, bytes, bodyAt, bodySize) * resultSize;
  const eventSize = operationEventSize[operation]!;
  assert(bodySize % eventSize === 0, "a validated body is a multiple of its event size");
  if (operationMultiBatch[operation] === 0) {
    assert(
      kind === OperationKind.batch || bodySize === eventSize,
      "a validated query has one filter",
    );
    const results =
      kind === OperationKind.batch
        ? bodySize / eventSize
        : words[(bodyAt + queryLimitAt(operation)) / 4]!;
    return Math.min(messageBodySizeMax, results * resultSize);
  }
  const subBatches = multiBatchCount(bytes, bodyAt, bodySize);
  assert(subBatches > 0, "a validated body has a sub-batch");
  const trailer = multiBatchTrailerSize(resultSize, subBatches);
  let results = 0;
  if (kind === OperationKind.batch) {
    results = multiBatchElementsTotal(bytes, bodyAt, bodySize, eventSize);
  } else {
    assert(subBatches * eventSize < bodySize, "each validated sub-batch has a filter");
    for (let index = 0; index < subBatches; index += 1) {
      results += words[(bodyAt + index * eventSize + queryLimitAt(operation)) / 4]!;
    }
  }
  return Math.min(messageBodySizeMax, results * resultSize + trailer);
}
