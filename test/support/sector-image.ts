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
    for (let done = 0; done < bytes.length;) {
      const sector = Math.floor((at + done) / sectorSize);
      const from = (at + done) % sectorSize;
      const some = bytes.subarray(done, done + sectorSize - from);
      this.set(sector, some.length === sectorSize ? some : this.mixed(sector, from, some));
      done += some.length;
    }
  }

  private mixed(sector: number, from: number, some: Uint8Array): Uint8Array {
    const whole = this.sector(sector).slice();
    whole.set(some, from);
    return whole;
  }

  /** @param bytes - One whole sector. Zeros are not stored. */
  set(sector: number, bytes: Uint8Array): void {
    if (bytes === zeroSector || Buffer.compare(bytes, zeroSector) === 0)
      this.sectors.delete(sector);
    else this.sectors.set(sector, bytes);
  }

  sector(sector: number): Uint8Array {
    return this.sectors.get(sector) ?? zeroSector;
  }

  /** Fills `target` with what stands from `at` on. */
  read(at: number, target: Uint8Array): Uint8Array {
    for (let done = 0; done < target.length;) {
      const from = (at + done) % sectorSize;
      const sector = this.sector(Math.floor((at + done) / sectorSize));
      const some = sector.subarray(from, from + target.length - done);
      target.set(some, done);
      done += some.length;
    }
    return target;
  }

  copy(): SectorImage {
    const copy = new SectorImage();
    copy.sectors = new Map(this.sectors);
    return copy;
  }

  /** For an image that is kept long: a sector no longer holds on to the whole write that it came with. */
  compact(): void {
    for (const [sector, bytes] of this.sectors) this.sectors.set(sector, bytes.slice());
  }
}
