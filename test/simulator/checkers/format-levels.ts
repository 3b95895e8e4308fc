/**
 * The rules of a raise of the format level (docs/internals/replication.md), checked on disk writes and executed ops.
 *
 *   a primary asks members to get ready    each has run a release that allows it since that primary's last question
 *   a file gets a later version            a primary has asked for that, or a single server was told to
 *   an upgrade op is journaled             every member's file has been ready for it
 *   a later level reaches a disk           the first release refuses that disk, even if the power fails now
 *   the first release refuses a disk       a raise has begun on it, and the release has written nothing
 *   an op executes                         with the settings that the log has set, on every replica
 */
import type { FormatSettings } from "../../../src/core/format-level.ts";
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import { rootLevel } from "../../../src/storage/checkpoint/root.ts";
import { superblockCopies, superblockCopySpacing } from "../../../src/wal/data-file.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { checkpointLayout, superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { prepareHeader } from "../../../src/wire/header.ts";
import { prepareLevel } from "../../../src/wire/upgrade.ts";
import { Zone } from "../atlas.ts";
import type { Machine } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { operationUpgrade } from "./prepare.ts";

/** The level and the file version of the first release. */
const first = 1;
/** That release opens a file if this many copies of the superblock have its version. */
const openQuorum = 2;

const { word } = superblockLayout;

/** From an op on. */
interface Settings {
  readonly op: number;
  readonly level: number;
  readonly changedPagesMax: number;
}

class Member {
  /** When it last ran a release and flags that allow the raise: infinite while it does. Microseconds. */
  willingUntilUs = -1;
  /** When it last asked its peers for their levels. Microseconds. */
  askedUs = 0;
  /** A later version has been written to its current disk. */
  begun = false;
  /** A disk that it has lost was ready for the raise. */
  wasReady = false;
  /** Writes since its process started. */
  writes = 0;
}

export class FormatLevels {
  /** An upgrade op has been journaled somewhere. */
  logged = false;
  /** A primary has asked members to get ready. */
  private agreed = false;
  private readonly members: Member[] = [];
  /** Newest first. */
  private readonly history: Settings[] = [{ op: 0, level: first, changedPagesMax: 0 }];
  private readonly sector = new Uint32Array(sectorSize / 4);

  constructor(
    private readonly machines: readonly Pick<Machine, "disk">[],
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

  started(replica: number, willing: boolean): void {
    const member = this.member(replica);
    member.writes = 0;
    if (willing) member.willingUntilUs = Number.POSITIVE_INFINITY;
  }

  stopped(replica: number, nowUs: number): void {
    const member = this.member(replica);
    member.willingUntilUs = Math.min(member.willingUntilUs, nowUs);
  }

  /** Call before the disk is replaced. */
  losingDisk(replica: number): void {
    const member = this.member(replica);
    member.wasReady ||= this.isReady(replica);
    member.begun = false;
  }

  /**
   * The first release has given up before it opened the superblock.
   * @returns Whether the file's version explains it.
   */
  refused(replica: number, diskFails: boolean): boolean {
    const { begun, writes } = this.member(replica);
    // After a raise that reached too few copies, it accepts the file and repairs them. That write may fail.
    if (diskFails && writes > 0 && !this.isReady(replica)) return false;
    if (begun && writes > 0) this.fail(`r${replica} refuses its file, but has written to it`);
    return begun;
  }

  /** The first release has opened the superblock. */
  openedByFirstRelease(replica: number): void {
    if (this.isReady(replica)) this.fail(`r${replica} runs the first release on a raised file`);
  }

  // ── Agreement ────────────────────────────────────────────────────────────────────────────────

  /** @param ready - The level that peers are to get ready for, or 0 if the question is only for their range. */
  asks(replica: number, ready: number, nowUs: number): void {
    const asker = this.member(replica);
    if (ready === 0) {
      asker.askedUs = nowUs;
      return;
    }
    this.agreed = true;
    for (let index = 0; index < this.machines.length; index += 1) {
      if (this.member(index).willingUntilUs >= asker.askedUs) continue;
      this.fail(`r${replica} begins the raise to level ${ready}, but r${index} has not allowed it`);
    }
  }

  // ── Disks ────────────────────────────────────────────────────────────────────────────────────

  /** Whether the first release would refuse this disk after a power cut. */
  isReady(replica: number): boolean {
    const { disk } = this.machines[replica]!;
    let copies = 0;
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      disk.peekStable((copy * superblockCopySpacing) / sectorSize, this.sector, 0);
      if (this.sector[word.formatVersion] === first) copies += 1;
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
      if (prepareLevel(words, header) === first) continue;
      this.mustBeReady(replica, `journals the header of op ${headerOp(words, header)}`);
      return;
    }
  }

  private writesSuperblock(replica: number, words: Uint32Array, at: number): void {
    const member = this.member(replica);
    if (words[at + word.formatVersion] === first) {
      if (this.isReady(replica)) this.fail(`r${replica} lowers the version of its file`);
    } else if (!member.begun) {
      member.begun = true;
      const alone = this.machines.length === 1;
      const asked = alone ? member.willingUntilUs === Number.POSITIVE_INFINITY : this.agreed;
      if (!asked)
        this.fail(`r${replica} raises the version of its file, but nobody has asked for it`);
    }
    const root = at + word.checkpoint + checkpointLayout.word.storageRoot;
    const head =
      words[at + word.viewHeaderCount]! > 0 ? prepareLevel(words, at + word.viewHeaders) : first;
    if (Math.max(rootLevel(words, root), head) === first) return;
    if (words[at + word.formatVersion] !== first) return;
    this.fail(
      `r${replica} records a checkpoint or a log of a later level, in a file that the first release opens`,
    );
  }

  private writesPrepare(replica: number, words: Uint32Array, at: number): void {
    const upgrades = (words[at + prepareHeader.word.operation]! & 0xff) === operationUpgrade;
    if (!upgrades && prepareLevel(words, at) === first) return;
    const op = headerOp(words, at);
    this.mustBeReady(replica, `journals op ${op}`);
    if (this.logged) return;
    this.logged = true;
    for (let index = 0; index < this.machines.length; index += 1) {
      if (this.member(index).wasReady || this.isReady(index)) continue;
      this.fail(
        `r${replica} logs the raise as op ${op}, but the file of r${index} is not ready for it`,
      );
    }
  }

  private mustBeReady(replica: number, does: string): void {
    if (this.isReady(replica)) return;
    this.fail(`r${replica} ${does} of a later level, in a file that the first release opens`);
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
    if (level !== first) this.mustBeReady(replica, `executes op ${op}`);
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
