/** The faults of a backup's seed. Each seed draws some kinds, because faults that always come together hide bugs. */
import { dirname } from "node:path";
import type { Prng } from "../../../src/core/prng.ts";
import type { Link } from "../network.ts";
import { type Place, PlaceState } from "../place.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import type { File } from "./file-system.ts";
import { joinSteps } from "./join-steps.ts";
import { second } from "./loop.ts";
import type { Scenario } from "./scenario.ts";
import { folderPath } from "./world.ts";

/** The share of seeds that have each kind, and its mean interval there in seconds. */
const kinds = {
  kill: [0.5, 8],
  "power-loss": [0.5, 8],
  "crash-in-join": [0.7, 6],
  stop: [0.5, 8],
  "disk-error": [0.3, 8],
  "disk-full": [0.3, 16],
  rot: [0.3, 5],
  "remove-file": [0.2, 6],
  "remove-folder": [0.12, 10],
  "freeze-backup": [0.3, 11],
  overrun: [0.25, 15],
  lag: [0.5, 8],
  "cut-link": [0.3, 11],
  crash: [0.3, 14],
  pause: [0.3, 11],
  partition: [0.4, 11],
  restore: [0.25, 22],
  reformat: [0.15, 22],
  rollback: [0.3, 16],
} as const;

const damagedParts = ["log", "log", "blocks", "blocks", "bases", "ends", "notes", "backup.json"];

type Kind = keyof typeof kinds;

export const backupFaultKinds = Object.keys(kinds) as Kind[];

export function startFaults(scenario: Scenario, untilUs: number): void {
  const { world } = scenario;
  const { backupPlan, without } = world.overrides;
  for (const kind of backupFaultKinds) {
    const random = world.random(kind);
    const [share, seconds] = kinds[kind];
    const drawn = random.chance(share) ? seconds : undefined;
    const meanSeconds = backupPlan ? backupPlan.faults[kind] : drawn;
    if (meanSeconds === undefined || without?.includes(kind)) continue;
    world.loop.spawn(new Fault(scenario, kind, random, untilUs).repeat(meanSeconds));
  }
}

class Fault {
  constructor(
    private readonly scenario: Scenario,
    private readonly kind: Kind,
    private readonly random: Prng,
    private readonly untilUs: number,
  ) {}

  async repeat(meanSeconds: number): Promise<void> {
    const { loop } = this.scenario.world;
    for (;;) {
      await loop.sleep(exponential(this.random, meanSeconds * second));
      if (loop.nowUs >= this.untilUs) return;
      const forUs = Math.min(
        logarithmicRange(this.random, second / 4, 20 * second),
        this.untilUs - loop.nowUs,
      );
      await loop.paused(async () => this.strikes[this.kind](forUs));
    }
  }

  /** @returns When it ends. */
  private happen(forUs = 0, detail = ""): number {
    const { world, backups } = this.scenario;
    world.countFault(this.kind, forUs === 0 ? detail : `${detail} for ${forUs / second} s`.trim());
    backups.disturbedUntilUs = Math.max(backups.disturbedUntilUs, world.loop.nowUs + forUs);
    return world.loop.nowUs + forUs;
  }

