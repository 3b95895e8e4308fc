/**
 * Follows the format level through a seed. It shows starts, writes and ops to the checker (checkers/format-levels.ts),
 * tells the faults about each step of a raise, and counts the situations that seeds reach.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { levelFirst, levelServed } from "../../../src/core/format-level.ts";
import { Operation } from "../../../src/protocol/operations.ts";
import { rootLevel } from "../../../src/storage/checkpoint/root.ts";
import type { StorageEngine } from "../../../src/storage/engine.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { checkpointLayout, superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { prepareHeader } from "../../../src/wire/header.ts";
import { Zone } from "../atlas.ts";
import { checksumNumber } from "../checkers/disk-facts.ts";
import { FormatLevels } from "../checkers/format-levels.ts";
import { type Place, PlaceState } from "../place.ts";
import { hit, situation } from "../reach/hits.ts";
import type { Simulation } from "../simulation.ts";
import type { Counts } from "../trace.ts";
import { watched } from "../watched.ts";
import { largeRowsSituation } from "./large-rows.ts";
import { thisRelease } from "./release.ts";

const reached = {
  returned: situation("levels: the old release opens a file after this one"),
  refused: situation("levels: the old release refuses a raised file"),
  interrupted: situation("levels: a process dies while it raises its file"),
  followedOld: situation("levels: this release executes an op of an old primary"),
  followedNew: situation("levels: the old release executes an op of a new primary"),
  amidCheckpoint: situation("levels: the raise executes while a checkpoint is written"),
  amidMerge: situation("levels: the raise executes while runs are merged"),
  amidHolds: situation("levels: the raise executes while transfers wait to expire"),
  replayed: situation("levels: the raise is executed again after a restart"),
  truncated: situation("levels: an upgrade op is truncated"),
  budget: situation("levels: an upgrade op changes only the budget"),
  syncedAcross: situation("levels: a state sync crosses the raise"),
  lateFile: situation("levels: a file is raised after its cluster"),
  heldBack: situation("levels: this release stops beside a voter that holds an old log"),
  oldOp: situation("levels: this release executes a request of an old log"),
  withoutMember: situation("levels: an old log is raised while a member is down"),
};

const earlyPages = situation("levels: pages are written before their checkpoint");
const secondRaise = situation("levels: a ledger is raised a second time");
const packedTail = situation("levels: a checkpoint packs the rows of its partial block");
const wideRows = situation(largeRowsSituation);

const { word } = superblockLayout;

function watchStorage(storage: StorageEngine): void {
  const { freeze } = storage;
  storage.freeze = (op, trailers) => {
    const { firstRow, count } = storage.transfers;
    if (storage.balances.tailRows() >= storage.balances.rowsPerSheet) hit(packedTail);
    if (storage["early"].pagesSinceFreeze > 0) hit(earlyPages);
    if ([2 ** 31, 2 ** 32].some((border) => firstRow < border && border < count)) hit(wideRows);
    freeze.call(storage, op, trailers);
  };
}

export class RaiseWatch {
  readonly checker: FormatLevels;
  /** By member: this release has opened its file since the old one did. */
  private readonly upgraded: boolean[] = [];
  /** Upgrade ops that were journaled, and whose op number has not been executed: the op by checksum. */
  private readonly undecided = new Map<number, number>();
  /** Checksums of the prepares that old primaries have written. */
  private readonly byOldPrimary = new Set<number>();
  /** The version to which a member has begun to raise its file in this process. */
  private readonly raising = new Map<Place, number>();

  constructor(
    private readonly simulation: Simulation,
    private readonly counts: Counts,
  ) {
    this.checker = new FormatLevels(simulation.places, simulation.replicaCount, (reason) =>
      simulation.fail(reason),
    );
  }

  private count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  onStart(place: Place): void {
    this.checker.started(place.index, this.simulation.rollout.levelAllowed(place.index));
    const { oldLog, oldShare } = this.simulation.swarm.rollout;
    if (place.index === 0 && place.starts === 0) {
      if (oldLog !== null) this.count("seeds from an old log");
      if (oldShare > 0) this.count("seeds mixed with the old release");
    }
    if (place.launch.release !== thisRelease) this.count("starts of the old release");
  }

  onCrash(place: Place): void {
    this.checker.stopped(place.index, this.simulation.nowUs);
    const version = this.raising.get(place);
    this.raising.delete(place);
    if (version !== undefined && place.parts!.superblock.fileVersion < version) {
      hit(reached.interrupted);
    }
  }

  /** @returns Whether the process has given up because its release does not suit its file or its cluster. */
  isRefusal(place: Place, text: string): boolean {
    const { checker } = this;
    const { release } = place.launch;
    if (release === thisRelease) return this.isHeldBack(place, text);
    const refuses =
      place.parts === null
        ? checker.refused(place.index, release.levelMax, place.disk.failing)
        : checker.hasLostRaisedFile(place.index, release.levelMax) && /only levels/.test(text);
    if (!refuses) return false;
    hit(reached.refused);
    this.simulation.rollout.onRefused(place);
    return true;
  }

  private isHeldBack(place: Place, text: string): boolean {
    const { rollout, replicaCount } = this.simulation;
    const peer = Number(/^replica (\d) keeps the cluster below/.exec(text)?.[1]);
    if (!(peer < replicaCount && rollout.holdsOldLog(peer))) return false;
    // The message promises that the earlier release can open the file again.
    if (this.checker.isReady(place.index, levelServed.number)) return false;
    hit(reached.heldBack);
    rollout.onHeldBack(place);
    return true;
  }

  onComposed(place: Place, parts: ReplicaParts): void {
    const { checker, simulation, upgraded } = this;
    const { replica, storage } = parts;
    const { index } = place;
    const { release } = place.launch;
    if (release === thisRelease) {
      watchStorage(storage);
      this.watchOldLog(index, parts);
    } else {
      if (upgraded[index]) hit(reached.returned);
      checker.openedByOldRelease(index, release.levelMax);
    }
    upgraded[index] = release === thisRelease;
    const { peers } = replica;
    const { levels } = peers;
    peers.levels = (to, fields) => {
      if (!fields.answer) checker.asks(index, fields.ready, simulation.nowUs);
      levels.call(peers, to, fields);
    };
  }

  /** Shows the checker what this release does on its own below the level that it serves. */
  private watchOldLog(index: number, { replica, storage }: ReplicaParts): void {
    const { checker } = this;
    const { primary } = replica;
    const { bus } = primary["options"];
    primary["replicate"] = watched(primary["replicate"], {
      before: ({ words }) => checker.prepares(index, words),
    });
    bus.sendToClient = watched(bus.sendToClient, {
      before: (_client, _at, message) =>
        checker.answers(index, storage.settings.level.number, message.words),
    });
  }

  /** A write of words[at … at + count) is submitted. */
  onWrite(place: Place, fileAt: number, words: Uint32Array, at: number, count: number): void {
    const { zone } = this.simulation.atlas.areaAt(fileAt);
    this.checker.writes(place.index, zone, words, at, count);
    if (place.parts === null) return;
    if (zone === Zone.superblock) this.onSuperblock(place, place.parts, fileAt, words, at);
    if (zone !== Zone.prepares) return;
    if (place.launch.release !== thisRelease) {
      if (place.parts.replica.isNormalPrimary) this.byOldPrimary.add(checksumNumber(words, at));
    } else if ((words[at + prepareHeader.word.operation]! & 0xff) === Operation.upgrade) {
      this.undecided.set(checksumNumber(words, at), headerOp(words, at));
      this.simulation.faults.raiseAmbush.onStep(place, "journaling an upgrade op");
    }
  }

  private onSuperblock(
    place: Place,
    { superblock, replica }: ReplicaParts,
    fileAt: number,
    words: Uint32Array,
    at: number,
  ): void {
    if (place.launch.release !== thisRelease || fileAt !== 0) return;
    const { raiseAmbush } = this.simulation.faults;
    if (words[at + word.formatVersion]! > superblock.fileVersion) {
      this.raising.set(place, words[at + word.formatVersion]!);
      if (this.checker.logged > superblock.fileVersion) hit(reached.lateFile);
      raiseAmbush.onStep(place, "raising its file version");
    }
    const state = at + word.checkpoint;
    const level = rootLevel(words, state + checkpointLayout.word.storageRoot);
    if (level === rootLevel(superblock.storageRoot)) return;
    if (replica.commitMin < words[state + checkpointLayout.word.op]!) hit(reached.syncedAcross);
    raiseAmbush.onStep(place, "recording the first checkpoint of a level");
  }

  /** @param isNew - No replica has executed the op before. */
  onExecuted(
    place: Place,
    op: number,
    prepare: Uint8Array,
    isNew: boolean,
    replayed: boolean,
  ): void {
    const { checker } = this;
    const parts = place.parts!;
    checker.executed(place.index, op, prepare);
    const checksum = checksumNumber(new Uint32Array(prepare.buffer, prepare.byteOffset, 2), 0);
    const { level } = checker.settingsAt(op);
    const { hasLargeRows } = this.simulation;
    if (!hasLargeRows || level !== levelFirst.number) {
      checker.standsAt(place.index, op, parts.storage.settings);
    }
    const isOld = place.launch.release !== thisRelease;
    if (isOld !== this.byOldPrimary.has(checksum)) {
      hit(isOld ? reached.followedNew : reached.followedOld);
    }
    const isRequest = prepare[prepareHeader.at.operation]! >= 128;
    if (!isOld && isRequest && level < levelServed.number) hit(reached.oldOp);
    if (isNew) {
      this.count(`ops at level ${level}`);
      this.decide(op, checksum);
    }
    if (prepare[prepareHeader.at.operation] !== Operation.upgrade) return;
    const before = checker.settingsAt(op - 1).level;
    if (level === before) hit(reached.budget);
    else this.onRaise(parts, replayed);
    const isAnyDown = this.simulation.places.some(({ state }) => state === PlaceState.down);
    if (isNew && isAnyDown && before < level && level === levelServed.number) {
      hit(reached.withoutMember);
    }
    if (levelFirst.number < before && before < level) hit(secondRaise);
    this.simulation.faults.raiseAmbush.onStep(place, "executing an upgrade op");
  }

  private decide(op: number, executed: number): void {
    for (const [checksum, at] of this.undecided) {
      if (at > op) continue;
      if (at === op && checksum !== executed) hit(reached.truncated);
      this.undecided.delete(checksum);
    }
  }

  private onRaise({ checkpointer, storage, stateMachine }: ReplicaParts, again: boolean): void {
    if (again) hit(reached.replayed);
    if (checkpointer.frozenOp > checkpointer.durableOp) hit(reached.amidCheckpoint);
    if (storage.summary().indexes.some(({ merges }) => merges > 0)) hit(reached.amidMerge);
    const holds = storage.pendingStatus.count > 0 && stateMachine.pulseDue(0, 0x7fff_ffff);
    if (holds) hit(reached.amidHolds);
  }

  /** What a healed core that includes every member still has to do, or null. */
  get owed(): string | null {
    const { rollout, committedOps } = this.simulation;
    const wanted = rollout.finalLevel;
    const { level } = this.checker.settingsAt(committedOps);
    return level === wanted ? null : `the level is ${level}, not ${wanted}`;
  }
}
