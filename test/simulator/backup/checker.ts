/**
 * Holds one backup folder to what it has reported. restores.ts checks that a moment restores to the right books; this
 * checks that it goes on doing so.
 *
 * Invariants:
 * - A reported moment survives any power loss, from the instant of its report.
 * - It ends only through injected damage to its files, or when `keep` leaves a later one at or before its cutoff.
 * - The folder never continues with a ledger that lacks an account or a transfer that it can restore.
 */
import type { FileSystem } from "./file-system.ts";
import type { History, State } from "./history.ts";
import { fail } from "./loop.ts";
import { Restores, type Site } from "./restores.ts";
import type { World } from "./world.ts";

export class Checker implements Site {
  readonly name = "the folder";
  readonly histories = new Set<History>();
  seenUntilUs = 0;
  /** Of the latest injected damage; −1 without any. */
  damagedUs = -1;
  /** Damage has struck in the middle of the backup's work, so a removal may rely on a file that was checked just before. */
  removalIsMisled = false;
  /** The latest state that the folder is sure to restore. */
  held: State | null = null;
  private readonly reported = new Set<bigint>();

  constructor(
    private readonly world: World,
    private readonly disk: FileSystem,
    private readonly clockAheadUs: number,
  ) {}

  get hasUnseenDamage(): boolean {
    return this.damagedUs >= this.seenUntilUs;
  }

  open(disk = this.disk): Promise<Restores> {
    return Restores.open(this.world, this, disk);
  }

  /** The backup has said that this time is restorable. */
  onReport(time: bigint): Promise<void> {
    if (time !== 0n && !this.hasUnseenDamage) this.reported.add(time);
    this.world.reach("report checked against a power loss");
    return this.checkReports();
  }

  /** Forgets the reports that need the files that `damage` changes, and no others. */
  async inject(damage: () => void): Promise<void> {
    await this.checkReports();
    damage();
    this.damagedUs = this.world.loop.nowUs;
    await this.checkReports(true);
    const restores = await this.open();
    const lost = [...this.reported].find((time) => !restores.covers(time));
    if (lost !== undefined)
      fail(`${lost} needs no damaged file, but the folder restores ${restores.text}`);
  }

  async checkReports(forgives = this.removalIsMisled): Promise<void> {
    const restores = await this.open(this.disk.dependable());
    await restores.sample(0);
    for (const time of this.reported) {
      if (restores.covers(time)) continue;
      this.reported.delete(time);
      if (forgives) continue;
      if (!this.mayPrune(restores, time)) {
        fail(`a lost moment: ${time} was reported, but the durable files restore ${restores.text}`);
      }
      this.world.reach("moment removed by keep");
    }
    for (const { first, last } of restores.ranges) this.reported.add(first.time).add(last.time);
    const last = restores.ranges.at(-1)?.last;
    const latest = last === undefined ? null : restores.stateAt(last);
    if (latest !== null && !forgives) this.checkContinues(latest.history);
    this.held = latest;
  }

  /** Whether the folder has rows that this ledger lacks. */
  isAheadOf(history: History): boolean {
    return this.held !== null && history.lacks(this.held) !== null;
  }

  /** Only joining has removed segments so far. */
  get keepsAll(): boolean {
    return this.world.keepMs === null && this.damagedUs === -1;
  }

  private mayPrune({ ranges }: Restores, time: bigint): boolean {
    const { keepMs, nowNs } = this.world;
    if (keepMs === null) return false;
    const cutoff = nowNs + BigInt(this.clockAheadUs - keepMs * 1000) * 1000n;
    return ranges.some(({ first }) => time < first.time && first.time <= cutoff);
  }

  private checkContinues(history: History): void {
    if (this.held === null || this.held.history === history) return;
    const lacking = history.lacks(this.held);
    if (lacking !== null) fail(`the folder has accepted a ledger that lacks its ${lacking}`);
    this.world.reach("folder accepted a ledger that has all its rows");
  }

  /** The backup has said that it is complete. A restore without a target must then have everything up to this state. */
  async checkComplete(state: State): Promise<void> {
    const restores = await this.open(this.disk.afterPowerLoss(this.world.random("restores")));
    const planned = await restores.plan(null, this.hasUnseenDamage);
    if (planned === null) return;
    const checksum = planned.history.prepares[planned.op - 1]?.checksum ?? "";
    if (planned.op >= state.op && state.history.has(planned.op, checksum)) return;
    if (this.hasUnseenDamage) return;
    fail(
      `the backup is called complete without the ledger's op ${state.op}: it restores ${restores.text}`,
    );
  }
}
