/**
 * What a replica claims after it has started from a disk image. The real code finds out, in the steps of
 * `open-replica.ts`. Claims depend on the image alone, so each image is recovered once, however many histories lead to it.
 */
import { OwnLog } from "../../../src/consensus/log/own-log.ts";
import { layViewOver } from "../../../src/consensus/log/recovered-log.ts";
import { ReplicaState } from "../../../src/consensus/replica-state.ts";
import { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { assert } from "../../../src/core/assert.ts";
import { Journal } from "../../../src/wal/journal.ts";
import type { Recovery } from "../../../src/wal/journal-scan.ts";
import { Superblock } from "../../../src/wal/superblock.ts";
import type { RecoveryPatch } from "../../simulator/checkers/after-power-cut.ts";
import { failOnFatal, file, release } from "../../wal/harness.ts";
import type { Disk, Image, Outcome, Root } from "./disk.ts";
import { ImageIo, PooledIo } from "./image-io.ts";
import type { Prepare } from "./prepares.ts";

/** What a replica says of its log. */
export interface Report {
  readonly head: number;
  /** A cluster member does not vote, or a single server warns. */
  readonly isUncertain: boolean;
  readonly nacks: readonly number[];
  /** Those that it gives as part of its log. */
  readonly headers: readonly Prepare[];
  /** Those in the scope's slots that it would serve. */
  readonly held: readonly Prepare[];
}

export interface Claims extends Report {
  /** A single server does not start. The report is empty then. */
  readonly refuses: boolean;
  /** What power cuts during recovery's own writes can leave. */
  readonly interrupted: readonly Outcome[];
  readonly writes: number;
  readonly recovered: Image;
}

export function openSuperblock(io: ImageIo): Superblock {
  const superblock = new Superblock({ io, file, release, onFatal: failOnFatal });
  superblock.open((error) => assert(error === null, "the superblock is intact"));
  io.drain();
  return superblock;
}

export function newJournal(io: ImageIo): Journal {
  return new Journal({ io, file, layout: io.disk.layout, ticks: true, onFatal: failOnFatal });
}

export function newState(journal: Journal, superblock: Superblock): ReplicaState {
  const { cluster, replica, replicaCount } = superblock.formatOptions;
  const identity = { cluster, replica, replicaCount, memberCount: replicaCount };
  return new ReplicaState(identity, journal, superblock);
}

/** @param endWrite - Ends the write that is in flight. */
export function recover(io: ImageIo, state: ReplicaState, endWrite: () => void): Recovery {
  const { journal, superblock } = state;
  const { checkpointOp, checkpointHeader, commitMax } = superblock;
  const single = state.replicaCount === 1;
  const start = { checkpointOp, checkpointHeader, checkpointHeaderAt: 0, commitMax, single };
  const results: Recovery[] = [];
  journal.open({ ...start, log: superblock }, (recovery) => results.push(recovery));
  io.drain();
  while (io.inFlight.length > 0) {
    assert(io.inFlight.length === 1, "recovery writes one sector at a time");
    endWrite();
  }
  assert(results.length === 1, "recovery ends");
  return results[0]!;
}

/** Takes the position that a cluster member has recovered. */
export function restoreMember(state: ReplicaState, recovery: Recovery): void {
  const { journal, superblock } = state;
  const head = layViewOver(journal, superblock);
  state.restore(superblock.checkpointOp, superblock.checkpointHeader, head, recovery.commitKnown);
}

const end = new LogEnd();
const nothing = Object.freeze([]);

/** What a cluster member's `join_view` would say. */
export function memberReport(
  disk: Disk,
  { journal, op: head }: ReplicaState,
  ownLog: OwnLog,
  isUncertain: boolean,
): Report {
  const held = heldBy(disk, journal);
  if (isUncertain) return { head, isUncertain, nacks: nothing, headers: nothing, held };
  ownLog.describe(end);
  const nacks: number[] = [];
  const headers: Prepare[] = [];
  for (let op = head; end.indexOf(op) !== -1; op -= 1) {
    if ((end.nack & (1 << end.indexOf(op))) !== 0) nacks.push(op);
    if (end.headerAt(op) !== -1) headers.push(disk.prepares.at(end.headers, end.headerAt(op))!);
  }
  return { head, isUncertain, nacks, headers, held };
}

function heldBy(disk: Disk, journal: Journal): Prepare[] {
  const held: Prepare[] = [];
  for (let op = journal.checkpointed + 1; op <= journal.opMax; op += 1) {
    if (!journal.hasPrepare(op) || !disk.slots.includes(op % journal.slotCount)) continue;
    held.push(disk.prepares.at(journal.headers, journal.headerAt(op))!);
  }
  return held;
}

export class Recoveries {
  count = 0;
  private readonly byImage = new Map<Image, Claims>();
  /** Recovery only reads them. */
  private readonly superblocks = new Map<Root, Superblock>();

  constructor(
    private readonly disk: Disk,
    private readonly patch: RecoveryPatch,
  ) {}

  superblockOf(image: Image): Superblock {
    const superblock =
      this.superblocks.get(image.root) ?? openSuperblock(new ImageIo(this.disk, image));
    this.superblocks.set(image.root, superblock);
    return superblock;
  }

  claimsOf(image: Image): Claims {
    let claims = this.byImage.get(image);
    if (claims === undefined) {
      claims = this.start(image);
      this.byImage.set(image, claims);
      this.count += 1;
    }
    return claims;
  }

  private start(image: Image): Claims {
    const { disk } = this;
    const io = new PooledIo(disk, image);
    const state = newState(newJournal(io), this.superblockOf(image));
    this.patch.journal?.(state.journal);
    const interrupted: Outcome[] = [];
    let writes = 0;
    const recovery = recover(io, state, () => {
      const write = io.inFlight[0]!;
      interrupted.push(...disk.torn(io.image, write.place, write.sector));
      writes += 1;
      io.end(write);
    });
    const { head, isUncertain, nacks, headers, held } = this.reportOf(state, recovery);
    io.release();
    const refuses = recovery.fatal !== null;
    const recovered = io.image;
    return { head, isUncertain, nacks, headers, held, refuses, interrupted, writes, recovered };
  }

  private reportOf(state: ReplicaState, recovery: Recovery): Report {
    if (state.replicaCount === 1) {
      const held = recovery.fatal === null ? heldBy(this.disk, state.journal) : nothing;
      const isUncertain = recovery.doubt !== null;
      return { head: recovery.opHead, isUncertain, nacks: nothing, headers: held, held };
    }
    restoreMember(state, recovery);
    const ownLog = new OwnLog(state);
    this.patch.ownLog?.(ownLog);
    return memberReport(this.disk, state, ownLog, recovery.headUncertain);
  }
}
