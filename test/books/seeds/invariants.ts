/**
 * The invariants at the heads of the client's files, as far as they concern a state. They hold whenever no promise is
 * left to run. They are here, and not methods, so that no application loads them. checker.ts has those about order.
 */
import type { Channel } from "../../../src/books/transport/channel.ts";
import type { Lane } from "../../../src/books/transport/lane.ts";
import type { Waiter } from "../../../src/books/transport/waiter.ts";
import type { BatchCall } from "../../../src/client/batch.ts";
import { isAwaited, isWrite, unblocked } from "../../../src/client/order.ts";
import type { Queue } from "../../../src/client/queue.ts";
import type { Session } from "../../../src/client/session.ts";
import { assert } from "../../../src/core/assert.ts";
import { lanesMax } from "../../../src/wire/window.ts";

const rises = (numbers: readonly number[]): boolean =>
  numbers.every((number, index) => index === 0 || numbers[index - 1]! <= number);

export function checkQueue(queue: Queue): void {
  const { session } = queue;
  const [waiting, sent] = [queue["batches"], queue["sent"]];
  assert(rises(waiting.map(({ turn }) => turn)), "batches wait in the order of their turns");
  const newest = new Map(waiting.map((batch) => [batch.operation, batch]));
  assert(newest.size === queue["newest"].size, "only operations that wait have a newest batch");
  for (const [operation, batch] of newest)
    assert(
      queue["newest"].get(operation) === batch,
      "the newest batch is the last of its operation",
    );
  const waitingCalls = waiting.flatMap(({ calls }) => calls);
  const sentCalls = sent.flatMap(({ calls }) => calls);
  assert(!waitingCalls.some(({ isSent }) => isSent), "a call that waits is not sent");
  assert(waiting.every(isAwaited), "no batch waits for calls that have ended");
  assert(
    sentCalls.every(({ isSent }) => isSent),
    "a call in flight is sent",
  );
  const open = [...waitingCalls, ...sentCalls].filter(({ settled }) => !settled);
  assert(open.length === queue["open"], "each open call either waits or is in flight");
  assert(
    sent.every((request) => session.carries(request)),
    "the session has each request in flight",
  );
  assert(queue["filling"] === 0, "no batch is being written");
  if (queue["ready"] && sent.length === 0)
    assert(waiting.length === 0 || queue["alarm"] !== null, "an idle session gets what waits");
  for (const writes of [false, true]) {
    const count = sent.filter((request) => isWrite(request) === writes).length;
    assert(count <= (session.hasWindow ? lanesMax : 1), "the session has room for its requests");
  }
  if (session.hasWindow && queue["isStuck"][1]) {
    const free = unblocked(
      waiting,
      sent.flatMap(({ members }) => members),
      queue["readRule"],
    );
    assert(sent.length > 0 || !free.some(isWrite), "writes are stuck only behind a request");
  }
  checkSession(session);
}

function checkSession(session: Session): void {
  const { all, writes } = session["flights"];
  assert(rises(all.map(({ number }) => number)), "flights are in the order of their numbers");
  for (const [index, { after }] of all.entries())
    assert(
      after.every((earlier) => all.slice(0, index).includes(earlier)),
      "a flight waits only for earlier ones",
    );
  for (const [index, { after }] of writes.entries())
    assert(after[0] === writes[index - 1], "a write waits for the write before it");
}

export function checkChannel(channel: Channel, queue: Queue): void {
  for (const lane of [channel["writes"], channel["reads"]]) checkLane(lane, queue);
  if (channel.calls.isIdle) assert(channel["writes"]["oldest"] === null, "only a call has a write");
}

function checkLane(lane: Lane, queue: Queue): void {
  const waiters: Waiter[] = [];
  for (let waiter = lane["oldest"]; waiter !== null; waiter = waiter.later) {
    assert(waiter.earlier === (waiters.at(-1) ?? null), "an item is in one place");
    assert(!waiter.ended, "an item that has ended has left its lane");
    waiters.push(waiter);
  }
  assert(rises(waiters.map(({ number }) => number)), "items are numbered in their order");
  assert(lane["newest"] === (waiters.at(-1) ?? null), "the newest item is the last");
  const calls = checkRequests(lane, queue);
  // The queue copies the scope of a request that it gives an old turn.
  const requestOf = ({ packed }: Waiter): number =>
    calls.findIndex(
      ({ scope }) => packed !== null && scope?.accounts === packed.request.scope?.accounts,
    );
  const next = lane["unpacked"] === null ? waiters.length : waiters.indexOf(lane["unpacked"]);
  assert(next >= 0, "the first unpacked item is in the lane");
  assert(
    waiters.slice(next).every((waiter) => requestOf(waiter) < 0),
    "an item that waits is in no request",
  );
  const requests = waiters.map(requestOf).filter((index) => index >= 0);
  assert(rises(requests), "requests have the items in the order of their calls");
  assert(new Set(requests).size === calls.length, "an open request has an open item");
  assert(
    waiters.length === 0 || calls.length > 0 || lane["pauses"] > 0,
    "the queue has taken the items of an idle lane",
  );
}

/** Returns the lane's open requests. */
function checkRequests(lane: Lane, queue: Queue): BatchCall[] {
  const taken = queue["taken"].get(lane) ?? [];
  const open = taken.filter(({ settled }) => !settled);
  assert(open.length > 0 || taken.length === 0, "a busy lane has an open request");
  const known = [...queue["batches"], ...queue["sent"]].flatMap(({ calls }) => calls);
  assert(
    open.every((call) => known.includes(call)),
    "each request of a lane either waits or is in flight",
  );
  assert(rises(open.map(({ turn }) => turn)), "a lane's requests have their turns in order");
  assert(
    !lane.writes || open.slice(0, -1).every(({ isSent }) => isSent),
    "a write follows only writes that are in flight",
  );
  return open;
}
