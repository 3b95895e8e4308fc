/**
 * What a disk holds, as sectors that are never changed in place: those that were written alone take memory, a
 * write is not copied again, and a copy of the whole shares them all.
 */
import { sectorSize } from "../../src/core/limits.ts";

export const zeroSector: Uint8Array = new Uint8Array(sectorSize);

export class SectorImage {
  private sectors = new Map<number, Uint8Array>();

  /** @param bytes - The caller must not change them afterwards. */
  write(at: number, bytes: Uint8Array): void {
    for (let done = 0; done < bytes.length; ) {
      const sector = Math.floor((at + done) / sectorSize);
      const from = (at + done) % sectorSize;
      const some = bytes.subarray(done, done + sectorSize - from);
      this.sectors.set(sector, some.length === sectorSize ? some : this.mixed(sector, from, some));
      done += some.length;
    }
  }

  private mixed(sector: number, from: number, some: Uint8Array): Uint8Array {
    const whole = this.sector(sector).slice();
    whole.set(some, from);
    return whole;
  }

  private sector(sector: number): Uint8Array {
    return this.sectors.get(sector) ?? zeroSector;
  }

  /** Fills `target` with what stands from `at` on. */
  read(at: number, target: Uint8Array): Uint8Array {
    for (let done = 0; done < target.length; ) {
      const from = (at + done) % sectorSize;
      const sector = this.sector(Math.floor((at + done) / sectorSize));
      const some = sector.subarray(from, from + target.length - done);
      target.set(some, done);
      done += some.length;
    }
    return target;
  }

  /** Becomes as the other is now. */
  become(other: SectorImage): void {
    this.sectors = new Map(other.sectors);
  }
}
