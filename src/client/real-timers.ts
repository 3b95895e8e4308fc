/**
 * Timers that run although a user's test has faked them, before or after this module was loaded. A ledger in memory and
 * the feed's pauses use them: their waits are no part of the time that such a test controls.
 *
 * Jest, Vitest and Sinon all install `@sinonjs/fake-timers`, whose fakes carry their `clock`. That keeps each original
 * under its name with an underscore.
 */
import { performance } from "node:perf_hooks";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { type ClientPlatform, nodePlatform } from "./platform.ts";

function original<Call extends object>(name: string, call: Call): Call {
  return (call as { clock?: Record<string, Call | undefined> }).clock?.[`_${name}`] ?? call;
}

export const realSetTimeout = original("setTimeout", setTimeout);
export const realClearTimeout = original("clearTimeout", clearTimeout);
export const realSetImmediate = original("setImmediate", setImmediate);
export const realQueueMicrotask = original("queueMicrotask", queueMicrotask);

export const realPlatform: ClientPlatform = {
  ...nodePlatform,
  nowMs: () => performance.now(),
  setTimer: (callback, waitMs) => realSetTimeout(callback, Math.max(0, waitMs)),
  clearTimer: (timer) => realClearTimeout(timer as NodeJS.Timeout),
  afterReading: (callback) => void realSetImmediate(() => realSetImmediate(callback)),
};
