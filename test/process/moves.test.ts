/** Real replicas are killed and moved while a client writes. No peer takes a correct file for a copy. */
import { renameSync } from "node:fs";
import { createClient } from "tigerbeetle-node";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, copyDataFile } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);

test("no kill or move gets a data file refused", sweep, async () => {
  const cluster = await ClusterProcesses.start(3);
  const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
  onTestFinished(() => client.destroy());
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  await cluster.untilLog(0, /running at format level/);
  let paid = 0n;
  let isOver = false;
  const paying = (async () => {
    for (; !isOver; paid += 1n) {
      await client.createTransfers([makeTransfer(paid + 1n, 1n, 2n, 1n)]);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  })();

  const random = new Prng(1);
  for (let round = 0; round < sized(3, 100); round += 1) {
    const replica = random.below(3);
    expect(cluster.logs).not.toContain("refusing that file");
    await cluster.end(replica, round % 4 === 2 ? "stop" : "kill");
    if (round % 2 === 0) {
      const file = cluster.files[replica]!;
      copyDataFile(file, `${file}.moved`);
      expect((await pacioliHere(["retire", file])).status).toBe(0);
      renameSync(`${file}.moved`, file);
    }
    await cluster.startReplica(replica);
    // Every third process may die before its peers have judged it.
    if (round % 3 === 1) {
      await cluster.kill(replica);
      await cluster.startReplica(replica);
    }
    await cluster.untilCaughtUp(replica);
  }

  isOver = true;
  await paying;
  expect((await client.lookupAccounts([1n]))[0]!.debits_posted).toBe(paid);
  expect(cluster.logs).not.toContain("refusing that file");
  await cluster.stop();
});
