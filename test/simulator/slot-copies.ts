/**
 * Which of a journal slot's two copies, the prepare and its redundant header, a start would find bad. The atlas knows
 * only injected damage. This reads the disk, so it also sees what crashes tore and what recovery left as evidence.
 *
 * Invariant: a copy is sound only if it is so both for a reader now and after a power cut.
 */
import { headerSize, headerWords, sectorSize } from "../../src/core/limits.ts";
import { checksumMatches } from "../../src/native/kernels/checksum.ts";
import { type DataFileLayout, headersPerSector, prepareSlotSize } from "../../src/wal/data-file.ts";
import {
  checkSlotHeader,
  Fault,
  headerMessageSize,
  headerOp,
  isReserved,
  sameHeader,
  scratchMemory,
} from "../../src/wal/headers.ts";
import { frame } from "../../src/wire/header.ts";
import type { SimulatedDisk } from "./disk.ts";

const views = ["peek", "peekStable"] as const;

const prepare = scratchMemory(prepareSlotSize);
const one = scratchMemory(sectorSize);
const other = scratchMemory(sectorSize);

/** The slots whose headers share this sector of the ring. */
export function slotsOf(sector: number): number[] {
  return Array.from({ length: headersPerSector }, (_, index) => sector * headersPerSector + index);
}

export function sectorOf(slot: number): number {
  return Math.floor(slot / headersPerSector);
}

export class SlotCopies {
  constructor(private readonly layout: DataFileLayout) {}

  isHeaderSound(disk: SimulatedDisk, slot: number): boolean {
    const { layout } = this;
    const sector = layout.headerSectorAt(slot) / sectorSize;
    const at = (slot % headersPerSector) * headerSize;
    return views.every((view) => {
      disk[view](sector, one.words, 0);
      const fault = checkSlotHeader(one, at, layout.options.cluster, slot, layout.slotCount);
      return fault === Fault.none && !disk.isUnreadable(sector);
    });
  }

  isPrepareSound(disk: SimulatedDisk, slot: number): boolean {
    const { layout } = this;
    const { bytes, words } = prepare;
    const first = layout.prepareAt(slot) / sectorSize;
    disk.peek(first, one.words, 0);
    return views.every((view) => {
      disk[view](first, words, 0);
      const fault = checkSlotHeader(prepare, 0, layout.options.cluster, slot, layout.slotCount);
      if (fault !== Fault.none || !sameHeader(words, 0, one.words, 0)) return false;
      const size = headerMessageSize(words, 0);
      if (disk.isUnreadable(first)) return false;
      const whole = layout.wholePrepareAt(slot, size) / sectorSize;
      for (let at = 0; at < size; at += sectorSize) {
        if (disk.isUnreadable(whole + at / sectorSize)) return false;
        disk[view](whole + at / sectorSize, words, at / 4);
      }
      if (!sameHeader(words, 0, one.words, 0)) return false;
      return checksumMatches(bytes, frame.at.checksumBody, bytes, headerSize, size - headerSize);
    });
  }

  /** Whether the ring durably has the header of the prepare in this slot. */
  agree(disk: SimulatedDisk, slot: number): boolean {
    const { layout } = this;
    disk.peek(layout.prepareAt(slot) / sectorSize, other.words, 0);
    const at = (slot % headersPerSector) * headerWords;
    return views.every((view) => {
      disk[view](layout.headerSectorAt(slot) / sectorSize, one.words, 0);
      return other.words
        .subarray(0, headerWords)
        .every((word, index) => word === one.words[at + index]);
    });
  }

  /** The op that the slot's sound header names although its prepare has been emptied, or −1. */
  opWithoutPrepare(disk: SimulatedDisk, slot: number): number {
    disk.peek(this.layout.prepareAt(slot) / sectorSize, other.words, 0);
    if (!isReserved(other.bytes, 0) || !this.isHeaderSound(disk, slot)) return -1;
    const at = (slot % headersPerSector) * headerSize;
    return isReserved(one.bytes, at) ? -1 : headerOp(one.words, at / 4);
  }

  /** They agree, and neither is being written. */
  isSettled(disk: SimulatedDisk, slot: number): boolean {
    const { layout } = this;
    return (
      disk.isQuiet(layout.headerSectorAt(slot), sectorSize) &&
      disk.isQuiet(layout.prepareAt(slot), sectorSize) &&
      this.agree(disk, slot)
    );
  }

  /** Whether `holder` has a sound and settled copy of the prepare that begins this slot of `disk`. */
  hasSamePrepare(holder: SimulatedDisk, disk: SimulatedDisk, slot: number): boolean {
    if (!this.isSettled(holder, slot) || !this.isPrepareSound(holder, slot)) return false;
    const sector = this.layout.prepareAt(slot) / sectorSize;
    holder.peek(sector, one.words, 0);
    disk.peek(sector, other.words, 0);
    return sameHeader(one.words, 0, other.words, 0);
  }
}
