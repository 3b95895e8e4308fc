// @module-tag quick
/**
 * A client that does not hear the primary learns from a follower that its session has ended; it would ask for ever. The
 * follower says so only of sessions whose beginning it has executed: others may have begun at ops that it does not
 * have.
 */
import { expect, test } from "vitest";
import { EvictionReason } from "../../src/protocol/status.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromReplica } from "./cluster.ts";

test.each([
  { beyond: 0, told: [{ client: 9, reason: EvictionReason.noSession }] },
  { beyond: 1, told: [] },
])(
  "a session that began $beyond ops after the last one that a follower has executed",
  ({ beyond, told }) => {
    const cluster = new Cluster(3);
    cluster.askTimes(5);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    const follower = cluster.nodes.find((node) => node !== cluster.primary)!;
    for (const node of cluster.nodes)
      if (node !== follower) cluster.cutBetween(node.index, follower.index);
    const stranger = new TestClient(9);
    stranger.session = follower.replica.commitMin + beyond;
    const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
    follower.receive(stranger.request(Operation.lookupAccounts, body), fromReplica);
    expect(cluster.evictions).toMatchObject(told);
    expect(cluster.evictions).toHaveLength(told.length);
    expect(follower.replica.counters.requests.evictions).toBe(told.length);
  },
);
