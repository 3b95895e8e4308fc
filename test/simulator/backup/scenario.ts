/**
 * The course of one seed:
 *
 *   faults, with samples of what the folder reports ▶ a following backup becomes healthy and current ▶ full restores
 *
 * Some faults replace the whole cluster. Its addresses stay, so a backup that is running meets the new one.
 *
 * Faults strike the backup's process, its folder, the replicas and a simulated `rsync` that copies the folder. Only
 * injected damage that the backup has had no time to see excuses a refused restore (restores.ts). The replicas' clocks
 * are correct, and the ledgers are too small for sorted runs or full segments.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { exponential } from "../streams.ts";
import { Backups } from "./backups.ts";
import { startClients } from "./clients.ts";
import { Cluster } from "./cluster.ts";
import { formatCluster, type Image, imageOf } from "./data-files.ts";
import { startFaults } from "./faults.ts";
import { History } from "./history.ts";
import { watchJoinSteps } from "./join-steps.ts";
import { fail, second } from "./loop.ts";
import { Offsite } from "./offsite.ts";
import { folderPath, type World } from "./world.ts";

/** Enough for a few refusals, the hold of a killed backup, and a scrub. */
const healingUs = 240 * second;

export class Scenario {
  readonly backups: Backups;
  committedOps = 0;
  private readonly offsite: Offsite;
  private current: Cluster | null = null;

  constructor(readonly world: World) {
    this.backups = new Backups(world, () => this.cluster);
    this.offsite = new Offsite(world, this.backups);
  }

  get cluster(): Cluster {
    return this.current!;
  }

  async run(): Promise<void> {
    const endWatch = watchJoinSteps();
    try {
      await this.reformat();
      await this.world.loop.run(this.course());
    } finally {
      endWatch();
      this.endCluster();
    }
  }

  private async course(): Promise<void> {
    const { world, backups, offsite } = this;
    const { loop } = world;
    const random = world.random("course");
    const untilUs = random.range(8, 36) * second;
    loop.spawn(backups.operate());
    loop.spawn(offsite.operate());
    if (world.keepMs === null) loop.spawn(this.readSlowly());
    startFaults(this, untilUs);
    while (loop.nowUs <= untilUs) {
      await loop.sleep(exponential(random, 3 * second));
      await loop.paused(async () => {
        const { checker, disk } = backups;
        await checker.checkReports();
        const restores = await checker.open(
          random.chance(0.5) ? disk : disk.afterPowerLoss(random),
        );
        const planned = await restores.sample(1);
        if (planned !== null && random.chance(0.03)) await restores.compare(planned);
      });
    }
    await this.heal(random);
  }

  /** A restore that lists the folder, and reads the files much later. */
  private async readSlowly(): Promise<never> {
    const { world, backups } = this;
    const { loop } = world;
    for (;;) {
      const { checker, disk } = backups;
      const listed = await loop.paused(() => checker.open());
      // It would not survive a power loss, which may take files that it has listed.
      const root = disk.find("/");
      await loop.sleep(exponential(world.random("readers"), 6 * second));
      if (checker !== backups.checker || !checker.keepsAll || root !== disk.find("/")) continue;
      const planned = await loop.paused(() => listed.sample(1));
      if (planned?.plan.segments.some(({ name }) => !disk.find(`${folderPath}/${name}`)))
        world.reach("reader outlived its segments");
    }
  }

  private async heal(random: Prng): Promise<void> {
    const { world, backups } = this;
    const { loop, nowNs } = world;
    const { history } = this.cluster;
    const state = { history, op: history.head };
    const startUs = loop.nowUs;
    const restUs = startUs + random.below(2) * 4 * second;
    world.note("seed", "faults end");
    backups.traps = [];
    backups.followShare = 1;
    for (let trouble = this.trouble(nowNs); trouble !== null; trouble = this.trouble(nowNs)) {
      if (loop.nowUs > startUs + healingUs) fail(`the backup does not recover: ${trouble}`);
      world.clientsRest = loop.nowUs >= restUs && !this.cluster.isRushing;
      await loop.sleep(second / 2);
    }
    const { checker } = backups;
    if (checker.damagedUs !== -1) world.reach("healthy again after damage");
    await loop.paused(async () => {
      await checker.onReport(backups.run!.recorder.restorable);
      await checker.checkComplete(state);
      const folder = await checker.open();
      for (const { last } of folder.ranges) await folder.plan({ op: last.op });
      for (const restores of [folder, await this.offsite.open()]) {
        const planned = await restores.sample(2);
        if (planned !== null && (restores === folder || random.chance(0.3)))
          await restores.compare(planned);
      }
    });
  }

  private trouble(timeMin: bigint): string | null {
    const { run, checker } = this.backups;
    if (run === null || !run.follows || checker.hasUnseenDamage)
      return "no following backup keeps running";
    const { trouble, restorable } = run.recorder;
    return trouble ?? (restorable < timeMin ? `it stands still at ${restorable}` : null);
  }

  /** The backup is away until the journals no longer have the ops that follow this one. */
  overrun(op: number): void {
    this.backups.run?.kill();
    this.cluster.rushUntilOp = op + this.world.format.slotCount + 2;
  }

  async reformat(): Promise<void> {
    this.replace(
      new History(),
      await formatCluster(this.world.format, this.world.random("cluster")),
    );
  }

  /** `goBack` puts these copies in the place of all disks. */
  copyDisks(): { readonly history: History; goBack(): void } {
    const { places, history: original } = this.cluster;
    const images = places.map(({ disk }) => imageOf(disk));
    const history = original.fork(original.head);
    return { history, goBack: () => this.replace(history, images) };
  }

  /** @returns False if there is nothing to restore. */
  async restore(random: Prng): Promise<boolean> {
    const { backups, world } = this;
    const fromCopy = random.chance(0.4);
    const restores = await (fromCopy ? this.offsite : backups.checker).open();
    const planned = await (random.chance(0.3) ? restores.plan(null, true) : restores.sample(1));
    if (planned === null) return false;
    const images: Image[] = [];
    for (const { index } of this.cluster.places)
      images.push(await restores.rebuild(planned, index));
    world.reach(fromCopy ? "cluster restored from the copy" : "cluster restored from the folder");
    if (random.chance(0.5)) backups.newFolder();
    this.replace(planned.history.fork(planned.op), images);
    return true;
  }

  private replace(history: History, images: readonly Image[]): void {
    const { world, backups } = this;
    const oldHead = this.current?.history.head;
    this.endCluster();
    this.committedOps -= history.head;
    this.current = new Cluster(world, world.loop, history, images, world.random("cluster"));
    startClients(world, this.current);
    // Then neither op numbers nor the hash chain show that it is another ledger.
    if (oldHead !== undefined && world.random("cluster").chance(0.5)) this.overrun(oldHead);
    if (backups.run?.process.alive !== true) return;
    backups.checker.histories.add(history);
    world.reach("backup outlived its cluster");
  }

  private endCluster(): void {
    if (this.current === null) return;
    const { history } = this.current;
    history.endedNs = this.world.nowNs;
    this.committedOps += history.head;
    this.current.end();
  }
}
