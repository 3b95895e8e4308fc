/**
 * A disk with a volatile write cache. Its content is in memory.
 *
 * Invariants:
 * - A read sees every completed write.
 * - A flush makes durable exactly the writes that completed before it began. It does so when it completes.
 * - Nothing that happens between a cut and the return of power becomes durable.
 */
import type { Prng } from "../../src/core/prng.ts";

/** The unit that a cut never tears. Bytes. */
export const sectorBytes = 512;

/** What a cut leaves of the unflushed writes: none, a random half, or a random half of their sectors. */
export const fates = ["none", "writes", "sectors"] as const;
export type Fate = (typeof fates)[number];

/** The superblock of ext4 has two sectors and one checksum. Torn, it cannot be mounted without a repair by hand. */
const untornBytesAt = (at: number): number => (at === 1024 ? 2 * sectorBytes : sectorBytes);

interface Write {
  readonly at: number;
  readonly bytes: Uint8Array;
}

export class Disk {
  /** The fault that no software survives. */
  ignoresFlushes = false;
  /** What is durable. */
  readonly medium: Uint8Array;
  /** Oldest first. */
  private cache: Write[] = [];
  /** Writes that have left the cache, so that a flush can name its last write by a count. */
  private retired = 0;
  /** Null while there is power. */
  private survivors: Write[] | null = null;

  constructor(sizeBytes: number) {
    this.medium = new Uint8Array(sizeBytes);
  }

  /** The disk keeps `bytes`. */
  write(at: number, bytes: Uint8Array): void {
    this.cache.push({ at, bytes });
  }

  read(at: number, length: number): Uint8Array {
    const result = this.medium.slice(at, at + length);
    for (const write of this.cache) {
      const from = Math.max(write.at, at);
      const to = Math.min(write.at + write.bytes.length, at + result.length);
      if (from < to) result.set(write.bytes.subarray(from - write.at, to - write.at), from - at);
    }
    return result;
  }

  /** Returns the function that completes the flush. */
  beginFlush(): () => void {
    const end = this.retired + this.cache.length;
    return () => {
      if (this.ignoresFlushes || this.survivors !== null) return;
      const covered = this.cache.splice(0, Math.max(0, end - this.retired));
      this.retired += covered.length;
      this.store(covered);
    };
  }

  /**
   * Decides what survives. The disk still seems to work afterwards, so that its file system can be unmounted.
   * @returns How many writes are lost or torn.
   */
  cut(fate: Fate, random: Prng): number {
    this.survivors ??= [];
    let damaged = 0;
    for (const { at, bytes } of this.cache) {
      let isWhole = true;
      for (let from = 0, unit = 0; from < bytes.length; from += unit) {
        unit = fate === "sectors" ? untornBytesAt(at + from) : bytes.length;
        if (fate === "none" || random.chance(0.5)) isWhole = false;
        else this.survivors.push({ at: at + from, bytes: bytes.subarray(from, from + unit) });
      }
      if (!isWhole) damaged += 1;
    }
    return damaged;
  }

  powerOn(): void {
    this.store(this.survivors ?? []);
    this.survivors = null;
    this.retired += this.cache.length;
    this.cache = [];
  }

  private store(writes: readonly Write[]): void {
    for (const { at, bytes } of writes) this.medium.set(bytes, at);
  }
}
