/**
 * The copy of the backup on another machine, made again and again while everything else goes on.
 *
 * Invariants:
 * - Whatever the copy reports restores to the right books, also after an interrupted transfer.
 * - After a complete transfer, it restores at least what the folder had before. If it also has the files of an earlier
 *   folder, it may refuse instead, but it never passes those off as the latest.
 * - Joining costs it no op: not in a transfer that is shorter than `joinEveryMs`, and none that it had before, unless
 *   the tool deletes first.
 */
import { exponential, logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import type { Backups } from "./backups.ts";
import type { Checker } from "./checker.ts";
import { type File, FileSystem } from "./file-system.ts";
import type { History, State } from "./history.ts";
import { fail, second } from "./loop.ts";
import { Restores, type Site } from "./restores.ts";
import { rsync } from "./rsync.ts";
import { folderPath, type World } from "./world.ts";

export class Offsite implements Site {
  readonly name = "the copy";
  /** No backup runs here, so nothing ever sees damage that was copied. */
  readonly seenUntilUs = 0;
  private readonly disk = new FileSystem();
  /** The folders that it was copied from. */
  private readonly origins = new Set<Checker>();

  constructor(
    private readonly world: World,
    private readonly backups: Backups,
  ) {}

  get histories(): Set<History> {
    return new Set([...this.origins].flatMap(({ histories }) => [...histories]));
  }

  open(): Promise<Restores> {
    return Restores.open(this.world, this, this.disk);
  }

  async operate(): Promise<never> {
    const { loop } = this.world;
    const random = this.world.random("copies");
    const deletes = anyOf(random, ["never", "never", "before", "after"] as const);
    for (;;) {
      await loop.sleep(exponential(random, 8 * second));
      const { checker, disk, run } = this.backups;
      const { held } = checker;
      const [had, durable] = await loop.paused(
        async () => [await this.open(), await checker.open(disk.dependable())] as const,
      );
      // A joined segment's age counts from its last write, which precedes its name.
      const drafts = disk
        .filesBelow(`${folderPath}/unfinished`)
        .map((path) => disk.find(path) as File);
      const startUs = Math.min(
        loop.nowUs,
        ...drafts.map(({ modifiedUs }) => modifiedUs || loop.nowUs),
      );
      const steps = rsync({ from: disk, to: this.disk, path: folderPath, deletes });
      this.world.note("copy", "start", `deletes ${deletes}`);
      if (run !== null) this.world.reach("copy while the backup runs");
      const missed = await this.transfer(steps);
      this.world.note("copy", "end", missed === null ? "interrupted" : `missed ${missed.length}`);
      this.world.reach(missed === null ? "copy interrupted" : "copy completed");
      if (missed?.length) this.world.reach("file vanished during a copy");
      const isWhole =
        missed?.every((path) => path.includes("/ends/")) &&
        checker === this.backups.checker &&
        checker.damagedUs === -1;
      const owed: Restores[] = [];
      if (checker === this.backups.checker && checker.keepsAll && this.origins.size === 1) {
        const isQuick = loop.nowUs - startUs < 1000 * this.world.joinEveryMs;
        if (missed !== null && isQuick && this.backups.diskFailsUntilUs === -1) {
          owed.push(durable);
          if (missed.some((path) => path.includes("/log/")))
            this.world.reach("part vanished during a quick copy");
        }
        // A power loss may have taken files from the folder that the copy already had.
        if (deletes !== "before" && durable.hasOpsOf(had)) owed.push(had);
      }
      await loop.paused(() => this.check(isWhole ? held : null, checker, owed));
    }
  }

  /** @returns The files that it missed, or null if it was interrupted. */
  private async transfer(steps: Generator<void, string[]>): Promise<string[] | null> {
    const random = this.world.random("copies");
    const stepUs = logarithmicRange(random, 100, 100_000);
    for (let left = random.chance(0.3) ? random.below(40) : -1; left !== 0; left -= 1) {
      this.origins.add(this.backups.checker);
      const step = steps.next();
      if (step.done) return step.value;
      await this.world.loop.sleep(exponential(random, stepUs));
    }
    return null;
  }

  private async check(
    held: State | null,
    origin: Checker,
    owed: readonly Restores[],
  ): Promise<void> {
    const restores = await this.open();
    await restores.sample(1);
    const lost = owed.find((earlier) => !restores.hasOpsOf(earlier));
    if (lost !== undefined)
      fail(`the copy should restore ${lost.text}, but restores ${restores.text}`);
    if (held === null) return;
    const isMixed = this.origins.size > 1;
    if (isMixed) this.world.reach("new history copied over an old one");
    if (isMixed && (await restores.plan(null, true)) === null) return;
    const { op, time } = restores.ranges.at(-1)?.last ?? { op: -1, time: 0n };
    if (op >= held.op && [...origin.histories].some((history) => history.wasAt(op, time))) return;
    fail(`a complete copy lacks the folder's op ${held.op}: it restores ${restores.text}`);
  }
}
