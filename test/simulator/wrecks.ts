/**
 * Damage of any extent to one disk.
 *
 *   slot-rot   A run of journal slots, often at the head, loses its prepares, its headers or both.
 *   zone-rot   Whole zones go bad. If the superblock no longer opens, the operator runs `recover` (replicas.ts).
 *   stop-rot   The same as slot-rot, after a clean stop of a single server. The server must start with every op, or
 *              refuse to start. The operator then puts the sectors back from a copy.
 *
 * The process either runs on, or dies first, so that its next start meets the damage.
 *
 * Invariant: in a cluster, each place is damaged only if the budget allows it. The others are left out.
 */
import { headerSize, pipelinePrepareMax, sectorSize } from "../../src/core/limits.ts";
import { superblockCopies, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { ambushDownUs } from "./ambush.ts";
import { Zone } from "./atlas.ts";
import { type DiskDamage, type Manner, manners } from "./disk-damage.ts";
import type { Faults } from "./faults.ts";
import { type Place, PlaceState } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import { sectorOf } from "./slot-copies.ts";
import { exponential, logarithmicRange } from "./streams.ts";

const refused = situation("damage after a clean stop: the server refuses to start");
const survived = situation("damage after a clean stop: the server starts with every op");

/** The first `length` bytes at `fileAt`, which belong to a place of the atlas. */
interface Target {
  readonly zone: number;
  readonly index: number;
  readonly fileAt: number;
  readonly length: number;
}

/** A single server between damage after its clean stop and its next successful start. */
interface Stopped {
  readonly head: number;
  /** By file offset: the sectors as they were. */
  readonly sectors: Map<number, Uint32Array>;
}

export class Wrecks {
  private stopped: Stopped | null = null;

  constructor(
    private readonly faults: Faults,
    private readonly damage: DiskDamage,
  ) {}

  rotSlots(place: Place): void {
    this.strike("rotten slots", place, () => this.drawSlots(place));
  }

  rotZones(place: Place): void {
    const { random, world, budget } = this.faults;
    const { atlas } = world;
    const zones = Object.values(Zone).filter(() => random.chance(0.4));
    if (zones.includes(Zone.superblock) && budget.mayLose(place)) this.rotSuperblock(place);
    this.strike("rotten zones", place, () =>
      zones
        .filter((zone) => zone !== Zone.superblock)
        .flatMap((zone) =>
          Array.from({ length: atlas.places(zone) }, (_, index) => this.target(zone, index)),
        )
        .filter(({ fileAt }) => !place.disk.isBlank(fileAt / sectorSize)),
    );
  }

  private target(zone: number, index: number): Target {
    return {
      zone,
      index,
      fileAt: this.faults.world.atlas.startOf(zone, index),
      length: sectorSize,
    };
  }

  private drawSlots(place: Place): Target[] {
    const { random, world } = this.faults;
    const { slotCount } = world.layout;
    const count = random.chance(0.4) ? 1 : logarithmicRange(random, 1, slotCount);
    const offsets = [
      0,
      random.range(-pipelinePrepareMax, pipelinePrepareMax),
      random.below(slotCount),
    ];
    const last = this.damage.newestSlot(place) + offsets[random.below(offsets.length)]!;
    const prepares = random.chance(0.85);
    const headers = !prepares || random.chance(0.7);
    const wholeSectors = random.chance(0.5);
    const targets = new Map<number, Target>();
    const add = (target: Target): unknown => targets.set(target.fileAt, target);
    for (let below = 0; below < count; below += 1) {
      const slot = (last - below + 2 * slotCount) % slotCount;
      if (prepares) add(this.target(Zone.prepares, slot));
      if (!headers) continue;
      const sector = this.target(Zone.headers, sectorOf(slot));
      add(
        wholeSectors
          ? sector
          : { ...sector, fileAt: this.damage.headerAt(slot), length: headerSize },
      );
    }
    return [...targets.values()];
  }

  private drawManner(): Manner {
    return manners[this.faults.random.below(manners.length)]!;
  }

  private strike(name: string, place: Place, draw: () => Target[]): void {
    const { faults } = this;
    const { random, world } = faults;
    const power = random.chance(0.5);
    const downUs = exponential(random, ambushDownUs);
    if (random.chance(0.6) && place.state !== PlaceState.down && faults.mayStop(place)) {
      faults.happened("kills before damage", place, () => `for ${downUs} µs`);
      world.crash(place, power, downUs);
    }
    // The crash may have drawn faults of its own, which a shrunk seed leaves out.
    faults.moments.part("damage", () => this.ruinAllowed(name, place, draw));
  }

  private ruinAllowed(name: string, place: Place, draw: () => Target[]): void {
    const { faults } = this;
    const manner = this.drawManner();
    const struck = draw().filter((target) => {
      if (!faults.budget.mayDamage(place, target.zone, target.index)) return false;
      this.ruin(place, target, manner);
      return true;
    });
    if (struck.length > 0)
      faults.happened(name, place, () => describe(struck, manner), struck.length);
  }

  private ruin(place: Place, { zone, index, fileAt, length }: Target, manner: Manner): void {
    this.damage.ruin(place, fileAt, length, manner);
    this.faults.budget.spend(place, zone, index);
  }

  /** Spares the first sector of each copy, from which the checkers read what the replica has promised. */
  private rotSuperblock(place: Place): void {
    const { faults } = this;
    const manner = faults.random.chance(0.5) ? "flipped" : "unreadable";
    const all = Array.from({ length: superblockCopies }, (_, copy) => copy);
    const copies = all.filter(() => faults.random.chance(0.8));
    for (const copy of copies) {
      this.damage.ruin(place, copy * superblockCopySpacing + sectorSize, sectorSize, manner);
    }
    faults.budget.doom(place);
    faults.happened("rotten superblocks", place, () => `${manner}: copies ${copies.join(" ")}`);
  }

  // ── After a clean stop ───────────────────────────────────────────────────────────────────────

  /** A single server has stopped cleanly at op `head`. */
  onCleanStop(place: Place, head: number): void {
    const { faults } = this;
    const { random, options, moments } = faults;
    if (!faults.active || options.stopRotShare === 0) return;
    moments.strike(`rot after ${moments.origin}`, () => {
      if (!random.chance(options.stopRotShare)) return;
      const targets = this.drawSlots(place);
      const manner = this.drawManner();
      const sectors = new Map<number, Uint32Array>();
      for (const { fileAt } of targets) {
        const words = new Uint32Array(sectorSize / 4);
        place.disk.peek(Math.floor(fileAt / sectorSize), words, 0);
        sectors.set(fileAt - (fileAt % sectorSize), words);
      }
      for (const target of targets) this.ruin(place, target, manner);
      this.stopped = { head, sectors };
      faults.happened(
        "rot after a clean stop",
        place,
        () => describe(targets, manner),
        targets.length,
      );
    });
  }

  /** Whether the server has given up because of such damage. The operator then undoes it. */
  explainsRefusal(place: Place, text: string): boolean {
    const { stopped } = this;
    if (stopped === null || stopped.sectors.size === 0 || !/cannot repair its journal/.test(text))
      return false;
    hit(refused);
    for (const [fileAt, words] of stopped.sectors) {
      place.disk.overwrite(fileAt / sectorSize, words);
      this.faults.budget.onRewritten(place, fileAt);
    }
    stopped.sectors.clear();
    return true;
  }

  onOpened(place: Place): void {
    const { stopped } = this;
    if (stopped === null) return;
    this.stopped = null;
    const { op } = place.parts!.replica;
    if (op < stopped.head) {
      this.faults.world.fail(
        `${place.name} starts at op ${op}, but stopped cleanly at op ${stopped.head}`,
      );
    }
    if (stopped.sectors.size > 0) hit(survived);
  }
}

/** `zeroed: prepares 3 4, headers 0`. Headers are named by their sector, and blocks only counted. */
function describe(targets: readonly Target[], manner: Manner): string {
  const texts = Object.entries(Zone).flatMap(([name, zone]) => {
    const indexes = new Set(targets.filter((each) => each.zone === zone).map(({ index }) => index));
    if (indexes.size === 0) return [];
    return [zone === Zone.grid ? `${indexes.size} blocks` : `${name} ${[...indexes].join(" ")}`];
  });
  return `${manner}: ${texts.join(", ")}`;
}
