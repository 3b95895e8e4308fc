/**
 * Memory of all simulated disks: sectors of 4 KiB, numbered from 1, counted by reference. 0 stands
 * for a sector of zeros and takes no memory. A sector is never changed while it is shared, so that
 * a formatted disk is copied by counting.
 */
import { assert } from "../../src/core/assert.ts";
import { sectorSize } from "../../src/core/limits.ts";

const sectorWords = sectorSize / 4;
const slabShift = 10;
const slabSectors = 1 << slabShift;
const tableStep = 32 * 1024;

/** A disk's per-sector state. Initially all zeros. */
export interface SectorTables {
  readonly stable: Int32Array;
  readonly newest: Int32Array;
  readonly unreadable: Uint8Array;
}

export class SectorPool {
  private readonly slabs: Uint32Array[] = [];
  private readonly slabBytes: Uint8Array[] = [];
  private references = new Int32Array(0);
  private readonly free: number[] = [];
  private readonly freeTables: SectorTables[] = [];
  inUse = 0;

  /** A sector with the content of words[at …], or 0 when that is all zeros. */
  store(words: Uint32Array, at: number): number {
    if (isZero(words, at, 1)) return 0;
    const sector = this.take();
    const index = sector - 1;
    const slab = this.slabs[index >>> slabShift]!;
    slab.set(words.subarray(at, at + sectorWords), (index & (slabSectors - 1)) * sectorWords);
    return sector;
  }

  /** Stores `count` sectors from words[at …] and appends them to `sectors`. */
  storeAll(words: Uint32Array, at: number, count: number, sectors: number[]): void {
    for (let index = 0; index < count;) {
      const from = at + index * sectorWords;
      // Blocks are mostly padding, and one comparison of many sectors costs little more than that of one.
      const runMax = Math.min(count - index, zeroRunMax);
      let run = 0;
      while (run < runMax && beginsWithZeros(words, from + run * sectorWords)) run += 1;
      const blank = run > 0 && isZero(words, from, run);
      for (const end = index + Math.max(run, 1); index < end; index += 1) {
        sectors.push(blank ? 0 : this.store(words, at + index * sectorWords));
      }
    }
  }

  /** Copies the sector to target[at …]. */
  load(sector: number, target: Uint32Array, at: number): void {
    if (sector === 0) {
      target.fill(0, at, at + sectorWords);
      return;
    }
    const index = sector - 1;
    const from = (index & (slabSectors - 1)) * sectorWords;
    target.set(this.slabs[index >>> slabShift]!.subarray(from, from + sectorWords), at);
  }

  /** True when words[at …] are the content of these sectors. */
  equalsAll(sectors: readonly number[], words: Uint32Array, at: number): boolean {
    for (let index = 0; index < sectors.length;) {
      const from = at + index * sectorWords;
      const runMax = Math.min(sectors.length - index, zeroRunMax);
      let run = 0;
      while (run < runMax && sectors[index + run] === 0) run += 1;
      const equal =
        run > 0
          ? isZero(words, from, run)
          : Buffer.compare(this.view(sectors[index]!), bytesOf(words, from, 1)) === 0;
      if (!equal) return false;
      index += Math.max(run, 1);
    }
    return true;
  }

  /** The sector's bytes, not to be changed while it is shared. Not of sector 0. */
  view(sector: number): Uint8Array {
    const index = sector - 1;
    assert(this.references[index]! > 0, "a sector in use");
    const from = (index & (slabSectors - 1)) * sectorSize;
    return this.slabBytes[index >>> slabShift]!.subarray(from, from + sectorSize);
  }

  /** A sector of arbitrary content, with one reference. */
  take(): number {
    if (this.free.length === 0) this.grow();
    const sector = this.free.pop()!;
    this.references[sector - 1] = 1;
    this.inUse += 1;
    return sector;
  }

  ref(sector: number): number {
    if (sector !== 0) this.references[sector - 1]! += 1;
    return sector;
  }

  unref(sector: number): void {
    if (sector === 0) return;
    const left = this.references[sector - 1]! - 1;
    assert(left >= 0, "a sector is given back once");
    this.references[sector - 1] = left;
    if (left > 0) return;
    this.free.push(sector);
    this.inUse -= 1;
  }

  /** For at least this many sectors. */
  takeTables(sectors: number): SectorTables {
    // In steps, since the disks of most seeds differ a little.
    const length = Math.ceil(sectors / tableStep) * tableStep;
    const index = this.freeTables.findIndex(({ stable }) => stable.length === length);
    if (index !== -1) return this.freeTables.splice(index, 1)[0]!;
    return {
      stable: new Int32Array(length),
      newest: new Int32Array(length),
      unreadable: new Uint8Array(length),
    };
  }

  /** They are all zeros again. */
  giveTables(tables: SectorTables): void {
    this.freeTables.push(tables);
  }

  private grow(): void {
    const first = this.slabs.length * slabSectors;
    const words = new Uint32Array(slabSectors * sectorWords);
    this.slabs.push(words);
    this.slabBytes.push(new Uint8Array(words.buffer));
    const references = new Int32Array(first + slabSectors);
    references.set(this.references);
    this.references = references;
    for (let index = slabSectors; index > 0; index -= 1) this.free.push(first + index);
  }
}

/** Sectors that are compared with zeros in one call. */
const zeroRunMax = 16;
const zeroBytes = new Uint8Array(zeroRunMax * sectorSize);
/** By their length in sectors. */
const zeros = Array.from({ length: zeroRunMax + 1 }, (_, count) =>
  zeroBytes.subarray(0, count * sectorSize),
);

function bytesOf(words: Uint32Array, at: number, count: number): Uint8Array {
  return new Uint8Array(words.buffer, words.byteOffset + at * 4, count * sectorSize);
}

function beginsWithZeros(words: Uint32Array, at: number): boolean {
  for (let word = at; word < at + 16; word += 1) if (words[word] !== 0) return false;
  return true;
}

/** Most sectors that are not zeros show it at once; for the others the platform is quicker. */
function isZero(words: Uint32Array, at: number, count: number): boolean {
  return (
    beginsWithZeros(words, at) && Buffer.compare(bytesOf(words, at, count), zeros[count]!) === 0
  );
}
