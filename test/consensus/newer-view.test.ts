// @module-tag quick
/**
 * Clients can know of a view that no replica knows any more: its only witness lost its disk. They are served all the
 * same, and hear when their session has ended.
 */
import { expect, test } from "vitest";
import { EvictionReason } from "../../src/protocol/status.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromReplica } from "./cluster.ts";

/** Above every view that the cluster gets to. */
const newerView = 70;

test.each([1, 2, 3, 5])(
  "%i replicas answer a client that knows of a newer view",
  (replicaCount) => {
    const cluster = new Cluster(replicaCount);
    cluster.client.view = newerView;
    cluster.askTimes(3);
    cluster.lookUp();
    expect(cluster.primary!.replica.view).toBeLessThan(newerView);
  },
);

/** What the primary says to a client of which it has no session, with this number. */
function strangerHears(cluster: Cluster, session: number): Cluster["evictions"] {
  const stranger = new TestClient(9);
  stranger.session = session;
  stranger.view = newerView;
  const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  const request = stranger.request(Operation.lookupAccounts, body);
  cluster.primary!.receive(request, fromReplica);
  for (let ticks = 0; ticks < 100; ticks += 1) cluster.tick();
  return cluster.evictions;
}

test("a session that has ended is said to have, in the view that the client knows", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(5);
  const executed = cluster.primary!.replica.commitMin;
  expect(strangerHears(cluster, executed)).toEqual([
    { client: 9, view: newerView, reason: EvictionReason.noSession },
  ]);
});

test("a session that may have begun in the newer view is not said to have ended", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(5);
  const { commitMin } = cluster.primary!.replica;
  expect(strangerHears(cluster, commitMin + 1)).toEqual([]);
});
