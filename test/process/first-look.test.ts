// @module-tag quick
/** Three real replicas and our own client, on whichever backend this machine allows. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import type { ClusterStatus } from "../../src/tools/status/judge.ts";
import { ada, chart, line } from "../books/shop.ts";
import { stopIntact } from "../interop/stop-intact.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { cleanUp, pacioli } from "../support/processes/server.ts";
import { has } from "../support/systems.ts";

afterAll(cleanUp);

/** Waits until all replicas are ready, so that two of them can go on alone. */
async function primaryOf(cluster: ClusterProcesses): Promise<number> {
  let status: ClusterStatus;
  await until(
    () => {
      status = JSON.parse(pacioli(["status", "--json", `--addresses=${cluster.addresses}`]).stdout);
      return status.leader !== null && status.replicas.every(({ health }) => health === "ready");
    },
    () => cluster.logs,
  );
  return status!.leader!.replica;
}

test("three replicas lose their primary, and book every entry once", async () => {
  const cluster = await ClusterProcesses.start(3);
  const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
  onTestFinished(() => client.destroy());
  const books = await openBooks(client, { chart });
  const post = async (first: number, last: number): Promise<void> => {
    for (let number = first; number <= last; number += 1) {
      await books.post(`top-up-${number}`, { lines: [line("bank", ada, number)] });
    }
  };
  const balance = async () => String((await books.balance(ada, "USD")).available);

  await post(1, 10);
  expect(cluster.logs).toContain(has.ring ? "I/O backend: io_uring" : "I/O backend: portable");
  const primary = await primaryOf(cluster);
  await Promise.all([post(11, 20), cluster.kill(primary)]);
  expect(await balance()).toBe("210.00 USD");

  await cluster.startReplica(primary);
  await post(1, 21);
  expect(await balance()).toBe("231.00 USD");
  await stopIntact(cluster);
});
