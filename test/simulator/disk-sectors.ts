/**
 * The sectors of a simulated disk, and the memory before them: what is on stable storage, what was written and not
 * synced, and pages that only memory has. Contents are sectors of the pool, counted by reference.
 */
import { sectorSize } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import { CleanPages } from "./clean-pages.ts";
import type { SectorPool } from "./sector-pool.ts";

const sectorWords = sectorSize / 4;

export class DiskSectors {
  /** Per sector: what is on stable storage. */
  private readonly stable: Int32Array;
  /** Per sector: the newest volatile write to it, as index + 1 into the three below; 0: none. */
  private readonly newest: Int32Array;
  /** Volatile writes, sector by sector, in the order of their completion; −1: superseded. */
  private volatileSector: number[] = [];
  private volatileContent: number[] = [];
  private volatileWrite: number[] = [];
  /** 1: what lies there is not sound again by this one: it came by mistake, in part, or was damaged since. */
  private volatileSpoilt: number[] = [];
  /** Sectors that cannot be read until they are written. */
  private readonly unreadable: Uint8Array;
  /** From here on no sector was ever touched. */
  private touchedEnd = 0;
  /** Content that only memory has, and which no sync will save. */
  readonly cleanPages: CleanPages;
  /** Called for each sector that changes on stable storage. */
  onStable: ((sector: number) => void) | null = null;

  /** @param onRewritten - A sync has made a sector stable that was written again, and is sound. */
  constructor(
    private readonly pool: SectorPool,
    private readonly random: Prng,
    sectors: number,
    private readonly onRewritten: (sector: number) => void,
  ) {
    const { stable, newest, unreadable } = pool.takeTables(sectors);
    this.stable = stable;
    this.newest = newest;
    this.unreadable = unreadable;
    this.cleanPages = new CleanPages(pool);
  }

  /** Begins with a copy of this content. Sectors of the image are shared, not copied. */
  load(image: readonly number[]): void {
    for (let index = 0; index < image.length; index += 2) {
      this.touch(image[index]!);
      this.stable[image[index]!] = this.pool.ref(image[index + 1]!);
    }
  }

  /** For `load`, before anything changes here. With `stableOnly`, what a snapshot of the volume would have. */
  image(stableOnly: boolean): number[] {
    const image: number[] = [];
    for (let sector = 0; sector < this.touchedEnd; sector += 1) {
      const content = stableOnly ? this.stable[sector]! : this.content(sector);
      if (content !== 0) image.push(sector, content);
    }
    return image;
  }

  clear(): void {
    for (const content of this.volatileContent) this.pool.unref(content);
    this.volatileSector.length = 0;
    this.volatileContent.length = 0;
    this.volatileWrite.length = 0;
    this.volatileSpoilt.length = 0;
    this.cleanPages.drop();
    const { stable, newest, unreadable, touchedEnd } = this;
    newest.fill(0, 0, touchedEnd);
    unreadable.fill(0, 0, touchedEnd);
    for (let sector = 0; sector < touchedEnd; sector += 1) this.pool.unref(stable[sector]!);
    stable.fill(0, 0, touchedEnd);
    this.touchedEnd = 0;
  }

  /** Releases the sectors, so that another disk may use their memory. */
  discard(): void {
    this.clear();
    const { stable, newest, unreadable } = this;
    this.pool.giveTables({ stable, newest, unreadable });
  }

  private touch(sector: number): void {
    if (sector >= this.touchedEnd) this.touchedEnd = sector + 1;
  }

  /** The content that a reader sees: a sector of the pool. */
  content(sector: number): number {
    const newest = this.newest[sector]!;
    if (newest !== 0) return this.volatileContent[newest - 1]!;
    return this.cleanPages.over(sector, this.stable[sector]!);
  }

  /** The content after a power cut that loses all volatile writes. */
  stableContent(sector: number): number {
    return this.stable[sector]!;
  }

  /** Takes over the reference. */
  setStable(sector: number, content: number): void {
    this.touch(sector);
    this.cleanPages.forget(sector);
    if (this.newest[sector] !== 0) this.supersede(sector);
    this.pool.unref(this.stable[sector]!);
    this.stable[sector] = content;
    this.unreadable[sector] = 0;
    this.onStable?.(sector);
  }

