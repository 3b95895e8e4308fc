// @module-tag quick
/** Every way into the primary's queue checks whether the ledger is full. */
import { expect, test } from "vitest";
import { Operation } from "../../src/protocol/operations.ts";
import { begin, otherClient, reach, wait } from "./schedules.ts";

test("a new primary with a full ledger drops the requests that it kept", () => {
  const [cluster, primary, next] = begin();
  const { client, send } = otherClient(cluster);
  wait(cluster, 0.5);
  for (const { replica } of cluster.nodes)
    replica.stateMachine.isFull = (operation) => operation === Operation.createAccounts;
  send(next);
  wait(cluster, 1);
  expect(client.inFlight).not.toBeNull();
  primary.stop();
  reach(cluster, () => cluster.primary === next);
  wait(cluster, 2);
  expect(client.inFlight).not.toBeNull();
});
