/**
 * The rules of a raise of the format level (docs/internals/format-levels.md), checked on disk writes and executed ops.
 *
 *   a primary asks members to get ready    each has run a release that allows it since that primary's last question
 *   a file gets a later version            a primary has asked for that, or a single server was told to; for level 8,
 *                                          it is enough that another voter has allowed that level
 *   an upgrade op is journaled             every member's file has been ready for it, unless this release has prepared
 *                                          it for level 8
 *   this release extends an older log      only by its raise to level 8 or later
 *   this release answers below level 8     only a request of the log, once, as it executes that
 *   a later level reaches a disk           earlier releases refuse that disk, even if the power fails now
 *   an old release refuses a disk          a raise has begun on it, and the release has written nothing
 *   an op executes                         with the settings that the log has set, on every replica
 *
 * That the raise to level 8 waits for no absent member follows from liveness: no request is answered before it.
 */
import type { FormatSettings } from "../../../src/core/format-level.ts";
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import { isRead } from "../../../src/protocol/operations.ts";
import { rootLevel } from "../../../src/storage/checkpoint/root.ts";
import { superblockCopies, superblockCopySpacing } from "../../../src/wal/data-file.ts";
import { headerIntact, headerOp } from "../../../src/wal/headers.ts";
import { checkpointLayout, superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { Command, frame, prepareHeader, replyHeader } from "../../../src/wire/header.ts";
import { prepareLevel } from "../../../src/wire/upgrade.ts";
import { Zone } from "../atlas.ts";
import { checksumNumber, type Machine } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { operationUpgrade } from "./prepare.ts";

/** The level at which every log begins, and the version of a new file. */
const first = 1;
/** From this level on, no read is in the log. */
const readsSkipLog = 4;
/** The lowest level at which this release takes requests. */
const served = 8;
/** A release opens a file if this many copies of the superblock have its version. */
const openQuorum = 2;

const { word } = superblockLayout;

/** From an op on. */
interface Settings {
  readonly op: number;
  readonly level: number;
  readonly changedPagesMax: number;
}

class Member {
  /** By level: when it last ran a release and flags that allow it, infinite while it does. Microseconds. */
  willingUntilUs: number[] = [];
  /** When it last asked its peers for their levels. Microseconds. */
  askedUs = 0;
  /** The highest version that has been written to its current disk. */
  version = first;
  /** The highest level that a disk which it has lost was ready for. */
  wasReadyFor = first;
  /** Writes since its process started. */
  writes = 0;
  /** Checksums of the replies that its process has sent below the level that it serves. */
  readonly oldReplies = new Set<number>();
}

export class FormatLevels {
  /** The highest level that has been journaled somewhere. */
  logged = first;
  /** The highest level that a primary has asked members to get ready for. */
  private agreed = first;
  /** A primary of this release has prepared the raise to the level that it serves. */
  private isForced = false;
  private readonly members: Member[] = [];
  /** Newest first. */
  private readonly history: Settings[] = [{ op: 0, level: first, changedPagesMax: 0 }];
  private readonly sector = new Uint32Array(sectorSize / 4);

  constructor(
    private readonly machines: readonly Pick<Machine, "disk">[],
    private readonly replicaCount: number,
    private readonly fail: Fail,
  ) {}

  private member(index: number): Member {
    this.members[index] ??= new Member();
    return this.members[index];
  }

  /** The settings after this op, which some replica has executed. */
  settingsAt(op: number): Settings {
    return this.history.find((settings) => settings.op <= op)!;
  }

  // ── Processes ────────────────────────────────────────────────────────────────────────────────

  started(replica: number, levelAllowed: number): void {
    const member = this.member(replica);
    member.writes = 0;
    member.oldReplies.clear();
    for (let level = 0; level <= levelAllowed; level += 1) {
      member.willingUntilUs[level] = Number.POSITIVE_INFINITY;
    }
  }

  stopped(replica: number, nowUs: number): void {
    const member = this.member(replica);
    member.willingUntilUs = member.willingUntilUs.map((untilUs) => Math.min(untilUs, nowUs));
  }

  /** Call before the disk is replaced. */
  losingDisk(replica: number): void {
    const member = this.member(replica);
    for (let level = member.wasReadyFor + 1; level <= member.version; level += 1) {
      if (this.isReady(replica, level)) member.wasReadyFor = level;
    }
    member.version = first;
  }

  /**
   * An old release has given up before it opened the superblock.
   * @param levelMax - The highest level of that release.
   * @returns Whether the file's version explains it.
   */
  refused(replica: number, levelMax: number, diskFails: boolean): boolean {
    const { version, writes } = this.member(replica);
    const begun = version > levelMax;
    // After a raise that reached too few copies, it accepts the file and repairs them. That write may fail.
    if (diskFails && writes > 0 && !this.isReady(replica, levelMax + 1)) return false;
    if (begun && writes > 0) this.fail(`r${replica} refuses its file, but has written to it`);
    return begun;
  }

  /** An old release can open the file that replaces such a one, and stops only when it meets the cluster's level. */
  hasLostRaisedFile(replica: number, levelMax: number): boolean {
    return this.member(replica).wasReadyFor > levelMax;
  }

  /** An old release, whose highest level is `levelMax`, has opened the superblock. */
  openedByOldRelease(replica: number, levelMax: number): void {
    if (this.isReady(replica, levelMax + 1))
      this.fail(`r${replica} runs an old release on a raised file`);
  }

  // ── Agreement ────────────────────────────────────────────────────────────────────────────────

  /** @param ready - The level that peers are to get ready for, or 0 if the question is only for their range. */
  asks(replica: number, ready: number, nowUs: number): void {
    const asker = this.member(replica);
    if (ready === 0) {
      asker.askedUs = nowUs;
      return;
    }
    this.agreed = Math.max(this.agreed, ready);
    for (let index = 0; index < this.machines.length; index += 1) {
      if ((this.member(index).willingUntilUs[ready] ?? -1) >= asker.askedUs) continue;
      this.fail(`r${replica} begins the raise to level ${ready}, but r${index} has not allowed it`);
    }
  }

  // ── Old logs ─────────────────────────────────────────────────────────────────────────────────

  /** A primary of this release has made this prepare. */
  prepares(replica: number, words: Uint32Array): void {
    const level = prepareLevel(words, 0);
    const operation = words[prepareHeader.word.operation]! & 0xff;
    if (level < served)
      this.fail(`r${replica} prepares op ${headerOp(words, 0)} at level ${level}`);
    this.isForced ||= operation === operationUpgrade && level === served;
  }

  /** A replica of this release, whose state is at this level, sends a message to a client. */
  answers(replica: number, level: number, words: Uint32Array): void {
    const bytes = new Uint8Array(words.buffer, words.byteOffset, headerSize);
    if (level >= served || bytes[frame.at.command] !== Command.reply) return;
    const { oldReplies } = this.member(replica);
    const checksum = checksumNumber(words, 0);
    const isUnlogged = level >= readsSkipLog && isRead(bytes[replyHeader.at.operation]!);
    if (isUnlogged || oldReplies.has(checksum)) {
      this.fail(`r${replica} answers a request at level ${level}`);
    }
    oldReplies.add(checksum);
  }

  // ── Disks ────────────────────────────────────────────────────────────────────────────────────

  /** Whether releases without this level would refuse the disk after a power cut. Versions equal levels. */
  isReady(replica: number, level: number): boolean {
    const { disk } = this.machines[replica]!;
    let copies = 0;
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      disk.peekStable((copy * superblockCopySpacing) / sectorSize, this.sector, 0);
      const version = this.sector[word.formatVersion]!;
      if (first <= version && version < level) copies += 1;
    }
    return copies < openQuorum;
  }

  /** A write of words[at … at + count) is submitted. */
  writes(replica: number, zone: number, words: Uint32Array, at: number, count: number): void {
    this.member(replica).writes += 1;
    if (zone === Zone.superblock) this.writesSuperblock(replica, words, at);
    if (zone === Zone.prepares) this.writesPrepare(replica, words, at);
    if (zone !== Zone.headers) return;
    for (let header = at; header < at + count; header += headerWords) {
      // Recovery writes damaged headers back, and no release reads a level from them.
      if (!headerIntact(new Uint8Array(words.buffer, words.byteOffset), header * 4)) continue;
      const level = prepareLevel(words, header);
      this.mustBeReady(replica, level, `journals the header of op ${headerOp(words, header)}`);
    }
  }

  private writesSuperblock(replica: number, words: Uint32Array, at: number): void {
    const member = this.member(replica);
    const version = words[at + word.formatVersion]!;
    if (this.isReady(replica, version + 1)) this.fail(`r${replica} lowers the version of its file`);
    if (version > member.version) {
      member.version = version;
      const alone = this.machines.length === 1;
      const willing = member.willingUntilUs[version] === Number.POSITIVE_INFINITY;
      if (alone ? !willing : version > this.agreed && !this.hasFollower(replica, version)) {
        this.fail(`r${replica} raises the version of its file, but nobody has asked for it`);
      }
    }
    const root = at + word.checkpoint + checkpointLayout.word.storageRoot;
    const head =
      words[at + word.viewHeaderCount]! > 0 ? prepareLevel(words, at + word.viewHeaders) : first;
    if (Math.max(rootLevel(words, root), head) <= version) return;
    this.fail(
      `r${replica} records a checkpoint or a log of a later level, in a file that an earlier release opens`,
    );
  }

  /** Whether a replica may get ready for this level unasked, because another voter has allowed it. */
  private hasFollower(replica: number, level: number): boolean {
    const allows = (member: Member, index: number): boolean =>
      index !== replica && member.willingUntilUs[level] !== undefined;
    return level === served && this.members.slice(0, this.replicaCount).some(allows);
  }

  private writesPrepare(replica: number, words: Uint32Array, at: number): void {
    const level = prepareLevel(words, at);
    const op = headerOp(words, at);
    this.mustBeReady(replica, level, `journals op ${op}`);
    if (level <= this.logged) return;
    this.logged = level;
    if (level === served && this.isForced) return;
    for (let index = 0; index < this.machines.length; index += 1) {
      if (this.member(index).wasReadyFor >= level || this.isReady(index, level)) continue;
      this.fail(
        `r${replica} logs the raise as op ${op}, but the file of r${index} is not ready for it`,
      );
    }
  }

  private mustBeReady(replica: number, level: number, does: string): void {
    if (level === first || this.isReady(replica, level)) return;
    this.fail(`r${replica} ${does} of a later level, in a file that an earlier release opens`);
  }

  // ── Ops ──────────────────────────────────────────────────────────────────────────────────────

  executed(replica: number, op: number, prepare: Uint8Array): void {
    const before = this.history[0]!;
    if (prepare[prepareHeader.at.operation] === operationUpgrade && op > before.op) {
      const body = new DataView(prepare.buffer, prepare.byteOffset + headerSize);
      const level = body.getUint32(0, true);
      const changedPagesMax = body.getUint32(4, true);
      const same = level === before.level && changedPagesMax === before.changedPagesMax;
      if (level < before.level || same) this.fail(`op ${op} is an upgrade that raises nothing`);
      this.history.unshift({ op, level, changedPagesMax });
    }
    const { level } = this.settingsAt(op);
    const named = prepare[prepareHeader.at.level] || first;
    if (named !== level)
      this.fail(`op ${op} names level ${named}, but the log is at level ${level}`);
    this.mustBeReady(replica, level, `executes op ${op}`);
  }

  /** The replica's state is that after this op. */
  standsAt(replica: number, op: number, { level, changedPagesMax }: FormatSettings): void {
    const wanted = this.settingsAt(op);
    if (level.number === wanted.level && changedPagesMax === wanted.changedPagesMax) return;
    this.fail(
      `r${replica} is at level ${level.number} with ${changedPagesMax} changed pages after op ${op}, ` +
        `but the log has set level ${wanted.level} with ${wanted.changedPagesMax}`,
    );
  }
}
