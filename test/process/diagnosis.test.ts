/** The logs of real replicas tell the causes of a failover apart, as docs/operating/troubleshooting.md says. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { version } from "../../src/core/version.ts";
import { askCluster, leaderOf } from "../../src/tools/status/cluster-status.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { FaultyLink, Way } from "../support/processes/fault-proxy.ts";
import { cleanUp } from "../support/processes/server.ts";

afterAll(cleanUp);

const replicas = [0, 1, 2];

interface Scene {
  readonly cluster: ClusterProcesses;
  readonly primary: number;
  readonly view: number;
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
    let view = -1;
    await until(
      async () => {
        const answers = await askCluster(
          ports.map((port) => ({ host: "127.0.0.1", port })),
          0n,
        );
        view = leaderOf(answers)?.view ?? -1;
        return view !== -1 && answers.every(({ report }) => report?.condition === "ready");
      },
      () => cluster.logs,
    );
    const primary = view % replicas.length;
    const followers = replicas.filter((replica) => replica !== primary);
    await fail({
      cluster,
      primary,
      view,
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

/**
 * If a busy machine delays a replica or a link for half a second, followers vote to replace the primary. The view can
 * then end before every replica has noticed the fault. `fail` returns false for such a run, and gets a new cluster.
 * A failed assertion ends the test at once.
 */
async function untilFaultShows(args: string[], fail: (scene: Scene) => Promise<boolean>) {
  let shown = false;
  for (let runs = 0; runs < 10 && !shown; runs += 1) {
    await withCluster(args, async (scene) => {
      shown = await fail(scene);
      if (!shown) console.log(`The fault did not show in this run:\n${scene.cluster.logs}`);
    });
  }
  expect(shown).toBe(true);
}

test.concurrent("a killed primary, in JSON and with debug events", () =>
  untilFaultShows(["--log=json", "--log-level=debug"], async (scene) => {
    const { cluster, primary, view, followers } = scene;
    await cluster.kill(primary);
    for (const replica of followers) {
      await cluster.untilLog(replica, new RegExp(`changing from view ${view} .*primary now`, "s"));
      const { log } = cluster.servers[replica]!;
      const lines = log.match(/^\{.*\}$/gm)!.map((line) => JSON.parse(line));
      const lost = lines.find((line) => line.code === "primary_disconnected" && line.view === view);
      if (lost === undefined) return false;
      expect(log).toMatch(/primary_disconnected.*changing from view.*primary now/s);
      expect(lines[0].message).toContain(`pacioli ${version}`);
      expect(lost).toMatchObject({ level: "warn", replica });
      expect(lost.message).toContain(`the primary, replica ${primary},`);
      expect(lost.op).toBeTypeOf("number");
      expect(log).toContain('"level":"debug","message":"view: ');
      await cluster.untilLog(replica, /"session: \d+ begins|moving to the cluster's/);
    }
    return true;
  }));

test.concurrent("a stalled disk", () =>
  untilFaultShows([], async ({ cluster, primary, view }) => {
    cluster.servers[primary]!.signal("SIGUSR2");
    await cluster.untilLog(primary, new RegExp(`changing from view ${view} `));
    const { log } = cluster.servers[primary]!;
    expect(cluster.logs).not.toMatch(/primary_disconnected| debug /);
    if (!log.includes("[primary_stalled]")) return false;
    expect(log).toMatch(/\[disk_stalled\].*own storage \[primary_stalled\].*changing from view/s);
    return true;
  }));

test.concurrent("a cut link", () =>
  untilFaultShows([], async ({ cluster, primary, view, followers, links }) => {
    const logged = cluster.servers.map((server) => server!.log.length);
    for (const link of links) for (const way of Object.values(Way)) link.set(way, { held: true });
    for (const replica of followers) {
      await cluster.untilLog(replica, new RegExp(`changing from view ${view} .*primary now`, "s"));
      await cluster.untilLog(replica, new RegExp(`replica ${primary} .*peer_silent`));
      await cluster.untilLog(primary, new RegExp(`replica ${replica} .*peer_silent`));
    }
    expect(cluster.logs).not.toContain("primary_disconnected");
    return followers.every((replica) =>
      /\[primary_silent\].*primary now/s.test(cluster.servers[replica]!.log.slice(logged[replica])),
    );
  }));
