/** A data file on a disk that may have unreadable sectors. */
import { messageSizeMax, sectorSize } from "../../core/limits.ts";
import { fileError } from "../../io/files.ts";
import type { StoppedFile } from "../../server/at-rest/file-at-rest.ts";

/** With more unreadable sectors than this, the whole disk has probably failed. */
const skippedMax = 2 ** 16;

/** Fills the copy of an unreadable sector. It fails every checksum, and does not look like unused space. */
const damageByte = 0xff;

/** A sector that a copy has skipped stays unreadable, so a later check of this file also holds for the copy. */
export class FailingFile implements StoppedFile {
  /** Offsets. */
  private readonly skipped = new Set<number>();

  constructor(
    private readonly path: string,
    private readonly file: StoppedFile,
  ) {}

  get sizeBytes(): number {
    return this.file.sizeBytes;
  }

  get writableFd(): number | null {
    return this.file.writableFd;
  }

  read(target: Uint8Array, length: number, fileAt: number): boolean {
    for (let at = fileAt - (fileAt % sectorSize); at < fileAt + length; at += sectorSize) {
      if (this.skipped.has(at)) return false;
    }
    return this.file.read(target, length, fileAt);
  }

  /** @returns Whether every sector was readable. @throws {DataFileError} */
  copy(write: (bytes: Uint8Array, fileAt: number) => void): boolean {
    const buffer = new Uint8Array(messageSizeMax);
    for (let at = 0; at < this.sizeBytes; at += buffer.length) {
      const bytes = buffer.subarray(0, this.sizeBytes - at);
      if (!this.read(bytes, bytes.length, at)) this.readSectors(bytes, at);
      write(bytes, at);
    }
    return this.skipped.size === 0;
  }

  private readSectors(bytes: Uint8Array, fileAt: number): void {
    for (let at = 0; at < bytes.length; at += sectorSize) {
      const sector = bytes.subarray(at, at + sectorSize);
      if (this.read(sector, sector.length, fileAt + at)) continue;
      sector.fill(damageByte);
      this.skipped.add(fileAt + at);
      if (this.skipped.size > skippedMax) throw fileError(this.path, "EIO");
    }
  }

  close(): void {
    this.file.close();
  }
}
