// @module-tag quick
/** Where reads are logged, a follower answers a query that a client repeats to it, and no other. */
import { expect, test } from "vitest";
import { Operation } from "../reference/operations.ts";
import { Cluster, fromClient } from "./cluster.ts";

test("a follower that has answered a repeated query passes over the next one of its log", () => {
  const cluster = new Cluster(3, { levels: { max: 3 } });
  cluster.ask();
  cluster.lookUp();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const follower = cluster.nodes.find((node) => node !== cluster.primary)!;
  const { stateMachine } = follower.replica;
  const prefetch = stateMachine.prefetch.bind(stateMachine);
  const executed: number[] = [];
  stateMachine.prefetch = (...request) => {
    if (request[0] !== Operation.pulse) executed.push(request[0]);
    return prefetch(...request);
  };

  follower.receive(cluster.client.lastRequest!, fromClient);
  cluster.tick();
  expect(executed).toEqual([Operation.lookupAccounts]);
  cluster.lookUp();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  expect(executed).toEqual([Operation.lookupAccounts]);
});
