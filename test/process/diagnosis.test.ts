/** The logs of real replicas tell the causes of a failover apart, as docs/operating/troubleshooting.md says. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { askCluster, leaderOf } from "../../src/admin/cluster-status.ts";
import { createClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { version } from "../../src/core/version.ts";
import { ClusterProcesses, until } from "./cluster.ts";
import { FaultyLink, Way } from "./fault-proxy.ts";
import { cleanUp } from "./server.ts";

afterAll(cleanUp);

const replicas = [0, 1, 2];

interface Scene {
  readonly cluster: ClusterProcesses;
  readonly primary: number;
  readonly followers: readonly number[];
  /** Between the primary and the followers. */
  readonly links: readonly FaultyLink[];
}

/** Runs `fail` on a cluster under a light load. */
async function withCluster(args: string[], fail: (scene: Scene) => Promise<void>): Promise<void> {
  const main = join(import.meta.dirname, "stalling-disk.mjs");
  const cluster = await ClusterProcesses.format(3, { main, backend: "portable", args });
  const { ports } = cluster;
  const links = await Promise.all(
    ["01", "02", "12"].map((ends) => FaultyLink.open(ends, ports[Number(ends[1])]!, new Prng(1))),
  );
  const addressesOf = (from: number): string =>
    ports.map((port, to) => links.find(({ name }) => name === `${from}${to}`)?.port ?? port).join();
  await Promise.all(replicas.map((replica) => cluster.startReplica(replica, addressesOf(replica))));
  const client = createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  // Calls fail only when the client is closed.
  const load = setInterval(
    () => client.createAccounts([{ id: 1n, ledger: 1, code: 1 }]).catch(() => {}),
    50,
  );
  try {
    await client.lookupAccounts([1n]);
    let primary = -1;
    await until(
      async () => {
        const answers = await askCluster(
          ports.map((port) => ({ host: "127.0.0.1", port })),
          0n,
        );
        primary = leaderOf(answers)?.replica ?? -1;
        return primary !== -1 && answers.every(({ report }) => report?.condition === "ready");
      },
      () => cluster.logs,
    );
    const followers = replicas.filter((replica) => replica !== primary);
    await fail({
      cluster,
      primary,
      followers,
      links: links.filter(({ name }) => name.includes(`${primary}`)),
    });
  } finally {
    clearInterval(load);
    client.destroy();
    await Promise.all(cluster.servers.map((server) => server?.kill()));
    await Promise.all(links.map((link) => link.close()));
  }
}

test.concurrent("a killed primary, in JSON and with debug events", () =>
  withCluster(["--log=json", "--log-level=debug"], async ({ cluster, primary, followers }) => {
    await cluster.kill(primary);
    for (const replica of followers) {
      await cluster.untilLog(replica, /primary_disconnected.*changing from view.*primary now/s);
      const { log } = cluster.servers[replica]!;
      const lines = log.match(/^\{.*\}$/gm)!.map((line) => JSON.parse(line));
      expect(lines[0].message).toContain(`pacioli ${version}`);
      const lost = lines.findLast(({ code }) => code === "primary_disconnected");
      expect(lost).toMatchObject({ level: "warn", replica });
      expect(lost.view % 3).toBe(primary);
      expect(lost.op).toBeTypeOf("number");
      expect(log).toContain('"level":"debug","message":"view: ');
      await cluster.untilLog(replica, /"session: \d+ begins|moving to the cluster's/);
    }
  }));

test.concurrent("a stalled disk", () =>
  withCluster([], async ({ cluster, primary }) => {
    cluster.servers[primary]!.signal("SIGUSR2");
    await cluster.untilLog(primary, /\[disk_stalled\]/);
    // On a busy machine, the followers may replace the primary before it gives up.
    await cluster.untilLog(
      primary,
      /own storage \[primary_stalled\].*changing from view|replica_paused/s,
    );
    expect(cluster.logs).not.toMatch(/primary_disconnected| debug /);
  }));

test.concurrent("a cut link", () =>
  withCluster([], async ({ cluster, primary, followers, links }) => {
    for (const link of links) for (const way of Object.values(Way)) link.set(way, { held: true });
    for (const replica of followers) {
      await cluster.untilLog(replica, /\[primary_silent\].*primary now/s);
      await cluster.untilLog(replica, new RegExp(`replica ${primary} .*peer_silent`));
      await cluster.untilLog(primary, new RegExp(`replica ${replica} .*peer_silent`));
    }
    expect(cluster.logs).not.toContain("primary_disconnected");
  }));
