// @module-tag quick
/** The limit on an owner's sessions travels in the log, so replicas with different limits keep the same table. */
import { expect, test } from "vitest";
import { resealHeader } from "../../src/wire/build.ts";
import { requestHeader } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, type Node } from "./cluster.ts";
import { heldAt, upgrade } from "./raising.ts";
import { isRaised, reach } from "./schedules.ts";

const limits = [2, 1, 3];
const idOf = (owner: number, client: number) => Uint32Array.of(client, 0, 7, owner);

function start(options: ClusterOptions = {}): Cluster {
  const setUp = (node: Node): void => {
    options.setUp?.(node);
    node.sessionsMax = limits[node.index];
  };
  const cluster = new Cluster(3, { ...options, setUp });
  reach(cluster, () => isRaised(cluster));
  return cluster;
}

function register(cluster: Cluster, owner: number, clients: readonly number[]): void {
  for (const client of clients) {
    const request = new TestClient(client).register();
    request.set(new Uint8Array(idOf(owner, client).buffer), requestHeader.at.client);
    resealHeader(request, 0);
    const registered = () => {
      cluster.primary?.receive(request, fromClient);
      return (cluster.primary?.parts?.sessions.find(idOf(owner, client), 0) ?? -1) !== -1;
    };
    expect(cluster.until(registered)).toBe(true);
  }
}

function sessionsOf({ parts }: Node, owner: number): number[] {
  const clients = Array.from({ length: 20 }, (_, index) => index + 1);
  return clients.filter((client) => parts!.sessions.find(idOf(owner, client), 0) !== -1);
}

test("every replica applies the limit of the primary that logged the register", () => {
  const cluster = start();
  const first = cluster.primary!;
  expect(first.index).toBe(1);
  register(cluster, 1, [1]);
  register(cluster, 2, [1, 2, 3, 4, 5, 6, 7, 8]);
  expect(sessionsOf(first, 2)).toEqual([8]);
  first.stop();
  expect(cluster.until(() => cluster.primary?.index === 2)).toBe(true);
  register(cluster, 2, [9, 10, 11, 12]);
  // One replica repairs its log, and one replays it.
  first.start();
  cluster.nodes[0]!.restart();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  for (const node of cluster.nodes) {
    expect([sessionsOf(node, 1), sessionsOf(node, 2)]).toEqual([[1], [10, 11, 12]]);
  }
});

test("a log of level 1 holds no limit, and is replayed without one", () => {
  const cluster = start(heldAt(1));
  register(cluster, 1, [1]);
  register(cluster, 2, [1, 2, 3, 4, 5, 6]);
  upgrade(...cluster.nodes);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  for (const node of cluster.nodes) {
    expect([sessionsOf(node, 1), sessionsOf(node, 2)]).toEqual([[], [1, 2, 3, 4, 5, 6]]);
  }
});
