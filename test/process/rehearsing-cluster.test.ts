// @module-tag nightly
/** Three replicas with production files serve a client that does not wait for their rehearsals, and restart in turn. */
import { afterEach, expect, test } from "vitest";
import { CreateAccountStatus, createClient } from "../../src/client/index.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { cleanUp } from "../support/processes/server.ts";

afterEach(cleanUp);

test("a client is served by replicas that rehearse, and finds an empty ledger", async () => {
  const cluster = await ClusterProcesses.format(3, { development: false });
  const replica_addresses = cluster.ports.map(String);
  const client = createClient({ cluster_id: 0n, replica_addresses });
  const starts = [0, 1, 2].map((replica) => cluster.startReplica(replica));
  try {
    // The rehearsal has an account with this id.
    const [result] = await client.createAccounts([{ id: 1n, ledger: 2, code: 2 }]);
    expect(result!.status).toBe(CreateAccountStatus.created);
  } finally {
    client.destroy();
  }
  await Promise.all(starts);

  const addresses = cluster.ports.map((port) => ({ host: "127.0.0.1", port }));
  const untilReady = () =>
    until(
      async () =>
        (await askCluster(addresses, 0n)).every((each) => each.report?.condition === "ready"),
      () => cluster.servers.map((server) => server?.log).join("\n"),
    );
  await untilReady();
  await cluster.end(2, "stop");
  await cluster.startReplica(2);
  await untilReady();
});
