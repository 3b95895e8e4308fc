/**
 * The order of a cluster member's journal writes, on which recovery's proofs rest. A power cut must leave at least one
 * readable copy in every slot, the prepare or its redundant header, and an acknowledged op must have both.
 *
 * - An op is acknowledged, or counted by its primary, only when its prepare and its redundant header are durable.
 * - A header sector is never written at the same time as a prepare of one of its slots.
 * - Nor is it written while a torn prepare lies in one of its slots, unless damage has taken that slot's header already.
 *   Such a slot stays as it is, because it may hide an op.
 *
 * Injected damage is not a replica's bug, so a damaged place counts as sound.
 */
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import {
  type DataFileLayout,
  headersPerSector,
  prepareSlotSize,
} from "../../../src/wal/data-file.ts";
import { headerIntact } from "../../../src/wal/headers.ts";
import { type Atlas, Zone } from "../atlas.ts";
import { checksumNumber, type DiskFacts } from "./disk-facts.ts";
import type { Fail } from "./history.ts";

export interface OrderedDisk {
  peekStable(sector: number, target: Uint32Array, at: number): void;
  isQuiet(fileAt: number, length: number): boolean;
  isUnreadable(sector: number): boolean;
}

const sector = new Uint32Array(sectorSize / 4);

/** Of one replica. */
export class JournalOrder {
  /** Header sectors whose prepares were all found whole. Only the death of a process tears one. */
  private readonly whole = new Set<number>();

  constructor(
    private readonly replica: number,
    private readonly disk: OrderedDisk,
    private readonly layout: DataFileLayout,
    private readonly atlas: Atlas,
    private readonly facts: DiskFacts,
    private readonly fail: Fail,
  ) {}

  started(): void {
    this.whole.clear();
  }

  /** The witness has checked the prepare. */
  acknowledges(op: number, checksum: number): void {
    const { replica, layout, atlas } = this;
    if (op <= this.facts.superblock(replica).checkpointOp) return;
    const slot = op % layout.slotCount;
    this.disk.peekStable(layout.headerSectorAt(slot) / sectorSize, sector, 0);
    if (checksumNumber(sector, (slot % headersPerSector) * headerWords) === checksum) return;
    if (atlas.isDamaged(replica, Zone.headers, Math.floor(slot / headersPerSector))) return;
    if (atlas.isDamaged(replica, Zone.prepares, slot)) return;
    this.fail(`r${replica} acknowledges op ${op} before its redundant header is durable`);
  }

  /** Call before the write is in flight. */
  writes(fileAt: number): void {
    const { layout, replica } = this;
    if (fileAt < layout.headerRingAt || fileAt >= layout.repliesAt) return;
    if (fileAt < layout.prepareRingAt) {
      this.writesHeaders((fileAt - layout.headerRingAt) / headerSize);
      return;
    }
    const slot = Math.floor((fileAt - layout.prepareRingAt) / prepareSlotSize);
    if (this.disk.isQuiet(layout.headerSectorAt(slot), sectorSize)) return;
    this.fail(`r${replica} writes slot ${slot} and its header sector at the same time`);
  }

  private writesHeaders(first: number): void {
    const { layout, replica } = this;
    const what = `r${replica} writes the header sector of slots ${first} to ${first + headersPerSector - 1}`;
    if (!this.disk.isQuiet(layout.prepareAt(first), headersPerSector * prepareSlotSize)) {
      this.fail(`${what} and one of their prepares at the same time`);
    }
    if (this.whole.has(first)) return;
    for (let slot = first; slot < first + headersPerSector; slot += 1) {
      if (this.facts.isTorn(replica, slot) && this.hasHeader(slot))
        this.fail(`${what} while slot ${slot} is torn`);
    }
    this.whole.add(first);
  }

  private hasHeader(slot: number): boolean {
    const number = this.layout.headerSectorAt(slot) / sectorSize;
    // Its bytes are still there, but no replica can read them.
    if (this.disk.isUnreadable(number)) return false;
    this.disk.peekStable(number, sector, 0);
    return headerIntact(new Uint8Array(sector.buffer), (slot % headersPerSector) * headerSize);
  }
}
