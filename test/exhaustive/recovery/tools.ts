/**
 * The claims of `inspect`, `restore` and `resize` about a disk image. A broken rule throws.
 *
 * - `inspect` predicts what a start does. It calls the damage serious if an acknowledged prepare is gone, and what it
 *   calls harmless is gone after a start.
 * - A restore keeps only ops of the log. If it or a resize claims to have every acknowledged op, it has. Without damage
 *   or a gap, it restores them all.
 *
 * A cluster member's file is joined with that of a replica which has missed the whole history. The primary's is lost, so
 * each op that the member has acknowledged may have been acknowledged to a client.
 *
 * `inspect` cannot report a missing committed op of an earlier view, if its slot looks like that of a replica which has
 * yet to fetch the op.
 */

import { type OpenCopy, openCopy } from "../../../src/server/adopt-copy.ts";
import { type Choice, reachesOf } from "../../../src/tools/restore/choose.ts";
import { FileSource } from "../../../src/tools/restore/file-source.ts";
import { coverageOf } from "../../../src/tools/restore/reach.ts";
import { riskOfLoss } from "../../../src/tools/restore/resize.ts";
import { headerIntact, isReserved } from "../../../src/wal/headers.ts";
import {
  inspectJournal,
  inspectSuperblock,
  type JournalSummary,
  type SuperblockContent,
} from "../../../src/wal/inspect.ts";
import { recordedAt } from "../../../src/wal/recorded-log.ts";
import { failOnFatal, file, release } from "../../wal/harness.ts";
import type { Recoveries } from "./claims.ts";
import { Disk, type Image, type Root } from "./disk.ts";
import type { Facts } from "./facts.ts";
import { PooledIo, readerOf } from "./image-io.ts";
import { belongs } from "./judge.ts";
import { isInLog, nameOf, type Prepare } from "./prepares.ts";
import { isTraceless } from "./traceless.ts";

type Inspected = Pick<JournalSummary, "damaged" | "opHead" | "fatal" | "doubt">;

interface Restored {
  /** The end of the restored log. */
  readonly head: Prepare;
  /** The command that claims to have every acknowledged op, or null. */
  readonly claimant: string | null;
}

export class Tools {
  private readonly contents = new Map<Root, SuperblockContent>();
  private readonly inspected = new Map<Image, Inspected>();
  private readonly restored = new Map<Image, Restored>();
  private readonly others: FileSource[] = [];

  constructor(
    private readonly disk: Disk,
    private readonly recoveries: Recoveries,
  ) {
    if (disk.scope.replicas === 1) return;
    const lagging = new Disk(disk.scope, 2);
    this.others.push(this.open(lagging, lagging.firstImage));
  }

  get count(): number {
    return this.restored.size;
  }

  /** Images of which a restore or a resize claims to have every acknowledged op. */
  get complete(): number {
    return [...this.restored.values()].filter(({ claimant }) => claimant !== null).length;
  }

  /** For an image in which no acknowledged op is without a trace. */
  check(image: Image, facts: Facts): void {
    this.checkInspect(image, facts);
    const { head, claimant } = this.restore(image);
    if (!belongs(head, this.contentOf(this.disk, image).logView, facts)) {
      throw new Error(`a restore keeps ${nameOf(head)}, which a view has discarded`);
    }
    const lost = facts.acknowledged.find((prepare) => !isInLog(prepare, head));
    if (lost === undefined) return;
    if (claimant !== null) {
      throw new Error(
        `${claimant} claims to have every acknowledged op, but lacks ${nameOf(lost)}`,
      );
    }
    if (facts.faults === 0 && !this.hasGap(image)) {
      throw new Error(`a restore lacks ${nameOf(lost)} without damage or a gap`);
    }
  }

  private hasGap(image: Image): boolean {
    const { head, held, headers } = this.recoveries.claimsOf(image);
    const { checkpointOp } = this.recoveries.superblockOf(image);
    const first = Math.max(checkpointOp, this.disk.scope.start.head);
    return held.filter((one) => one.op > first && headers.includes(one)).length < head - first;
  }