  private readonly strikes: Record<Kind, (forUs: number) => unknown> = {
    kill: () => this.trap(() => this.scenario.backups.run?.kill()),
    "power-loss": () =>
      this.trap(() => {
        const { run, disk } = this.scenario.backups;
        run?.kill();
        disk.losePower(this.random);
      }),
    "crash-in-join": () => {
      const { world, backups } = this.scenario;
      const during = anyOf(this.random, joinSteps);
      const spring = (): boolean => {
        this.happen(0, during);
        world.reach(
          `crash while ${during === "join" ? "segments are joined" : "parts are removed"}`,
        );
        backups.run?.kill();
        if (this.random.chance(0.6)) backups.disk.losePower(this.random);
        return false;
      };
      backups.traps.push({ syscall: null, during, skips: this.random.below(7), spring });
    },
    stop: () => this.trap(() => this.scenario.backups.run?.stop()),
    "disk-error": () => this.trap(() => this.failDisk(this.scenario.world.loop.nowUs)),
    "disk-full": (forUs) => {
      const { world, backups } = this.scenario;
      this.failDisk(this.happen(forUs));
      backups.disk.freeBytes = logarithmicRange(this.random, 1, 2 ** 20);
      world.loop.after(forUs, () => {
        backups.disk.freeBytes = Number.POSITIVE_INFINITY;
      });
    },
    rot: () => this.damage((path) => this.rot(this.scenario.backups.disk.find(path) as File)),
    "remove-file": () => this.damage((path) => this.scenario.backups.disk.destroy(path)),
    "remove-folder": () =>
      this.damage((path) => {
        const above = dirname(dirname(path));
        const takesAll = above.length > folderPath.length && this.random.chance(0.5);
        this.scenario.backups.disk.destroy(takesAll ? above : dirname(path));
      }),
    "freeze-backup": (forUs) => {
      const { run } = this.scenario.backups;
      if (run !== null) run.process.frozenUntilUs = this.happen(forUs);
    },
    overrun: () => {
      this.happen();
      this.scenario.overrun(this.scenario.cluster.history.head);
    },
    lag: (forUs) => {
      const untilUs = this.happen(forUs);
      for (const route of this.scenario.backups.routes) route.slowUntilUs = untilUs;
    },
    "cut-link": (forUs) => {
      const { index, name } = this.victim();
      this.scenario.backups.routes[index]!.cutUntilUs = this.happen(forUs, name);
    },
    crash: (forUs) => {
      const place = this.victim();
      this.happen(forUs, place.name);
      this.scenario.cluster.crash(place, this.random.chance(0.5), forUs);
    },
    pause: (forUs) => {
      const place = this.victim();
      if (place.state !== PlaceState.up || place.paused) return;
      this.happen(forUs, place.name);
      place.pause(forUs);
    },
    // The backup still reaches the replica, which may go on believing that it is the primary.
    partition: (forUs) => {
      const { places, network, callbacks } = this.scenario.cluster;
      const { index, name } = this.victim();
      if (places.length === 1) return;
      this.happen(forUs, name);
      const links = network.cutLinks(
        Array.from({ length: network.ends }, (_, end): Link[] => [
          [index, end],
          [end, index],
        ]).flat(),
      );
      callbacks.after(forUs, links);
    },
    restore: async () => {
      if (await this.scenario.restore(this.random)) this.happen();
    },
    reformat: () => {
      this.happen();
      return this.scenario.reformat();
    },
    rollback: (forUs) => {
      const { world, backups } = this.scenario;
      const { history, goBack } = this.scenario.copyDisks();
      // Only rows that the folder already has put its proof to the test, and chance alone rarely loses those.
      const aims = this.random.chance(0.7);
      const strike = (): void => {
        const mayWait = aims && world.loop.nowUs + second < this.untilUs;
        if (mayWait && !backups.checker.isAheadOf(history)) {
          world.loop.after(second, strike);
          return;
        }
        this.happen(0, `to op ${history.head}`);
        goBack();
      };
      world.loop.after(forUs, strike);
    },
  };

  private victim(): Place {
    const { primary, places } = this.scenario.cluster;
    return primary !== undefined && this.random.chance(0.4) ? primary : anyOf(this.random, places);
  }

  private failDisk(untilUs: number): void {
    const { backups } = this.scenario;
    backups.diskFailsUntilUs = Math.max(backups.diskFailsUntilUs, untilUs);
  }

  private trap(strike: () => void): void {
    const syscall = anyOf(this.random, [null, null, null, "fsync", "unlink", "read", "scandir"]);
    const spring = (): boolean => {
      this.happen(0, syscall ?? "");
      strike();
      return this.kind === "disk-error";
    };
    this.scenario.backups.traps.push({
      syscall,
      skips: this.random.below(syscall === null ? 30 : 6),
      spring,
    });
  }

  /** Chooses the subfolder first, or nearly all damage would hit the log. */
  private async damage(change: (path: string) => void): Promise<void> {
    const { world, backups } = this.scenario;
    const { disk, checker, run } = backups;
    const part = anyOf(this.random, damagedParts);
    const paths = disk.filesBelow(`${folderPath}/${part}`);
    if (paths.length === 0) return;
    const path = this.random.chance(0.3) ? paths.at(-1)! : anyOf(this.random, paths);
    this.happen(0, path);
    await checker.inject(() => change(path));
    // Without its notes, the backup has to find earlier damage again.
    for (const other of path.includes("/notes/") ? disk.filesBelow(folderPath) : []) {
      (disk.find(other) as File).damagedUs &&= world.loop.nowUs;
    }
    const hitsJoin = backups.joinStep === "removeParts" && part === "log";
    checker.removalIsMisled ||= run !== null && (world.keepMs !== null || hitsJoin);
  }

  /** A flipped bit, a shortened file, or a sector that cannot be read. */
  private rot(file: File): void {
    if (file.bytes.length === 0) return;
    const at = this.random.below(file.bytes.length);
    const form = this.random.below(4);
    file.bytes = file.bytes.slice(0, form === 0 ? at : undefined);
    if (form === 1) file.unreadable = true;
    if (form > 1) file.bytes[at]! ^= 1 << this.random.below(8);
    file.synced = file.bytes;
    file.damagedUs ??= this.scenario.world.loop.nowUs;
  }
}
