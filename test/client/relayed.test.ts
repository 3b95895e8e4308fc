// @module-tag quick
/** Clients that reach followers alone: those pass requests on, and give the answer only to who asks again. */
import { afterEach, beforeEach, expect, test } from "vitest";
import type { FakeReplica } from "./fake-replica.ts";
import { connect, endAll, inTime, pass, requests, start, stopTime, transfer } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

/** One of a cluster whose primary is another. */
async function follower(index: number, primary: number): Promise<FakeReplica> {
  const replica = await start();
  Object.assign(replica, { index, primary });
  const seen = new Set<number>();
  replica.onRequest = (received) => {
    if (seen.has(received.request)) received.reply();
    seen.add(received.request);
  };
  return replica;
}

test("calls through a follower are answered by the first repetition, and that comes soon", async () => {
  const replica = await follower(1, 0);
  const client = connect([replica]);
  await inTime(client.lookupAccounts([1n]));
  for (const id of [1n, 2n, 3n, 4n]) {
    let answered = false;
    client.createTransfers([transfer(id)]).then(() => {
      answered = true;
    });
    // An official client asks again after 600 ms.
    await pass(400, () => answered);
    expect(answered).toBe(true);
  }
  expect(requests(replica).map(({ request }) => request)).toEqual([1, 1, 2, 2, 3, 3, 4, 4, 5, 5]);
});

test("so they are when several followers are known and none of them is the primary", async () => {
  const replicas = [await follower(1, 0), await follower(2, 0)];
  const client = connect(replicas);
  await inTime(client.lookupAccounts([1n]));
  // The client asks both alternately, and each knows what the other relayed.
  for (const replica of replicas) replica.onRequest = (received) => received.reply();
  replicas[0]!.onRequest = () => {};
  let answered = false;
  client.createTransfers([transfer(1n)]).then(() => {
    answered = true;
  });
  await pass(400, () => answered);
  expect(answered).toBe(true);
});

test("a follower that takes long is asked less and less often", async () => {
  const replica = await follower(1, 0);
  const client = connect([replica]);
  await inTime(client.lookupAccounts([1n]));
  replica.onRequest = () => {};
  const before = requests(replica).length;
  client.createTransfers([transfer(1n)]).catch(() => {});
  await pass(10_000);
  expect(requests(replica).length - before).toBeLessThan(12);
});

test("a primary is given its time", async () => {
  const replica = await start();
  const client = connect([replica]);
  await inTime(client.lookupAccounts([1n]));
  replica.onRequest = () => {};
  client.createTransfers([transfer(1n)]).catch(() => {});
  await pass(400);
  expect(requests(replica)).toHaveLength(2);
});

test("when the primary closes the connection, the request goes to the next replica without a wait", async () => {
  const [primary, next] = [await start(), await start()];
  next.index = 1;
  const client = connect([primary, next]);
  await inTime(client.lookupAccounts([1n]));
  primary.onRequest = () => void primary.close();
  // No time passes, so no timer can send it.
  await client.createTransfers([transfer(1n)]);
  expect(requests(next)).toHaveLength(1);
});
