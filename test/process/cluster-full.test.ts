/** Three servers whose files cannot grow. test/consensus/full-disks.test.ts has the decisions; this is their wiring. */
import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import type { ClusterStatus } from "../../src/tools/status/judge.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, pacioli, temporaryFolder } from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";

afterAll(cleanUp);

const batchSize = 8189;

test("a full cluster answers reads, says why writes wait, and resumes when two replicas have room", async () => {
  const cluster = await ClusterProcesses.format(3);
  const fileSizeMax = statSync(cluster.files[0]!).size + 32 * 1024 * 1024;
  const start = (replica: number) => cluster.startReplica(replica, undefined, { fileSizeMax });
  const replicas = [0, 1, 2];
  const connect = () =>
    watchedClient(
      createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) }),
      cluster.ports,
    );
  const allFull = () =>
    Promise.all(replicas.map((replica) => cluster.untilLog(replica, /there is no room for/)));
  const posted = async (): Promise<number> => {
    const reader = connect();
    const [payer] = await reader.lookupAccounts([1n]);
    reader.destroy();
    return Number(payer!.debits_posted);
  };
  await Promise.all(replicas.map(start));
  // The load must not fill the files before the raise, because a full cluster stays at the lowest level that serves.
  await untilLevel(cluster.ports, levelLatest.number);

  const writer = connect();
  await writer.createAccounts([makeAccount(1n), makeAccount(2n)]);
  let sent = 0;
  let sentMax = Number.POSITIVE_INFINITY;
  const load = (async () => {
    while (sent < sentMax) {
      const ids = Array.from({ length: batchSize }, (_, index) => BigInt(sent + index + 1));
      await writer.createTransfers(ids.map((id) => makeTransfer(id, 1n, 2n, 1n)));
      sent += batchSize;
    }
  })();
  await allFull();
  expect(await posted()).toBeGreaterThanOrEqual(batchSize);

  const acknowledged = sent;
  await Promise.all(replicas.map((replica) => cluster.kill(replica)));
  await Promise.all(replicas.map(start));
  await allFull();
  expect(await posted()).toBeGreaterThanOrEqual(acknowledged);
  // The writer's own read passes its write.
  await writer.lookupAccounts([1n]);
  const late = writer.createAccounts([makeAccount(3n)], { timeoutMs: 500 });
  await expect(late).rejects.toMatchObject({ outcome: "none", reason: "disk_full" });
  const { status, stdout } = pacioli([
    "status",
    "--cluster=0",
    `--addresses=${cluster.addresses}`,
    "--json",
  ]);
  const report = JSON.parse(stdout) as ClusterStatus;
  expect(report.replicas.map(({ health }) => health)).toEqual(replicas.map(() => "disk_full"));
  expect(status).not.toBe(0);
  const accounts = join(temporaryFolder(), "accounts.csv");
  expect(
    pacioli(["export", `--addresses=${cluster.addresses}`, "--what=accounts", accounts]),
  ).toMatchObject({ status: 0, stderr: "" });

  const giveRoom = (replica: number): void => {
    execFileSync("prlimit", [`--pid=${cluster.servers[replica]!.processId}`, "--fsize=unlimited:"]);
  };
  // The primary stays full, and the others write more than its file can take.
  const primary = report.leader!.replica;
  sentMax = sent + 40 * batchSize;
  for (const replica of replicas) if (replica !== primary) giveRoom(replica);
  await load;
  expect(await posted()).toBe(sent);
  expect(statSync(cluster.files[(primary + 1) % 3]!).size).toBeGreaterThan(fileSizeMax);

  giveRoom(primary);
  await cluster.untilCaughtUp(primary);
  writer.destroy();
  await cluster.stop();
});
