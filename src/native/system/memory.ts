/**
 * Page-aligned memory: what Direct I/O reads into and writes from. The addon maps pages for each buffer. Without it
 * they come from `WebAssembly.Memory`, the only JavaScript allocator that guarantees alignment. Each such memory
 * reserves gigabytes of address space, so buffers are cut consecutively from large regions. A region is collected once
 * none of its buffers is in use.
 *
 * Memory is zeroed. Allocate it at startup: it is never freed early.
 */
import { assert } from "../../core/assert.ts";
import { loadAddon } from "../addon.ts";
import { nativeLayout } from "../layout.ts";

export interface PageMemory {
  readonly sizeBytes: number;
  readonly bytes: Uint8Array;
  /** The same memory as 32-bit words. */
  readonly words: Uint32Array;
  /** The addon's id for this memory; −1 if the addon did not allocate it. */
  readonly id: number;
}

/**
 * Memory that counts against no limit of the system until it is claimed. On Windows, using a page before that crashes
 * the process.
 */
export interface ReservedMemory extends PageMemory {
  /** Makes whole pages usable. Returns false if the system is out of memory. Pages may be claimed again. */
  claim(at: number, sizeBytes: number): boolean;
}

/** The system or the runtime refuses to allocate the memory. */
export class MemoryError extends Error {
  readonly code = "ERR_NO_MEMORY";
  override name = "MemoryError";
}

/** The part of this global that is used here. Its full types come only with the browser's. */
declare const WebAssembly: {
  readonly Memory: new (size: { initial: number; maximum: number }) => { buffer: ArrayBuffer };
};

const pageSize = nativeLayout.pageSize;
const wasmPageSize = 65_536;
const wasmPagesMax = 65_536;
/** Large enough for hundreds of messages, small against a machine's memory. Bytes. */
const regionSize = 64 * 1024 * 1024;

let region: ArrayBuffer | null = null;
let regionUsed = 0;

/** Page-aligned zeroed memory of `sizeBytes`, a multiple of 4. @throws {MemoryError} */
export function allocatePages(sizeBytes: number): PageMemory {
  return allocate(sizeBytes, false);
}

/**
 * For large tables: pages are committed as they are touched, and huge pages are advised if the addon is loaded. @throws
 * {MemoryError}
 */
export function allocateLarge(sizeBytes: number): PageMemory {
  return allocate(sizeBytes, true);
}

/** Like `allocateLarge`. Without the addon, all of it counts as claimed. @throws {MemoryError} */
export function reserveLarge(sizeBytes: number): ReservedMemory {
  const memory = allocate(sizeBytes, true, "reserve");
  const { id } = memory;
  return { ...memory, claim: (at, size) => id < 0 || loadAddon()!.claim(id, at, size) };
}

/**
 * Commits these pages in another thread before they are used, then calls back. The first use of a page may take
 * milliseconds if a hypervisor has to find memory for it. Without the addon, does nothing and never calls back.
 */
export function commitPages(
  memory: PageMemory,
  at: number,
  sizeBytes: number,
  onDone: () => void,
): void {
  assert(at + sizeBytes <= memory.sizeBytes, "the pages lie in the memory");
  if (memory.id >= 0) loadAddon()?.touch(memory.id, at, sizeBytes, onDone);
}

/** Commits the first pages of memory that is still unused, in this thread. */
export function commitUnused({ bytes, sizeBytes }: PageMemory, bytesMax: number): void {
  for (let at = 0, end = Math.min(sizeBytes, bytesMax); at < end; at += pageSize) bytes[at] = 0;
}

/** Whether pages of large memory can be returned to the system. Without the addon, a page stays committed once used. */
export function canDiscard(): boolean {
  return loadAddon() !== null;
}

/** Maps a buffer to its memory, because a caller that discards pages has only a view of them. */
const ids = new WeakMap<ArrayBufferLike, number>();

/**
 * Like `allocateLarge`, for memory whose pages will be discarded. It is committed page by page, however large the
 * region is. @throws {MemoryError}
 */
export function allocateSparse(sizeBytes: number): PageMemory {
  const memory = allocate(sizeBytes, true);
  discardPages(memory.words);
  return memory;
}

/** Like `allocateSparse`. @throws {MemoryError} */
export function reserveSparse(sizeBytes: number): ReservedMemory {
  const memory = reserveLarge(sizeBytes);
  discardPages(memory.words);
  return memory;
}

/**
 * Returns whole pages to the system. Their content is lost, but they can be used again.
 * @param words - A view of memory from this module.
 */
export function discardPages(words: Uint32Array): void {
  const id = ids.get(words.buffer);
  if (id === undefined) return;
  loadAddon()?.discard(id, words.byteOffset, Math.ceil(words.byteLength / pageSize) * pageSize);
}

function allocate(
  sizeBytes: number,
  large: boolean,
  how: "allocate" | "reserve" = "allocate",
): PageMemory {
  assert(Number.isSafeInteger(sizeBytes) && sizeBytes > 0, "memory has a size");
  assert(sizeBytes % 4 === 0, "memory is whole words");
  const native = loadAddon()?.[how](sizeBytes, large) ?? null;
  if (native !== null) {
    if (large) ids.set(native.memory, native.id);
    return view(native.memory, 0, sizeBytes, native.id);
  }
  return allocatePortable(sizeBytes);
}

/** Allocates without the addon; exported for tests. */
export function allocatePortable(sizeBytes: number): PageMemory {
  const rounded = Math.ceil(sizeBytes / pageSize) * pageSize;
  // A large buffer gets its own memory, whose untouched pages are never committed.
  if (rounded > regionSize / 4) return view(wasmMemory(rounded), 0, sizeBytes, -1);
  if (region === null || region.byteLength - regionUsed < rounded) {
    region = wasmMemory(regionSize);
    regionUsed = 0;
  }
  const memory = view(region, regionUsed, sizeBytes, -1);
  regionUsed += rounded;
  return memory;
}

function wasmMemory(sizeBytes: number): ArrayBuffer {
  const pages = Math.ceil(sizeBytes / wasmPageSize);
  if (pages > wasmPagesMax) {
    throw new MemoryError(
      `${sizeBytes} bytes are needed in one allocation; the addon did not provide them, and ` +
        `the limit without it is ${wasmPagesMax * wasmPageSize}`,
    );
  }
  try {
    return new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer;
  } catch {
    throw new MemoryError(`the system cannot allocate ${sizeBytes} bytes of memory`);
  }
}

function view(memory: ArrayBuffer, at: number, sizeBytes: number, id: number): PageMemory {
  return {
    sizeBytes,
    bytes: new Uint8Array(memory, at, sizeBytes),
    words: new Uint32Array(memory, at, sizeBytes / 4),
    id,
  };
}
