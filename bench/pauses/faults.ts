/** The rows of the table. Each fault begins on a ready cluster, and resolves with what ends it. */
import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { hung, slowDisk, starve } from "../../test/support/processes/sickness.ts";
import { type Cluster, type Equipment, pacioli, replicas } from "./cluster.ts";

export interface Scene {
  readonly cluster: Cluster;
  readonly primary: number;
  /** The first leads the next view. */
  readonly followers: readonly number[];
  /** Makes the entries large, until the work is done. */
  withLargeEntries(work: () => Promise<unknown>): Promise<void>;
}

type End = (() => void) | null;

export interface Fault {
  readonly title: string;
  readonly needs: Equipment;
  /** Writes wait by design, so the pauses are those of reads. */
  readonly ofReads?: true;
  begin(scene: Scene): End | Promise<End>;
}

/** Room for the headroom and the backlog after full disks. With more, the next trial would take long to fill it. Bytes. */
const roomBytes = 256 * 1024 * 1024;

function diskFault(title: string, victim: "primary" | "follower", delayMs: number): Fault {
  return {
    title,
    needs: "slowable disks",
    begin: ({ cluster, primary, followers }) =>
      slowDisk(cluster.files[victim === "primary" ? primary : followers[0]!]!, delayMs),
  };
}

function limitFiles({ files, programs }: Cluster, spareBytes: number): void {
  for (const [replica, file] of files.entries()) {
    const limit = statSync(file).size + spareBytes;
    execFileSync("prlimit", [`--pid=${programs[replica]!.pid}`, `--fsize=${limit}:`]);
  }
}

export const faults: Readonly<Record<string, Fault>> = {
  none: { title: "No fault", needs: "nothing", begin: () => null },

  switchover: {
    title: "`pacioli switchover`",
    needs: "nothing",
    async begin({ cluster }) {
      await pacioli("switchover", `--addresses=${cluster.ports}`);
      return null;
    },
  },

  stop: {
    title: "The primary gets SIGTERM",
    needs: "nothing",
    async begin({ cluster, primary }) {
      await cluster.stop(primary, "SIGTERM");
      return () => cluster.start(primary);
    },
  },

  "rolling-restart": {
    title: "All three restart in turn, the primary last",
    needs: "nothing",
    async begin({ cluster, primary, followers }) {
      for (const replica of [...followers, primary]) {
        await cluster.stop(replica, "SIGTERM");
        cluster.start(replica);
        await cluster.untilReady();
      }
      return null;
    },
  },

  kill: {
    title: "The primary is killed",
    needs: "nothing",
    async begin({ cluster, primary }) {
      await cluster.stop(primary);
      return () => cluster.start(primary);
    },
  },

  starved: {
    title: "The primary runs for only 10 ms of every 100",
    needs: "nothing",
    begin: ({ cluster, primary }) => starve((name) => cluster.programs[primary]!.signal(name)),
  },

  "disk-200": diskFault("The primary's disk takes 200 ms per I/O", "primary", 200),
  "disk-500": diskFault("The primary's disk takes 500 ms per I/O", "primary", 500),
  "disk-hung": diskFault("The primary's disk hangs", "primary", hung),
  "follower-500": diskFault("A follower's disk takes 500 ms per I/O", "follower", 500),
  "follower-hung": diskFault("A follower's disk hangs", "follower", hung),

  "all-slow-kill": {
    title: "All disks take 200 ms per I/O, and then the primary is killed",
    needs: "slowable disks",
    async begin({ cluster, primary }) {
      const cures = cluster.files.map((file) => slowDisk(file, 200));
      await sleep(1500);
      await cluster.stop(primary);
      return () => {
        for (const cure of cures) cure();
        cluster.start(primary);
      };
    },
  },

  "half-open": {
    title: "The primary's links to its followers are half-open",
    needs: "faulty links",
    begin({ cluster: { network }, primary, followers }) {
      for (const follower of followers) network.route(primary, follower).link.abandon();
      return () => network.heal();
    },
  },

  deaf: {
    title: "The primary can send to its followers, but not hear them",
    needs: "faulty links",
    begin({ cluster: { network }, primary, followers }) {
      for (const follower of followers) {
        const { link, way } = network.route(follower, primary);
        link.set(way, { held: true });
      }
      return () => network.heal();
    },
  },

  // Last, because the limits outlast it.
  full: {
    title: "All disks are full: the pause of reads",
    needs: "nothing",
    ofReads: true,
    async begin({ cluster, withLargeEntries }) {
      limitFiles(cluster, 0);
      await withLargeEntries(() => cluster.untilWritesWait());
      return () => limitFiles(cluster, roomBytes);
    },
  },
};

export const followersOf = (primary: number): number[] =>
  [1, 2].map((step) => (primary + step) % replicas.length);
