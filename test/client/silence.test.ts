// @module-tag quick
/** Connections that stay open and carry nothing: a firewall has forgotten them, or a machine has lost its power. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { connect, endAll, inTime, pass, requests, start, stopTime, transfer } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);

/** A client with a session. */
async function connected() {
  const replica = await start();
  const client = connect([replica]);
  let count = 0;
  const answers = () => count;
  const call = (id: bigint): void => {
    client.createTransfers([transfer(id)]).then(() => {
      count += 1;
    });
  };
  call(1n);
  await pass(5000, () => count === 1);
  return { replica, call, answers };
}

test("a call goes on over a new connection when the old one is dead", async () => {
  const { replica, call, answers } = await connected();
  replica.stall();
  call(2n);
  await pass(20_000, () => answers() === 2);
  expect(answers()).toBe(2);
});

test("a request is not sent again into a connection that has not taken it", async () => {
  const { replica, call, answers } = await connected();
  const goOn = replica.stall();
  call(2n);
  await pass(9000);
  goOn();
  await pass(5000, () => answers() === 2);
  expect(requests(replica)).toHaveLength(2);
});

test("a replica that is slow and there keeps its connection, and is asked again", async () => {
  const replica = await start();
  const client = connect([replica]);
  replica.onRequest = (received) => {
    if (requests(replica).length === 6) received.reply();
  };
  let answered = false;
  client.createTransfers([transfer(1n)]).then(() => {
    answered = true;
  });
  await pass(60_000, () => answered);
  expect(answered).toBe(true);
  expect(replica.connections).toBe(1);
});

test("a connection that owes an answer at every tick, but gives them all, is kept", async () => {
  const replica = await start();
  replica.onRequest = (received) => void setTimeout(received.reply, 20);
  const client = connect([replica]);
  const readOn = (): void => void client.lookupAccounts([1n]).then(readOn, () => {});
  readOn();
  await pass(11_000);
  expect(replica.connections).toBe(1);
});

test("links that fall silent together are replaced together", async () => {
  const replicas = [await start(), await start(), await start()];
  for (const [index, replica] of replicas.entries()) replica.index = index;
  const client = connect(replicas);
  await inTime(client.lookupAccounts([1n]));
  for (const replica of replicas) {
    replica.stall();
    replica.onRequest = () => {};
  }
  client.lookupAccounts([1n]).catch(() => {});
  await pass(12_000);
  expect(replicas.map(({ connections }) => connections)).toEqual([2, 2, 2]);
});

test.each([
  ["stays the same for a small", 1, 3],
  ["doubles for a large", 200, 2],
])("the limit on silence %s request", async (_, count, connections) => {
  const replica = await start();
  const client = connect([replica]);
  await inTime(client.lookupAccounts([1n]));
  replica.pongs = false;
  replica.onRequest = () => {};
  client.createTransfers(Array(count).fill(transfer(1n))).catch(() => {});
  await pass(25_000);
  expect(replica.connections).toBe(connections);
});
