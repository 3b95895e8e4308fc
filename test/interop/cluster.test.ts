/**
 * A cluster of three under what was made for TigerBeetle: the official client's own test program,
 * unmodified, with one replica after the other killed and restarted; and the
 * recordings of conformance/, each on a cluster of its own.
 */

import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "tigerbeetle-node";
import { afterAll, describe, expect, test } from "vitest";
import { type Replayed, recordingsFor, replayReally } from "../conformance/real-replay.ts";
import type { ReplayClient } from "../conformance/replay.ts";
import { makeAccount, makeQueryFilter, makeTransfer } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { cleanUp } from "../support/processes/server.ts";
import { watched, watchedClient } from "../support/processes/server-watch.ts";
import { firstInCi, nightlyTest, sweep } from "../support/sweeps.ts";
import { type RunSuite, suiteTests, timedTest, withSuite } from "./official-suite.ts";
import { stopIntact } from "./stop-intact.ts";

afterAll(cleanUp);

/** The view in which the cluster answers now. */
async function viewOf(cluster: ClusterProcesses): Promise<number> {
  const session = await watched(ClusterSession.register(cluster.ports), cluster.ports);
  session.close();
  return session.view;
}

describe("the official client's tests", () => {
  test("pass while one replica after the other is killed, the primary included", async () => {
    const { code, output, passed, kills, view } = await withSuite(passDuringKills);
    expect(code, output).toBe(0);
    expect(passed, output).toBe(suiteTests.length);
    console.log(`killed under the official client's tests: ${JSON.stringify(kills)}`);
    expect(kills.primary).toBeGreaterThan(0);
    expect(view).toBeGreaterThan(0);
  });
});

async function passDuringKills(runSuite: RunSuite) {
  const cluster = await ClusterProcesses.start(3);
  let passed = 0;
  let over = false;
  const kills = { all: 0, primary: 0 };
  const onPassed = (count: number): void => {
    passed = count;
  };
  const suite = runSuite(cluster.addresses, { onPassed }).finally(() => {
    over = true;
  });
  while (!over) {
    await pause(100);
    // A change of the primary may take up the second after which a transfer expires there.
    if (over || passed === timedTest) continue;
    const primary = (await viewOf(cluster)) % 3;
    // Two times in three the primary; in the third the one after it.
    const replica = kills.all % 3 === 2 ? (primary + 1) % 3 : primary;
    await cluster.kill(replica);
    kills.all += 1;
    if (replica === primary) kills.primary += 1;
    await pause(500);
    await cluster.startReplica(replica);
    // Two of three must have the log before the next one is killed.
    await cluster.untilCaughtUp(replica);
  }
  const result = await suite;
  const output = `${result.output}\n${cluster.logs}`;
  const view = await viewOf(cluster);
  await stopIntact(cluster);
  return { ...result, output, kills, view };
}

test("a client that knows nobody but a follower is answered", async () => {
  const cluster = await ClusterProcesses.start(3);
  const primary = (await viewOf(cluster)) % 3;
  const follower = (primary + 1) % 3;
  const client = watchedClient(
    createClient({ cluster_id: 0n, replica_addresses: [String(cluster.ports[follower])] }),
    cluster.ports,
  );
  try {
    expect((await client.createAccounts([makeAccount(1n), makeAccount(2n)])).length).toBe(2);
    const results = await client.createTransfers([makeTransfer(1n, 1n, 2n, 5n)]);
    expect(results.map(({ status }) => status)).toEqual([created]);
    const [debited] = await client.lookupAccounts([1n]);
    expect(debited!.debits_posted).toBe(5n);
    const found = await client.queryTransfers(makeQueryFilter({ limit: 10 }));
    expect(found.map(({ id }) => id)).toEqual([1n]);
  } finally {
    client.destroy();
  }
  await stopIntact(cluster);
});

const twin = 2;

/** One replica has no addon. Every op names an earlier checkpoint, and a replica whose own differs from it stops. */
async function startMixed(): Promise<ClusterProcesses> {
  const cluster = await ClusterProcesses.format(3);
  await Promise.all(
    [0, 1, 2].map((replica) =>
      cluster.startReplica(replica, cluster.addresses, { withoutAddon: replica === twin }),
    ),
  );
  expect(cluster.servers[twin]!.log).toContain("PACIOLI_NO_ADDON");
  return cluster;
}

// The recordings' batches are too small for some kernels, and too few for a sorted run.
nightlyTest("a replica without the addon writes the same blocks for full batches", async () => {
  const cluster = await startMixed();
  const client = watchedClient(
    createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) }),
    cluster.ports,
  );
  await client.createAccounts([1n, 2n, 3n].map((id) => makeAccount(id)));
  let id = 0n;
  // The first run is complete after 35 batches. The small ones lead to the ops that name its checkpoint.
  for (const size of [...Array(36).fill(8189), ...Array(70).fill(1)]) {
    const batch = Array.from({ length: size }, () => {
      id += 1n;
      const userData = { user_data_128: (id % 5n) << 70n, user_data_32: Number(id % 3n) };
      return { ...makeTransfer(id, 1n + (id % 2n), 3n, id), ...userData };
    });
    expect((await client.createTransfers(batch)).at(-1)!.status).toBe(created);
  }
  client.destroy();
  await watched(stopIntact(cluster), cluster.ports);
});

async function openCluster(): Promise<Replayed> {
  const cluster = await startMixed();
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: cluster.ports.map(String),
  });
  const end = async (): Promise<void> => {
    client.destroy();
    await watched(cluster.untilCaughtUp(twin), cluster.ports);
    await cluster.stop();
    cluster.remove();
  };
  return { client: watchedClient(client, cluster.ports) as unknown as ReplayClient, end };
}

// Those that sleep leave the machine free for each other.
describe.concurrent("three replicas, sleeping", sweep, () => {
  test.each(firstInCi(1, recordingsFor("cluster", "sleeping")))(
    "answer recording %s",
    async (name) => {
      expect(await replayReally(name, openCluster)).toBe(150);
    },
  );
});

describe("three replicas", sweep, () => {
  test.each(firstInCi(1, recordingsFor("cluster", "awake")))(
    "answer recording %s",
    async (name) => {
      expect(await replayReally(name, openCluster)).toBe(150);
    },
  );
});
