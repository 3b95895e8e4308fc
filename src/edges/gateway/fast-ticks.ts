/**
 * Keeps `process.nextTick` fast, which Node's streams call several times for each request.
 *
 * It makes an object with computed keys. If a full collection finds no such object alive, V8 drops their shape, and from
 * then on builds each one in its runtime. One object that stays alive prevents that. Only speed depends on it.
 */
import { executionAsyncResource } from "node:async_hooks";

/** Resolves with the object to keep. */
export function tickToKeep(): Promise<object> {
  return new Promise((resolve) => process.nextTick(() => resolve(executionAsyncResource())));
}
