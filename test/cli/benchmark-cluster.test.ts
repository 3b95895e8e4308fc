/** The benchmark's load on a cluster whose primary changes: it goes on, and nothing happens twice. */
import { afterEach, expect, test, vi } from "vitest";
import { complaint } from "../../src/tools/benchmark/report.ts";
import { Runner, type RunOptions, type RunResult } from "../../src/tools/benchmark/runner.ts";
import {
  type Misbehaviour,
  ReferenceCluster,
  type ReferenceServer,
  startReferenceServer,
  stopTime,
} from "./reference-server.ts";

const servers: ReferenceServer[] = [];

afterEach(async () => {
  vi.useRealTimers();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

async function startCluster(
  view: number,
  misbehaviour: Misbehaviour = {},
): Promise<ReferenceCluster> {
  const cluster = new ReferenceCluster(3);
  cluster.view = view;
  for (let replica = 0; replica < 3; replica += 1) {
    servers.push(await startReferenceServer(misbehaviour, cluster, replica));
  }
  return cluster;
}

/** Loads the cluster; the books must be right in the end, whatever has happened meanwhile. */
async function load(
  cluster: ReferenceCluster,
  changes: Partial<RunOptions> = {},
): Promise<RunResult> {
  const options: RunOptions = {
    addresses: servers.map(({ port }) => ({ host: "127.0.0.1", port })),
    cluster: 0n,
    accounts: 20,
    transfers: 2000,
    batch: 50,
    clients: 2,
    idOrder: "sequential",
    pendingShare: 0,
    hotAccounts: 0,
    seed: 7,
    idSpace: 0,
    ...changes,
  };
  const hooks = { onPhase: () => {}, onProgress: () => {}, onBatch: () => {} };
  const result = await new Runner(options, hooks).run();
  expect(complaint({ options, result, server: undefined })).toBeUndefined();
  expect(cluster.ledger.transfers.size).toBe(options.transfers);
  return result;
}

test.each([0, 1, 5, 300])("finds the primary of view %i, and sends nothing twice", async (view) => {
  const cluster = await startCluster(view);
  stopTime();
  expect((await load(cluster)).retries).toBe(0);
});

test("does without replicas that are not there", async () => {
  const cluster = await startCluster(1);
  await servers[0]!.close();
  await servers[2]!.close();
  stopTime();
  expect((await load(cluster)).retries).toBe(0);
});

test("goes on when the primary ends", async () => {
  const cluster = await startCluster(0);
  cluster.onRequest = (requests) => {
    if (requests !== 20) return;
    void servers[0]!.close();
    cluster.view = 1;
  };
  expect((await load(cluster)).retries).toBeGreaterThan(0);
});

test("goes on when the primary stands still, even in the middle of a request", async () => {
  const cluster = await startCluster(0);
  cluster.onRequest = (requests) => {
    if (requests !== 5) return;
    servers[0]!.pause();
    setTimeout(() => {
      cluster.view = 1;
    }, 300);
  };
  // Larger than what the kernel takes of a connection that is not read.
  const result = await load(cluster, { transfers: 16_378, batch: 8189, clients: 8, accounts: 100 });
  expect(result.retries).toBeGreaterThan(0);
});

test("goes on when the primaries end one after the other and come back", async () => {
  const cluster = await startCluster(0);
  const ports = servers.map(({ port }) => port);
  cluster.onRequest = (requests) => {
    if (requests % 10 !== 0 || cluster.view === 6) return;
    const primary = cluster.view % 3;
    const before = servers[primary]!;
    cluster.view += 1;
    void before.close().then(async () => {
      servers[primary] = await startReferenceServer({}, cluster, primary, ports[primary]!);
    });
  };
  expect((await load(cluster, { batch: 20 })).retries).toBeGreaterThan(0);
  expect(cluster.view).toBe(6);
});

test("a change of views without any loss", async () => {
  const cluster = await startCluster(0);
  cluster.onRequest = (requests) => {
    if (requests % 10 === 0) cluster.view += 1;
  };
  await load(cluster);
  expect(cluster.view).toBeGreaterThan(3);
});

test("says so when nobody is there", async () => {
  const cluster = await startCluster(0);
  const text = servers.map(({ port }) => `127.0.0.1:${port}`).join(", ");
  await Promise.all(servers.map((server) => server.close()));
  await expect(load(cluster)).rejects.toThrow(`nothing is listening on ${text}; start a server`);
});

test("says so when all replicas serve another cluster", async () => {
  const cluster = await startCluster(0);
  await expect(load(cluster, { cluster: 9n })).rejects.toThrow(/another cluster; give --cluster=N/);
});

test("an invalid reply ends it, although other replicas remain", async () => {
  const cluster = await startCluster(0, { corrupt: (message) => message.fill(1, 260, 261) });
  await expect(load(cluster)).rejects.toThrow("sent a body with a wrong checksum");
});

test("gives up after a minute without a reply", async () => {
  const cluster = await startCluster(0);
  stopTime();
  cluster.onRequest = (requests) => {
    if (requests === 20) vi.advanceTimersByTime(61_000);
  };
  await expect(load(cluster)).rejects.toThrow(/^no reply came from \S+ \S+ \S+ for a minute\.$/);
});
