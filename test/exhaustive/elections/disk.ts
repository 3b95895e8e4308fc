/**
 * One replica's data file at one moment, and the faults that can strike it.
 *
 * Invariant: a disk never changes. A round runs on a copy, and a fault makes another disk.
 */
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import { DataFileLayout, type FormatOptions } from "../../../src/wal/data-file.ts";
import { headerCommit, headerOp, headerView, isReserved } from "../../../src/wal/headers.ts";
import type { Superblock } from "../../../src/wal/superblock.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { blankFile } from "../../consensus/cluster.ts";
import { tinyFormat } from "../../replica/harness.ts";
import {
  type RecoveryPatch,
  type Restarted,
  restartNow,
} from "../../simulator/checkers/after-power-cut.ts";
import { checksumNumber } from "../../simulator/checkers/disk-facts.ts";
import { openSuperblock } from "../../wal/harness.ts";
import type { MemoryFileIo } from "../../wal/memory-file-io.ts";

export const replicas: readonly number[] = [0, 1, 2];

function formatOf(replica: number): FormatOptions {
  return { ...tinyFormat, replicaCount: replicas.length, replica };
}

export const layout = new DataFileLayout(formatOf(0));

export interface Header {
  readonly op: number;
  readonly view: number;
  readonly commit: number;
  readonly checksum: number;
  readonly parent: number;
}

/** One that has been used. Null stands for damage, and op 0 for a copy that is still empty. */
export interface Slot {
  readonly index: number;
  readonly prepare: Header | null;
  readonly header: Header | null;
}

/** What the superblock says about the log. */
export interface Position {
  readonly view: number;
  readonly logView: number;
  /** Of a replacement: the highest view that its lost file can have entered. */
  readonly lostView: number;
  readonly commitMax: number;
  readonly checkpointOp: number;
  readonly syncing: boolean;
  readonly replacing: boolean;
  readonly recorded: readonly Header[];
}

export function positionOf(superblock: Superblock): Position {
  const { view, logView, lostView, commitMax, checkpointOp, syncing, viewHeaders } = superblock;
  const recorded = Array.from({ length: superblock.viewHeaderCount }, (_, index) =>
    headerAt(viewHeaders, index * headerWords),
  );
  const replacing = superblock.recovering;
  return { view, logView, lostView, commitMax, checkpointOp, syncing, replacing, recorded };
}

function headerAt(words: Uint32Array, at: number): Header {
  return {
    op: headerOp(words, at),
    view: headerView(words, at),
    commit: headerCommit(words, at),
    checksum: checksumNumber(words, at),
    parent: checksumNumber(words, at + prepareHeader.word.parent),
  };
}

const empty: Header = { op: 0, view: 0, commit: 0, checksum: 0, parent: 0 };

function wordsOf({ buffer, byteOffset, length }: Uint8Array): Uint32Array {
  return new Uint32Array(buffer, byteOffset, length / 4);
}

export type Damage = "prepare" | "prepare and header";

export class Disk {
  readonly slots: readonly Slot[];
  private recovery: Restarted | null = null;
  private readonly damages = new Map<string, Disk>();

  constructor(
    private readonly file: MemoryFileIo,
    readonly position: Position,
  ) {
    const read = (at: number): Header | null => {
      const bytes = file["sector"](Math.floor(at / sectorSize)).subarray(at % sectorSize);
      if (bytes[frame.at.command] !== Command.prepare) return null;
      return isReserved(bytes, 0) ? empty : headerAt(wordsOf(bytes), 0);
    };
    this.slots = Array.from({ length: layout.slotCount }, (_, index) => ({
      index,
      prepare: read(layout.prepareAt(index)),
      header: read(layout.headerRingAt + index * headerSize),
    })).filter(({ prepare, header }) => prepare !== empty || header !== empty);
  }

  /** As `format` leaves it, or `recover` if it replaces a lost file. */
  static blank(replica: number, replacing: boolean): Disk {
    const file = blankFile(formatOf(replica), replacing, replacing ? 2 : 1);
    return new Disk(file, positionOf(openSuperblock(file.durablePart())));
  }

  copy(): MemoryFileIo {
    return this.file.durablePart();
  }

  damaged(op: number, damage: Damage): Disk {
    const known = this.damages.get(`${op} ${damage}`);
    if (known !== undefined) return known;
    const file = this.copy();
    const slot = layout.slotOf(op);
    const noise = new Uint8Array(headerSize).fill(0xa5);
    file.poke(layout.prepareAt(slot), noise);
    if (damage === "prepare and header") file.poke(layout.headerRingAt + slot * headerSize, noise);
    const disk = new Disk(file, this.position);
    this.damages.set(`${op} ${damage}`, disk);
    return disk;
  }

  /** What the real recovery makes of it. One search always passes the same patch. */
  restarted(patch: RecoveryPatch): Restarted {
    const peekStable = (sector: number, target: Uint32Array, at: number): void =>
      target.set(wordsOf(this.file["sector"](sector)), at);
    this.recovery ??= restartNow({ peekStable, isUnreadable: () => false }, patch);
    return this.recovery;
  }
}
