/**
 * The faults of the large soak. One runs at a time, on a cluster whose replicas are all ready, so that its cost can be
 * measured. Each resolves when it is lifted: the links are open, the disks are fast, and every process is started.
 */
import { rm } from "node:fs/promises";
import type { Prng } from "../../../src/core/prng.ts";
import { hung, slowDisk } from "../../support/processes/sickness.ts";
import { pick } from "../draw.ts";
import type { LargeCluster } from "./cluster.ts";
import { hosts, replicas } from "./network.ts";

type Fault = (cluster: LargeCluster, random: Prng) => Promise<void>;

const followersOf = ({ primary }: LargeCluster): number[] =>
  replicas.filter((replica) => replica !== primary);

/** The longer ones outlast both the journal and TCP's patience. */
const healLater: Fault = async ({ watch, network }, random) => {
  await watch.pause(random.range(3000, 20_000));
  network.heal();
};

const diskFault =
  (role: "primary" | "follower", delayMs: number): Fault =>
  async (cluster, random) => {
    const replica = await cluster.makeSlowable();
    if (role === "primary") await cluster.makePrimary(replica);
    else if (cluster.primary === replica) await cluster.makePrimary(followersOf(cluster)[0]!);
    const cure = slowDisk(cluster.fileOf(replica), delayMs);
    await cluster.watch.pause(random.range(3000, 20_000));
    cure();
  };

export const largeFaults = {
  /** One packet in a hundred, on every link. */
  async loss({ network, watch }) {
    for (const from of hosts) for (const to of hosts) network.lose(from, to, 0.01);
    await watch.pause(15_000);
    network.heal();
  },

  async "kill-primary"(cluster, random) {
    const { primary } = cluster;
    await cluster.replicas[primary]!.kill();
    await cluster.watch.pause(random.range(0, 3000));
    cluster.start(primary);
  },

  /** As when its machine fails: nobody sees a connection close. */
  async "silent-crash"(cluster, random) {
    const { primary } = cluster;
    cluster.network.cut(primary, hosts);
    await cluster.watch.pause(100);
    await cluster.replicas[primary]!.kill();
    await healLater(cluster, random);
    cluster.start(primary);
  },

  /** Clients still reach it. */
  "cut-primary"(cluster, random) {
    cluster.network.cut(cluster.primary, replicas);
    return healLater(cluster, random);
  },

  /** It can send to its followers, but hears nothing from them. */
  "deaf-primary"(cluster, random) {
    for (const follower of followersOf(cluster)) cluster.network.lose(follower, cluster.primary, 1);
    return healLater(cluster, random);
  },

  "cut-follower"(cluster, random) {
    cluster.network.cut(pick(random, followersOf(cluster)), hosts);
    return healLater(cluster, random);
  },

  "half-open"(cluster, random) {
    cluster.network.abandon(cluster.primary, followersOf(cluster));
    return healLater(cluster, random);
  },

  switchover: (cluster, random) => cluster.makePrimary(pick(random, followersOf(cluster))),

  // The next fault restarts all replicas, so the portable backend does not bear on other figures.
  "slow-primary": diskFault("primary", 500),
  "hung-primary": diskFault("primary", hung),
  "hung-follower": diskFault("follower", hung),

  async "kill-all"(cluster) {
    await Promise.all(cluster.replicas.map((replica) => replica.kill()));
    for (const replica of replicas) cluster.start(replica);
  },

  async "lost-file"(cluster, random) {
    const replica = pick(random, replicas);
    await cluster.replicas[replica]!.kill();
    await rm(cluster.fileOf(replica));
    await cluster.createFile("recover", replica);
    cluster.start(replica);
  },
} satisfies Record<string, Fault>;

export type LargeFaultKind = keyof typeof largeFaults;
export const largeFaultKinds = Object.keys(largeFaults) as LargeFaultKind[];
