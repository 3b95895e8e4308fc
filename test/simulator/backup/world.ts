/** What all parts of one seed share: its time, its configuration, its random streams, and the record of what happened. */
import { createHash } from "node:crypto";
import type { Prng } from "../../../src/core/prng.ts";
import type { ChecksumImplementation } from "../../../src/native/kernels/checksum.ts";
import type { RunConstants } from "../../../src/storage/runs/options.ts";
import { defaultPreset, type FormatOptions } from "../../../src/wal/data-file.ts";
import { rightTime, usualClocks } from "../clock.ts";
import { simulatedCluster } from "../formatted.ts";
import type { SimulationOptions } from "../simulation.ts";
import { logarithmicRange, stream } from "../streams.ts";
import type { SwarmOverrides } from "../swarm.ts";
import type { Counts } from "../trace.ts";
import { anyOf } from "../workload/mix.ts";
import { Loop } from "./loop.ts";

const situations = [
  "following backup",
  "single run succeeded",
  "run failed",
  "gap",
  "moment removed by keep",
  "segments joined",
  "parts removed",
  "crash while segments are joined",
  "crash while parts are removed",
  "reader outlived its segments",
  "part vanished during a quick copy",
  "folder refused another ledger",
  "folder too damaged for a proof",
  "folder accepted a ledger that has all its rows",
  "backup outlived its cluster",
  "healthy again after damage",
  "block read from a side file",
  "failover",
  "state sync",
  "copy completed",
  "copy interrupted",
  "copy while the backup runs",
  "file vanished during a copy",
  "new history copied over an old one",
  "cluster restored from the folder",
  "cluster restored from the copy",
  "report checked against a power loss",
  "moment planned",
  "moment rebuilt",
  "expired holds rebuilt",
  "several ranges",
  "refusal excused by damage",
] as const;

export const journals = [
  { slotCount: 32, checkpointInterval: 6, barOps: 2 },
  { slotCount: 48, checkpointInterval: 12, barOps: 4 },
  { slotCount: 48, checkpointInterval: 12, barOps: 2 },
  { slotCount: 64, checkpointInterval: 20, barOps: 4 },
] as const;

/** Of the folder on the backup's machine, and of the copy on another. */
export const folderPath = "/backup/ledger";

/** Replaces what a seed has drawn. */
export interface BackupPlan {
  /** The only kinds of faults, with their mean intervals in seconds. */
  readonly faults: Readonly<Record<string, number>>;
  readonly keepMs: number | null;
  /** Of every run of the backup. */
  readonly settings: { readonly follow: boolean; readonly baseEveryMs: number };
}

export class World {
  readonly loop = new Loop();
  /** A resize may change it. */
  format: FormatOptions;
  /** A backup reads checkpoints with the default constants, so only resizes have others. */
  runs: Partial<RunConstants> = {};
  readonly checksum: ChecksumImplementation;
  readonly spoolOps: number;
  readonly spoolsAlways: boolean;
  readonly keepMs: number | null;
  readonly joinEveryMs: number;
  /** The mean delay between the backup and a replica. */
  readonly linkUs: number;
  readonly reached: Counts = Object.fromEntries(situations.map((name) => [name, 0]));
  readonly faults: Counts = {};
  answered = 0;
  clientsRest = false;
  private readonly randoms = new Map<string, Prng>();
  private readonly hash = createHash("sha256");

  constructor(
    private readonly seed: bigint,
    readonly overrides: SwarmOverrides,
    private readonly onLog: SimulationOptions["onLog"],
  ) {
    const random = this.random("swarm");
    const replicas = anyOf(random, [1, 3]);
    this.format = {
      ...defaultPreset,
      ...anyOf(random, journals),
      clientsMax: 3,
      cluster: simulatedCluster,
      replica: 0,
      replicaCount: overrides.replicas ?? replicas,
    };
    this.checksum = overrides.checksum ?? "native";
    this.spoolOps = logarithmicRange(random, 1, 100);
    this.spoolsAlways = random.chance(0.3);
    const keepMs = random.chance(0.6) ? logarithmicRange(random, 1000, 20_000) : null;
    this.keepMs = overrides.backupPlan ? overrides.backupPlan.keepMs : keepMs;
    this.linkUs = logarithmicRange(random, 100, 20_000);
    this.joinEveryMs = logarithmicRange(random, 500, 5000);
    const { replicaCount, slotCount } = this.format;
    this.note(
      "seed",
      "begin",
      `${replicaCount} replicas, ${slotCount} slots, keep ${this.keepMs} ms`,
    );
  }

  get nowNs(): bigint {
    return rightTime(usualClocks, this.loop.nowUs + 1);
  }

  get digest(): string {
    return this.hash.copy().digest("hex").slice(0, 32);
  }

  random(name: string): Prng {
    const random = this.randoms.get(name) ?? stream(this.seed, `backup ${name}`);
    this.randoms.set(name, random);
    return random;
  }

  /** Goes into the digest, and into the log. */
  note(who: string, event: string, detail = ""): void {
    const timeUs = this.loop.nowUs;
    this.hash.update(`${timeUs} ${who} ${event} ${detail}\n`);
    this.onLog?.({ timeUs, who, event, detail });
  }

  reach(situation: (typeof situations)[number], times = 1): void {
    this.reached[situation]! += times;
  }

  countFault(kind: string, detail = ""): void {
    this.faults[kind] = (this.faults[kind] ?? 0) + 1;
    this.note("!", kind, detail);
  }
}
