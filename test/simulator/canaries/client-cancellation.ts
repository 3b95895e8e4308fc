/**
 * Bugs in what our own client leaves behind when a call is cancelled or a timer is no longer needed. They harm other
 * calls, or later ones. The replicas are correct.
 */

import type { BatchCall } from "../../../src/client/batch.ts";
import type { Timer } from "../../../src/client/platform.ts";
import type { Queue } from "../../../src/client/queue.ts";
import { headerSize } from "../../../src/core/limits.ts";
import { operationResultSize } from "../../../src/protocol/operations.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

function ofClient(name: string, what: string, installClient: (client: Queue) => void): Canary {
  return { name, what, replicasMin: 3, install: () => {}, installClient };
}

/**
 * Calls of different sizes wait in one batch, and one that is not the first times out. Some of its events are sent
 * although it reports `none`, and events of another call are left out.
 */
const removeWrongOffset = ofClient(
  "remove-wrong-offset",
  "a cancelled call is cut out of its batch as if all calls before it had its size",
  (client) => {
    const remove = client.remove.bind(client);
    client.remove = (call) => {
      const batch = client["batches"].find(({ calls }) => calls.includes(call));
      if (batch === undefined) return remove(call);
      const { bytes } = batch.memory;
      const size = call.events * batch["eventSize"];
      const at = headerSize + batch.calls.indexOf(call) * size;
      const before = bytes.slice(0, headerSize + batch["eventsSize"]);
      const outcome = remove(call);
      bytes.set(before);
      bytes.copyWithin(at, at + size, before.length);
      return outcome;
    };
  },
);

/** The first of two calls in a request times out during a failover, and the second receives the first one's results. */
const cancelledShiftsResults = ofClient(
  "cancelled-shifts-results",
  "reading a reply skips a cancelled call without skipping its results",
  (client) => {
    const cancelled = new WeakSet<BatchCall>();
    const remove = client.remove.bind(client);
    client.remove = (call) => {
      cancelled.add(call);
      return remove(call);
    };
    const replied = client.replied.bind(client);
    client.replied = (reply, size, request) => {
      const { calls, operation } = client["sent"].find((sent) => sent === request)!;
      const resultWords = operationResultSize[operation]! / 4;
      let skipped = 0;
      for (const call of calls) {
        const answer = call.answer.bind(call);
        call.answer = (memory, at, count) => {
          answer(memory, at - skipped * resultWords, count);
          if (cancelled.has(call)) skipped += count;
        };
      }
      replied(reply, size, request);
    };
  },
);

/**
 * The only call of a request times out, and the cluster executes the request anyway. The next request does not
 * follow that one, so the cluster drops it forever.
 */
const abandonRequest = {
  ...ofClient(
    "abandon-request",
    "cancelling the only call in flight frees the session for the next request",
    (client) => {
      const session = client["session"];
      const remove = client.remove.bind(client);
      client.remove = (call) => {
        const outcome = remove(call);
        const sent = client["sent"].find(({ calls }) => calls.length === 1 && calls[0] === call);
        const flight = sent && session["flights"].of(sent);
        if (flight !== undefined) {
          client["land"]((request) => request === sent);
          session["cancel"](flight);
          client["recall"]();
          client["sendNext"]();
        }
        return outcome;
      };
    },
  ),
  overrides: directed.waitingCalls,
};

/**
 * A call waits for the session, is sent, and is still in flight when `connectTimeoutMs` ends. It fails with
 * `ERR_UNREACHABLE` and the outcome `none`, although its transfers are executed.
 */
const connectTimerSurvives = ofClient(
  "connect-timer-survives",
  "registering does not stop the connect timeout of the calls that waited for it",
  (client) => {
    const registered = client.registered.bind(client);
    const stopWaiting = client["stopWaiting"].bind(client);
    client.registered = (batchSizeLimit) => {
      client["stopWaiting"] = () => {};
      registered(batchSizeLimit);
      client["stopWaiting"] = stopWaiting;
    };
  },
);

/**
 * After an idle moment, a client no longer retries or asks for the view on its own. If the primary then fails and stays
 * down, its call hangs although the other replicas have begun a new view.
 */
const staleRetryTimer = ofClient(
  "stale-retry-timer",
  "a retry timer that fires while the session is idle still counts as running",
  (client) => {
    const session = client["session"];
    let last: Timer | null = null;
    const watch = session["watch"].bind(session);
    session["watch"] = () => {
      watch();
      last = session["timer"];
    };
    const tick = session["tick"].bind(session);
    session["tick"] = (nowMs) => {
      tick(nowMs);
      if (session["fields"].session !== 0) session["timer"] ??= last;
    };
  },
);

export const clientCancellationCanaries: readonly Canary[] = [
  removeWrongOffset,
  cancelledShiftsResults,
  abandonRequest,
  { ...connectTimerSurvives, overrides: { restless: true } },
  staleRetryTimer,
];
