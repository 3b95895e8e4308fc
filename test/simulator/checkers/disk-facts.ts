/**
 * The content of each replica's disk if power failed now: the superblock, and the prepare in each journal slot. It is
 * read from the simulated disks by the data file's layouts, so it does not depend on what a replica believes is
 * durable.
 *
 * Injected damage (atlas.ts) is not a replica's bug, so a damaged location counts as holding the expected data.
 */
import { Status } from "../../../src/consensus/replica.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import { u64ReadNumber, u128Equal } from "../../../src/core/u128.ts";
import { checksum, checksumMatches } from "../../../src/native/kernels/checksum.ts";
import {
  type DataFileLayout,
  prepareSlotSize,
  superblockCopies,
  superblockCopySpacing,
} from "../../../src/wal/data-file.ts";
import { checkpointLayout, superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { type Atlas, Zone } from "../atlas.ts";

/** A place (place.ts), as far as the facts need it. */
export interface Machine {
  readonly disk: { peekStable(sector: number, target: Uint32Array, at: number): void };
  /** Null while no process runs. */
  readonly parts: { readonly replica: { readonly status: number } } | null;
}

/** The fields of a superblock that a replica's promises rest on. */
export class StoredSuperblock {
  /** `Atlas.superblockWrites` when the superblock was read; −1 if it must be read again. */
  writes = -1;
  sequence = 0;
  view = 0;
  logView = 0;
  checkpointOp = 0;
  recovering = false;
  /** A state sync has yet to fetch blocks of the checkpoint. */
  syncing = false;
  /** The checkpoint's id, cached once a message has named it correctly, because computing it is slow. */
  readonly checkpointId = new Uint32Array(4);
  idKnown = false;
}

const headerSize = 256;
const checkpointStateSize = 1024;
const sectorWords = sectorSize / 4;
const { word } = superblockLayout;
const checkpointOpAt = word.checkpoint + checkpointLayout.word.op;

/** 53 bits of the checksum at words[at]: enough to tell the prepares of one seed apart. */
export function checksumNumber(words: Uint32Array, at: number): number {
  return words[at]! + (words[at + 1]! & 0x1fffff) * 2 ** 32;
}

export class DiskFacts {
  /** By replica. */
  private readonly stored: StoredSuperblock[] = [];
  /** The first sectors of the four copies of a superblock. */
  private readonly copies = new Uint32Array(superblockCopies * sectorWords);
  private readonly copyBytes = new Uint8Array(this.copies.buffer);
  private readonly id = new Uint32Array(4);
  private readonly idBytes = new Uint8Array(this.id.buffer);
  private readonly sector = new Uint32Array(sectorWords);
  private readonly sectorBytes = new Uint8Array(this.sector.buffer);
  private readonly prepare = new Uint32Array(prepareSlotSize / 4);
  private readonly prepareBytes = new Uint8Array(this.prepare.buffer);

  constructor(
    private readonly layout: DataFileLayout,
    private readonly machines: readonly Machine[],
    private readonly atlas: Atlas,
  ) {}

  // ── Superblocks ──────────────────────────────────────────────────────────────────────────────

  /** A process starts on this disk. A crash may have changed the superblock. */
  started(replica: number): void {
    const stored = this.stored[replica];
    if (stored !== undefined) stored.writes = -1;
  }

  /** The superblock that a start would find: the newest of which two copies agree. */
  superblock(replica: number): StoredSuperblock {
    let stored = this.stored[replica];
    if (stored === undefined) {
      stored = new StoredSuperblock();
      this.stored[replica] = stored;
    }
    const writes = this.atlas.superblockWrites[replica]!;
    if (stored.writes !== writes) this.readSuperblock(replica, stored);
    stored.writes = writes;
    return stored;
  }

  private readCopies(replica: number): void {
    const { disk } = this.machines[replica]!;
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      disk.peekStable((copy * superblockCopySpacing) / sectorSize, this.copies, copy * sectorWords);
    }
  }

  private readSuperblock(replica: number, stored: StoredSuperblock): void {
    const { copies } = this;
    this.readCopies(replica);
    let at = 0;
    stored.sequence = -1;
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      const sequence = u64ReadNumber(copies, copy * sectorWords + word.sequence);
      if (sequence <= stored.sequence || !this.agrees(copy)) continue;
      at = copy * sectorWords;
      stored.sequence = sequence;
    }
    stored.view = copies[at + word.view]!;
    stored.logView = copies[at + word.logView]!;
    stored.checkpointOp = u64ReadNumber(copies, at + checkpointOpAt);
    stored.recovering = copies[at + word.recovering] === 1;
    stored.syncing = u64ReadNumber(copies, at + word.syncOpMax) > 0;
    stored.idKnown = false;
  }

  /** Whether another copy agrees in the relevant fields. One copy may be torn or corrupt. */
  private agrees(copy: number): boolean {
    const { copies } = this;
    const at = copy * sectorWords;
    for (let other = 0; other < superblockCopies; other += 1) {
      if (other === copy) continue;
      const there = other * sectorWords;
      let same = true;
      for (const index of comparedWords) {
        if (copies[at + index] !== copies[there + index]) same = false;
      }
      if (same) return true;
    }
    return false;
  }

  /** Whether the checkpoint in the superblock has the id at words[at]. */
  hasCheckpointId(replica: number, words: Uint32Array, at: number): boolean {
    const stored = this.superblock(replica);
    const { sequence, checkpointId } = stored;
    if (stored.idKnown && u128Equal(checkpointId, 0, words, at)) return true;
    this.readCopies(replica);
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      const first = copy * sectorWords;
      if (u64ReadNumber(this.copies, first + word.sequence) !== sequence) continue;
      // One copy may be corrupt.
      const stateAt = first * 4 + superblockLayout.at.checkpoint;
      checksum(this.idBytes, 0, this.copyBytes, stateAt, checkpointStateSize);
      if (!u128Equal(this.id, 0, words, at)) continue;
      checkpointId.set(this.id);
      stored.idKnown = true;
      return true;
    }
    return false;
  }

  // ── Prepares ─────────────────────────────────────────────────────────────────────────────────

  /** Reads the first sector of the op's slot. @returns false when another op lies there, or none. */
  private find(replica: number, op: number): boolean {
    const at = this.layout.prepareAt(op % this.layout.slotCount);
    this.machines[replica]!.disk.peekStable(at / sectorSize, this.sector, 0);
    return (
      this.sectorBytes[frame.at.command] === Command.prepare &&
      this.sectorBytes[prepareHeader.at.operation] !== 0 &&
      u64ReadNumber(this.sector, prepareHeader.word.op) === op
    );
  }

  /** The disk has this prepare, or has lost it to the fault budget. */
  holds(replica: number, op: number, checksumWanted: number): boolean {
    const here = this.find(replica, op) && checksumNumber(this.sector, 0) === checksumWanted;
    if (here && this.isWhole(replica, op)) return true;
    return this.atlas.isDamaged(replica, Zone.prepares, op % this.layout.slotCount);
  }

  /**
   * Whether a prepare that lies in its slot is whole, by its checksums. Only a crash leaves torn ones, and the next
   * start clears them: once the journal is recovered there is none.
   */
  private isWhole(replica: number, op: number): boolean {
    const { parts } = this.machines[replica]!;
    if (parts !== null && parts.replica.status !== Status.recovering) return true;
    const slot = op % this.layout.slotCount;
    return this.readsHeader(replica, slot) && this.readsBody(replica, slot);
  }

  /** Whether recovery would find a bad prepare in this slot, although the faults have not damaged it. */
  isTorn(replica: number, slot: number): boolean {
    if (this.atlas.isDamaged(replica, Zone.prepares, slot)) return false;
    if (!this.readsHeader(replica, slot)) return true;
    const { prepare, prepareBytes } = this;
    if (prepareBytes[prepareHeader.at.operation] === 0) return false;
    const op = u64ReadNumber(prepare, prepareHeader.word.op);
    return op > this.superblock(replica).checkpointOp && !this.readsBody(replica, slot);
  }

  /** Reads the slot's first sector into `prepare`. @returns Whether its header is intact. */
  private readsHeader(replica: number, slot: number): boolean {
    const { prepare, prepareBytes } = this;
    this.machines[replica]!.disk.peekStable(this.layout.prepareAt(slot) / sectorSize, prepare, 0);
    const checkedAt = frame.at.checksumPadding;
    return checksumMatches(prepareBytes, 0, prepareBytes, checkedAt, headerSize - checkedAt);
  }

  /** Reads the rest, after `readsHeader`. @returns Whether the body is intact. */
  private readsBody(replica: number, slot: number): boolean {
    const { prepare, prepareBytes } = this;
    const size = Math.min(prepare[frame.word.size]!, prepareSlotSize);
    const first = this.layout.wholePrepareAt(slot, size) / sectorSize;
    for (let sector = 1; sector * sectorSize < size; sector += 1) {
      this.machines[replica]!.disk.peekStable(first + sector, prepare, sector * sectorWords);
    }
    const { checksumBody } = frame.at;
    return checksumMatches(prepareBytes, checksumBody, prepareBytes, headerSize, size - headerSize);
  }

  /** The same, where a lost disk counts as well. */
  accountsFor(replica: number, op: number, checksumWanted: number): boolean {
    return this.atlas.isLost(replica) || this.holds(replica, op, checksumWanted);
  }

  /** Describes what the replica has of the op, for the report. */
  describe(replica: number, op: number, checksumWanted: number): string {
    const name = `r${replica}`;
    if (this.atlas.isLost(replica)) return `${name} has lost its disk`;
    const { checkpointOp } = this.superblock(replica);
    if (checkpointOp >= op) return `${name} has checkpoint ${checkpointOp}`;
    if (this.atlas.isDamaged(replica, Zone.prepares, op % this.layout.slotCount)) {
      return `${name} has damage there`;
    }
    if (!this.find(replica, op)) return `${name} has nothing`;
    const view = this.sector[frame.word.view]!;
    if (checksumNumber(this.sector, 0) === checksumWanted) {
      return this.isWhole(replica, op) ? `${name} has it` : `${name} has a torn one`;
    }
    return `${name} has another one, of view ${view}`;
  }
}

const comparedWords = [
  0,
  1,
  word.sequence,
  word.view,
  word.logView,
  word.recovering,
  checkpointOpAt,
];
