/**
 * Writes the simulated disks of a seed as data files, one per replica, as a process would find them that started at
 * this moment: what was written and not synced is there, what is in flight is not. `pacioli inspect` reads them.
 *
 * The files are sparse, and a sector that the disk could not read is a hole as well.
 *
 * A server cannot open them, because their sorted runs use smaller constants.
 */
import {
  closeSync,
  existsSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { blockSize, sectorSize } from "../../src/core/limits.ts";
import type { SimulatedDisk } from "./disk.ts";
import type { Simulation } from "./simulation.ts";

/** Sectors that are written at a time. */
const stretchMax = 256;

/** Returns null, or why the disks cannot be saved there. A folder that is not empty might hold a user's data. */
export function folderProblem(folder: string): string | null {
  try {
    // Not recursive: Node.js retries that forever on a file system that cannot create folders.
    if (!existsSync(folder)) mkdirSync(folder);
    return readdirSync(folder).length === 0 ? null : "it has files in it; name a new folder";
  } catch (error) {
    return (error as Error).message;
  }
}

/** @returns The paths of the files, by the index of their replica. */
export function saveDisks({ places, layout }: Simulation, folder: string): string[] {
  return places.map(({ name, disk }) => {
    const path = join(folder, `${name}.pacioli`);
    saveDisk(disk, layout.gridAt, path);
    return path;
  });
}

function saveDisk(disk: SimulatedDisk, sizeMin: number, path: string): void {
  const words = new Uint32Array((stretchMax * sectorSize) / 4);
  const isHole = (sector: number): boolean => disk.isBlank(sector) || disk.isUnreadable(sector);
  const file = openSync(path, "wx");
  try {
    let sizeBytes = sizeMin;
    let sector = 0;
    while (sector < disk.sectorsMax) {
      let count = 0;
      while (count < stretchMax && sector + count < disk.sectorsMax && !isHole(sector + count)) {
        disk.peek(sector + count, words, (count * sectorSize) / 4);
        count += 1;
      }
      if (count > 0) {
        writeWhole(file, new Uint8Array(words.buffer, 0, count * sectorSize), sector * sectorSize);
        sizeBytes = Math.max(sizeBytes, (sector + count) * sectorSize);
      }
      sector += Math.max(count, 1);
    }
    // Whole blocks, the last of which may end with zeros.
    ftruncateSync(file, sizeMin + Math.ceil((sizeBytes - sizeMin) / blockSize) * blockSize);
  } finally {
    closeSync(file);
  }
}

function writeWhole(file: number, bytes: Uint8Array, fileAt: number): void {
  let at = 0;
  while (at < bytes.length) at += writeSync(file, bytes, at, bytes.length - at, fileAt + at);
}
