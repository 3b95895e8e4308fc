/**
 * Upper bound on the size of a request's reply in bytes, computed from the request alone. One op builds all replies of
 * a group, so requests share a prepare only while the sum of their bounds stays within a limit. The request has passed
 * validation, so its body is well-formed.
 */
import { messageBodySizeMax } from "../../core/limits.ts";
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
  if (operation === Operation.register) return registerReplyBodySize;
  const kind = operationKind[operation];
  if (kind === OperationKind.none) return 0;
  const resultSize = operationResultSize[operation]!;
  if (operationMultiBatch[operation] === 0) {
    const results =
      kind === OperationKind.batch
        ? Math.floor(bodySize / operationEventSize[operation]!)
        : words[(bodyAt + queryLimitAt(operation)) / 4]!;
    return Math.min(messageBodySizeMax, results * resultSize);
  }
  const subBatches = multiBatchCount(bytes, bodyAt, bodySize);
  const trailer = multiBatchTrailerSize(resultSize, subBatches);
  let results = 0;
  if (kind === OperationKind.batch) {
    const eventSize = operationEventSize[operation]!;
    results = multiBatchElementsTotal(bytes, bodyAt, bodySize, eventSize);
  } else {
    const eventSize = operationEventSize[operation]!;
    for (let index = 0; index < subBatches; index += 1) {
      results += words[(bodyAt + index * eventSize + queryLimitAt(operation)) / 4]!;
    }
  }
  return Math.min(messageBodySizeMax, results * resultSize + trailer);
}