  /**
   * Takes over the reference.
   * @param write - Number of the write that it came by: see `settle`.
   * @param spoilt - It came by mistake, or in part.
   */
  setVolatile(sector: number, content: number, write: number, spoilt: boolean): void {
    this.touch(sector);
    this.cleanPages.forget(sector);
    if (content === 0 && this.newest[sector] === 0 && this.stable[sector] === 0) {
      this.unreadable[sector] = 0;
      return;
    }
    this.volatileSector.push(sector);
    this.volatileContent.push(content);
    this.volatileWrite.push(write);
    this.volatileSpoilt.push(spoilt ? 1 : 0);
    this.newest[sector] = this.volatileSector.length;
    this.unreadable[sector] = 0;
  }

  /** A durable write replaces all volatile ones of its sector. */
  private supersede(sector: number): void {
    for (let index = 0; index < this.volatileSector.length; index += 1) {
      if (this.volatileSector[index] !== sector) continue;
      this.pool.unref(this.volatileContent[index]!);
      this.volatileContent[index] = 0;
      this.volatileSector[index] = -1;
    }
    this.newest[sector] = 0;
  }

  /** Makes the volatile writes up to this one stable: a sync. */
  settle(completedBefore: number): void {
    let settled = 0;
    while (
      settled < this.volatileSector.length &&
      this.volatileWrite[settled]! <= completedBefore
    ) {
      const sector = this.volatileSector[settled]!;
      if (sector !== -1) {
        this.pool.unref(this.stable[sector]!);
        this.stable[sector] = this.volatileContent[settled]!;
        this.onStable?.(sector);
        if (this.newest[sector] === settled + 1) this.newest[sector] = 0;
        if (this.volatileSpoilt[settled] === 0) this.onRewritten(sector);
      }
      settled += 1;
    }
    if (settled === 0) return;
    this.volatileSector = this.volatileSector.slice(settled);
    this.volatileContent = this.volatileContent.slice(settled);
    this.volatileWrite = this.volatileWrite.slice(settled);
    this.volatileSpoilt = this.volatileSpoilt.slice(settled);
    for (let index = 0; index < this.volatileSector.length; index += 1) {
      const sector = this.volatileSector[index]!;
      if (sector !== -1) this.newest[sector] = index + 1;
    }
  }

  /**
   * Of each write that was not synced, the disk gets the sector or does not.
   * @param fate - 0: it gets none, 1: all.
   * @param kept - Readers see what it did not get, as long as there is memory.
   */
  scatter(fate: number, kept: boolean): void {
    // In the order of completion, so that a later write is seen over an earlier one.
    for (let index = 0; index < this.volatileSector.length; index += 1) {
      const sector = this.volatileSector[index]!;
      if (sector === -1) continue;
      const content = this.volatileContent[index]!;
      const last = this.newest[sector] === index + 1;
      if (last) this.newest[sector] = 0;
      if (fate === 1 || (fate !== 0 && this.random.chance(0.5))) {
        this.pool.unref(this.stable[sector]!);
        this.stable[sector] = content;
        this.onStable?.(sector);
      } else if (kept && last) {
        this.cleanPages.keep(sector, content);
      } else {
        this.pool.unref(content);
      }
    }
    this.volatileSector.length = 0;
    this.volatileContent.length = 0;
    this.volatileWrite.length = 0;
    this.volatileSpoilt.length = 0;
  }

  /** Readers see this, and the disk keeps what it has. Takes over the reference. */
  keepClean(sector: number, content: number): void {
    if (this.newest[sector] !== 0) this.supersede(sector);
    if (this.stable[sector] === content) this.pool.unref(content);
    else this.cleanPages.keep(sector, content);
  }

  /** A sector of which some units of 512 bytes are old and some new. */
  mixture(before: number, after: number): number {
    const words = mixtureWords;
    this.pool.load(before, words, 0);
    this.pool.load(after, mixtureOther, 0);
    for (let unit = 0; unit < sectorWords; unit += 128) {
      if (this.random.chance(0.5)) words.set(mixtureOther.subarray(unit, unit + 128), unit);
    }
    return this.pool.store(words, 0);
  }

  garbage(): number {
    for (let at = 0; at < sectorWords; at += 1) mixtureWords[at] = this.random.u32();
    return this.pool.store(mixtureWords, 0);
  }

  /** See `SimulatedDisk.spoil`. */
  spoil(first: number, end: number): void {
    for (let index = 0; index < this.volatileSector.length; index += 1) {
      const sector = this.volatileSector[index]!;
      if (sector >= first && sector < end) this.volatileSpoilt[index] = 1;
    }
  }

  isUnreadable(sector: number): boolean {
    return this.unreadable[sector] === 1;
  }

  makeUnreadable(sector: number): void {
    this.touch(sector);
    this.unreadable[sector] = 1;
    this.onStable?.(sector);
  }
}

const mixtureWords = new Uint32Array(sectorWords);
const mixtureOther = new Uint32Array(sectorWords);
