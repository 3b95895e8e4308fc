/** Data files on simulated disks: the drafts of restores, and images that carry a file from one disk to another. */
import type { Draft } from "../../../src/backup/host.ts";
import { blockSize, sectorSize } from "../../../src/core/limits.ts";
import type { Prng } from "../../../src/core/prng.ts";
import type { Completion, FileIo } from "../../../src/io/io.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import type { MemoryOptions } from "../../../src/server/compose.ts";
import { DataFileLayout, type FormatOptions } from "../../../src/wal/data-file.ts";
import { formatDataFile } from "../../../src/wal/format.ts";
import { ReplicaClock } from "../clock.ts";
import { SimulatedDisk } from "../disk.ts";
import { DiskIo } from "../disk-io.ts";
import { PlaceMemory, SharedMemory } from "../memory.ts";
import { SectorPool } from "../sector-pool.ts";
import { fail, Loop } from "./loop.ts";

/** The sectors of a data file that are not zeros. */
export type Image = ReadonlyMap<number, Uint32Array>;

export const smallMemory: MemoryOptions = {
  cacheGridBytes: 512 * 1024,
  cacheAccountsBytes: 1024 * 1024,
  recentBlocks: 4,
  pageCopyBytes: 1024 * 1024,
  runWriteBlocks: 8,
  messagesLarge: 12,
  repliesLarge: 2,
  messagesSmall: 64,
  opRowsMax: 2048,
  requestQueueMax: 16,
  slabSizeLog2: 12,
};

const gridBlocksMax = 512;

/** Kept from seed to seed. */
const pool = new SectorPool();
const shared = new SharedMemory();

export function fileSizeOf(format: FormatOptions): number {
  return new DataFileLayout(format).gridAt + gridBlocksMax * blockSize;
}

export function memoryFor(format: FormatOptions): PlaceMemory {
  return new PlaceMemory(shared, new DataFileLayout(format).repliesSize);
}

/** It has room for a held checkpoint's side file behind the data file. */
export function createDisk(
  loop: Loop,
  random: Prng,
  format: FormatOptions,
  complete: (completion: Completion) => void,
): SimulatedDisk {
  const host = { complete, onRewritten: () => {}, fail };
  const sizeBytes = fileSizeOf(format) + gridBlocksMax * blockSize;
  const disk = new SimulatedDisk(loop.queue, pool, random, host, sizeBytes);
  disk.timing = { readUs: 200, writeUs: 200, syncUs: 1000 };
  return disk;
}

export function imageOf(disk: SimulatedDisk): Image {
  const image = new Map<number, Uint32Array>();
  for (let sector = 0; sector < disk.sectorsMax; sector += 1) {
    if (disk.isBlank(sector)) continue;
    const words = new Uint32Array(sectorSize / 4);
    disk.peek(sector, words, 0);
    image.set(sector, words);
  }
  return image;
}

/** The power fails as soon as `use` has ended, so the image may lack whatever it has not synced. */
export async function withDraft<T>(
  loop: Loop,
  random: Prng,
  format: FormatOptions,
  use: (draft: Draft) => Promise<T>,
): Promise<{ result: T; image: Image }> {
  const complete = (completion: Completion): void => {
    loop.wake();
    completion.busy = false;
    completion.onDone(completion);
  };
  const disk = createDisk(loop, random, format, complete);
  // Formatting relies on zeroed buffers. The replay's are many, and need not be zeroed.
  const zeroed = new PlaceMemory(shared, 0);
  const reused = memoryFor(format);
  let memory = zeroed;
  const io = new DiskIo(disk, { allocate: (sizeBytes) => memory.allocate(sizeBytes) });
  const quickIo: FileIo = {
    allocate: io.allocate.bind(io),
    read: io.read.bind(io),
    write: (completion, file, buffer, bufferAt, length, fileAt) =>
      io.write(completion, file, buffer, bufferAt, length, fileAt, false),
    sync(completion) {
      completion.busy = true;
      completion.result = 0;
      loop.after(0, () => complete(completion));
    },
  };
  try {
    const result = await use({
      file: 0,
      io,
      quickIo,
      drawFileId: () => Uint32Array.of(random.u32(), random.u32()),
      write(bytes, fileAt) {
        for (let at = 0; at < bytes.length; at += sectorSize) {
          const words = new Uint32Array(bytes.buffer, bytes.byteOffset + at, sectorSize / 4);
          disk.overwrite((fileAt + at) / sectorSize, words);
        }
      },
      resources() {
        memory = reused;
        return {
          allocateWords: (count) => reused.allocateWords(count),
          extend: null,
          fileSize: fileSizeOf(format),
          gridBlocksMax,
          memory: smallMemory,
          sparseMemory: null,
          time: new ReplicaClock(loop.queue),
        };
      },
    });
    disk.crash(true);
    return { result, image: imageOf(disk) };
  } finally {
    disk.crash(false);
    disk.discard();
    zeroed.release();
    reused.release();
  }
}

/** The files of a new cluster, each with its own id. */
export async function formatCluster(format: FormatOptions, random: Prng): Promise<Image[]> {
  const images: Image[] = [];
  for (let replica = 0; replica < format.replicaCount; replica += 1) {
    const loop = new Loop();
    const write = ({ io, file, drawFileId }: Draft): Promise<Error | null> =>
      new Promise((done) =>
        formatDataFile(
          io,
          file,
          { ...format, replica },
          ownRelease,
          done,
          false,
          drawFileId().slice(),
        ),
      );
    const { result, image } = await loop.run(withDraft(loop, random, format, write));
    if (result !== null) throw result;
    images.push(image);
  }
  return images;
}
