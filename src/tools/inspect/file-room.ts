/**
 * Computes the size of each zone of a data file, so that the sizes add up to the file size.
 *
 * The free set of the last checkpoint does not cover later writes. Blocks are allocated from the lowest address, so
 * newer blocks follow the checkpoint's blocks, and preallocated space follows them. A binary search finds the border
 * between the last two; a few blocks near it may count for the wrong side. Newer blocks in gaps between the
 * checkpoint's blocks count as free.
 */
import { blockSize } from "../../core/limits.ts";
import { u64ReadNumber, u128Equal } from "../../core/u128.ts";
import { blockHeaderWords, blockLayout } from "../../storage/format.ts";
import type { StorageSummary } from "../../storage/options.ts";
import type { DataFileLayout } from "../../wal/data-file.ts";
import type { FileReader } from "../../wal/inspect.ts";

/** Bytes; all but `onDisk` add up to `total`, unless the file was truncated after the journal. */
export interface FileRoom {
  readonly superblock: number;
  readonly journal: number;
  readonly replies: number;
  /** Blocks of the checkpoint. */
  readonly inUse: number;
  /** Free blocks between the checkpoint's blocks. */
  readonly free: number;
  /** Blocks written since the checkpoint. */
  readonly sinceCheckpoint: number;
  /** Space preallocated for future blocks. */
  readonly reserved: number;
  /** The size of the file, as `ls` shows it. */
  readonly total: number;
  /** What the file system has allocated for it. */
  readonly onDisk: number;
}

export interface SizedFile extends FileReader {
  readonly sizeBytes: number;
  readonly diskBytes: number;
}

export function fileRoom(
  file: SizedFile,
  layout: DataFileLayout,
  summary: StorageSummary,
): FileRoom {
  const { gridAt, headerRingSize, prepareRingSize, repliesSize } = layout;
  const { blocksAcquired, blocksReleased, blocksHigh, checkpointOp } = summary;
  const journal = headerRingSize + prepareRingSize;
  const inUse = (blocksAcquired - blocksReleased) * blockSize;
  const last = lastWritten(file, layout, blocksHigh, checkpointOp);
  return {
    // Includes the padding that aligns the start of the grid.
    superblock: gridAt - journal - repliesSize,
    journal,
    replies: repliesSize,
    inUse,
    free: blocksHigh * blockSize - inUse,
    sinceCheckpoint: (last - blocksHigh) * blockSize,
    reserved: Math.max(0, file.sizeBytes - layout.fileSize(last)),
    total: file.sizeBytes,
    onDisk: file.diskBytes,
  };
}

/** Address of the last block that was written since the checkpoint, or `high`, the checkpoint's last. */
function lastWritten(
  file: SizedFile,
  layout: DataFileLayout,
  high: number,
  checkpointOp: number,
): number {
  const words = new Uint32Array(blockHeaderWords);
  const bytes = new Uint8Array(words.buffer);
  const { word } = blockLayout;
  const isNewer = (address: number): boolean =>
    file.read(bytes, bytes.length, layout.blockAt(address)) &&
    u64ReadNumber(words, word.address) === address &&
    u64ReadNumber(words, word.op) > checkpointOp &&
    u128Equal(words, word.cluster, layout.options.cluster, 0);
  let written = high;
  let unwritten = Math.floor((file.sizeBytes - layout.gridAt) / blockSize) + 1;
  while (unwritten - written > 1) {
    const middle = Math.floor((written + unwritten) / 2);
    if (isNewer(middle)) written = middle;
    else unwritten = middle;
  }
  return written;
}
