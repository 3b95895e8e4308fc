/**
 * Lets a life use the memory of earlier ones. Each server and each replay reserves gigabytes, and V8 answers every such
 * reservation with a full garbage collection. Those would take more time than the lives themselves.
 * Its data files are sparse, because allocating their blocks would take as long again.
 *
 * Invariant: a buffer is handed out once in a life, and is zeroed. Without the addon or Linux, nothing is reused.
 */
import { fstatSync, ftruncateSync } from "node:fs";
import { bulkBytes } from "../../../src/backup/bulk-writer.ts";
import { loadAddon, type NativeAddon } from "../../../src/native/addon.ts";
import { platform } from "../../../src/native/system/platform.ts";

type Buffer = NonNullable<ReturnType<NativeAddon["allocate"]>>;

/** A kernel discards only its own whole pages. Bytes. */
const pageSizeMax = 65_536;

/** By the size that was asked for. The addon rounds it up. */
const free = new Map<number, Buffer[]>();

/** @returns A function to call once everything that the life has started has ended. */
export function reuseMemory(): () => void {
  const addon = platform.discardZeroes ? loadAddon() : null;
  if (addon === null) return () => {};
  const { allocate, touch, filePreallocate } = addon;
  const taken: [number, Buffer][] = [];
  addon.allocate = (sizeBytes) => {
    const buffer = free.get(sizeBytes)?.pop() ?? allocate(sizeBytes, false);
    // Writers of backups keep their buffers until the process ends, so a second owner would read their data.
    if (buffer !== null && sizeBytes !== bulkBytes) taken.push([sizeBytes, buffer]);
    return buffer;
  };
  // A life never uses most of the pages that a server commits in advance.
  addon.touch = () => {};
  addon.filePreallocate = (fd, sizeBytes) => {
    if (fstatSync(fd).size < sizeBytes) ftruncateSync(fd, sizeBytes);
    return 0;
  };
  return () => {
    Object.assign(addon, { allocate, touch, filePreallocate });
    for (const [sizeBytes, buffer] of taken) {
      const { byteLength } = buffer.memory;
      const wholeBytes = byteLength - (byteLength % pageSizeMax);
      if (wholeBytes > 0) addon.discard(buffer.id, 0, wholeBytes);
      new Uint8Array(buffer.memory, wholeBytes).fill(0);
      if (!free.has(sizeBytes)) free.set(sizeBytes, []);
      free.get(sizeBytes)!.push(buffer);
    }
  };
}
