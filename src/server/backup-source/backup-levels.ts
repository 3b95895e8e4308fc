/**
 * Knows which format level the backups of this member can read, so that the automatic raise can wait for them. A backup
 * asks every replica for its state four times a second, and states its level there. A backup that cannot read a
 * level that this release serves is refused: it gets no answer, and no raise waits for it.
 *
 * Invariants:
 * - A backup counts for `goneTicks` after its last question, whatever becomes of its connection.
 * - A member that has run before assumes for `returnTicks` that a backup is about to reconnect.
 */
import type { ConnectedBackups } from "../../consensus/levels/levels.ts";
import { levelServed } from "../../core/format-level.ts";
import type { LogProblem } from "../../core/log.ts";

/** A backup gives a silent connection up after 10 s, and then connects again. Ticks of 10 ms. */
export const goneTicks = 1500;
/** A backup dials at least once a second. */
export const returnTicks = 300;
/** Between two warnings about backups that came too late: ten minutes. */
const warningTicks = 60_000;

export class BackupLevels implements ConnectedBackups {
  /** By stated level, which is a byte: the tick until which a backup counts. */
  private readonly untilTicks = new Map<number, number>();
  private ticks = 0;
  private returnUntilTick = 0;
  private lateUntilTick = 0;
  private nextWarningTick = 0;

  constructor(private readonly warn: LogProblem) {}

  /** This member has run before, so a backup may be waiting for it. */
  expectReturn(): void {
    this.returnUntilTick = this.ticks + returnTicks;
  }

  get mayReturn(): boolean {
    return this.ticks < this.returnUntilTick;
  }

  get level(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const [level, untilTick] of this.untilTicks) {
      if (this.ticks < untilTick) lowest = Math.min(lowest, level);
    }
    return lowest;
  }

  /** A backup is refused, or cannot read the level that the ledger has already. */
  get hasLateOne(): boolean {
    return this.ticks < this.lateUntilTick;
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
  }

  /**
   * @param ledgerLevel - 0 while the replica opens.
   * @returns Whether the backup may be answered.
   */
  onQuestion(stated: number, ledgerLevel: number): boolean {
    if (stated < levelServed.number) {
      this.noteLate("a backup of version 0.5.0 or earlier is refused, and copies nothing");
      return false;
    }
    this.untilTicks.set(stated, this.ticks + goneTicks);
    if (ledgerLevel > stated) {
      this.noteLate(
        `a backup that reads up to level ${stated} is connected, and cannot read this ledger's format level ${ledgerLevel}`,
      );
    }
    return true;
  }

  private noteLate(problem: string): void {
    this.lateUntilTick = this.ticks + goneTicks;
    if (this.ticks < this.nextWarningTick) return;
    this.nextWarningTick = this.ticks + warningTicks;
    this.warn(
      `${problem}; restart it with the release of the replicas, on the same folder`,
      "backup_outdated",
    );
  }
}
