/**
 * Pages of a data file that Linux could not write back: it marks them clean and keeps them. Readers see what was
 * written, a later sync has nothing to save, and the disk has what it had before. They vanish when they are dropped
 * from memory, at the latest with the power, and when their sector is written again.
 *
 *   dirty ── written back ──▶ on the disk
 *         ── that failed ───▶ clean, and only in memory ── dropped, or the power fails ──▶ never written
 */
import type { SectorPool } from "./sector-pool.ts";

export class CleanPages {
  /** The content that readers see, by sector. */
  private readonly contents = new Map<number, number>();

  constructor(private readonly pool: SectorPool) {}

  /** What a reader sees of a sector that the disk has like this. */
  over(sector: number, stable: number): number {
    return this.contents.size === 0 ? stable : (this.contents.get(sector) ?? stable);
  }

  /** Takes over the reference. */
  keep(sector: number, content: number): void {
    this.forget(sector);
    this.contents.set(sector, content);
  }

  /** The sector is written again. */
  forget(sector: number): void {
    if (this.contents.size === 0) return;
    const content = this.contents.get(sector);
    if (content === undefined) return;
    this.pool.unref(content);
    this.contents.delete(sector);
  }

  /** @returns How many there were. */
  drop(): number {
    const { size } = this.contents;
    for (const content of this.contents.values()) this.pool.unref(content);
    this.contents.clear();
    return size;
  }

  /** True when one of these sectors is only in memory. */
  within(first: number, end: number): boolean {
    for (const sector of this.contents.keys()) if (sector >= first && sector < end) return true;
    return false;
  }
}