  private checkInspect(image: Image, facts: Facts): void {
    const { head, refuses, isUncertain, recovered } = this.recoveries.claimsOf(image);
    const { opHead, fatal, doubt, damaged } = this.inspect(image);
    if (opHead !== head || (fatal !== null) !== refuses || (doubt !== null) !== isUncertain) {
      throw new Error(
        `inspect predicts head ${opHead}, refusal ${fatal} and doubt ${doubt}, wrongly`,
      );
    }
    const gone = facts.acknowledged.find(
      (prepare) =>
        !this.disk.holdsPrepare(image, prepare) &&
        !isTraceless(this.disk, image, facts, prepare) &&
        !this.looksLikeRepair(image, prepare) &&
        !this.looksLikeGap(image, prepare),
    );
    if (gone !== undefined && fatal === null && !damaged.some(({ serious }) => serious)) {
      throw new Error(`inspect finds no serious damage, but ${nameOf(gone)} is gone`);
    }
    for (const { place, serious, consequence } of damaged) {
      if (serious || consequence !== undefined) continue;
      if (!this.inspect(recovered).damaged.some((damage) => damage.place === place)) continue;
      throw new Error(`inspect promises that a start repairs ${place}, but it does not`);
    }
  }

  /**
   * The slot holds another prepare of a committed op, and nothing on this disk tells which of the two is the log's. A
   * power cut during a repair leaves the same. Peers' headers decide, and nobody nacks a committed op.
   */
  private looksLikeRepair(image: Image, { op, view }: Prepare): boolean {
    const superblock = this.recoveries.superblockOf(image);
    const isUnnamed = view < superblock.logView && recordedAt(superblock, op) === -1;
    const { held } = this.recoveries.claimsOf(image);
    return op <= superblock.commitMax && isUnnamed && held.some((other) => other.op === op);
  }

  /**
   * A start has emptied the slot of a committed op, whose bad prepare it took for a torn repair. A replica that never got
   * the op has the same slot, so this is a gap to fetch and no longer damage.
   */
  private looksLikeGap(image: Image, { op, view }: Prepare): boolean {
    const { layout } = this.disk;
    const { commitMax, logView } = this.recoveries.superblockOf(image);
    const bytes = this.disk.read(image, layout.prepareAt(layout.slotOf(op)));
    const isEmpty = bytes !== null && headerIntact(bytes, 0) && isReserved(bytes, 0);
    return isEmpty && op <= commitMax && view < logView;
  }

  private inspect(image: Image): Inspected {
    const { disk } = this;
    const { damaged, opHead, fatal, doubt } =
      this.inspected.get(image) ??
      inspectJournal(readerOf(disk, image), disk.layout, this.contentOf(disk, image));
    const inspected = { damaged, opHead, fatal, doubt };
    this.inspected.set(image, inspected);
    return inspected;
  }

  /** The steps of `choose.ts` that read journals. */
  private restore(image: Image): Restored {
    const known = this.restored.get(image);
    if (known !== undefined) return known;
    const sources = [this.open(this.disk, image), ...this.others];
    for (const source of sources) source.markLog(sources);
    const { source, op, log } = reachesOf(sources).sort((a, b) => b.op - a.op)[0]! as Choice;
    const { opKnown, voters, votersNeeded } = coverageOf(sources, this.disk.scope.replicas);
    let claimant = opKnown <= op && voters >= votersNeeded ? "a restore" : null;
    if (riskOfLoss(sources, op) === null) claimant = "a resize";
    const head = this.disk.prepares.named((log.at(-1) ?? source.marks.get(op)!).checksum)!;
    this.restored.set(image, { head, claimant });
    return { head, claimant };
  }

  /** As `FileSource.over`, which needs the event loop. */
  private open(disk: Disk, image: Image): FileSource {
    const io = new PooledIo(disk, image);
    const copies: OpenCopy[] = [];
    openCopy({ io, file, release }, failOnFatal, (copy) => copies.push(copy));
    io.run();
    io.release();
    const path = `replica ${disk.layout.options.replica}`;
    const content = this.contentOf(disk, image);
    return Reflect.construct(FileSource, [path, readerOf(disk, image), content, copies[0]]);
  }

  private contentOf(disk: Disk, image: Image): SuperblockContent {
    const content =
      this.contents.get(image.root) ?? inspectSuperblock(readerOf(disk, image)).current!;
    this.contents.set(image.root, content);
    return content;
  }
}
