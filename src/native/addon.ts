/**
 * Loads the optional addon. Every user of the addon has a fallback. The search never throws, and a missing addon is not
 * an error. `addonAbsence` gives the reason for the log line at start.
 */

import type { EntryKernels } from "../core/entry-kernels.ts";
import type { TransferKernels } from "../core/transfer-kernels.ts";
import { addonPlaces, isThere, requireFrom, whyNoPlace } from "./addon-places.ts";
import { wrongKernel } from "./kernels/known-answers.ts";
import type { RowKernels } from "./kernels/row-kernels.ts";
import type { RunKernels } from "./kernels/sorted-runs/run-kernels.ts";
import { layoutDifference } from "./layout.ts";
import type { TlsFunctions } from "./tls-functions.ts";

export interface NativeRing {
  readonly id: number;
  readonly setupFlags: number;
  /** The kernel's ring is smaller than requested, because locked memory is limited. */
  readonly shrunk: boolean;
  readonly descriptors: ArrayBuffer;
  readonly queue: ArrayBuffer;
  readonly completions: ArrayBuffer;
  readonly control: ArrayBuffer;
}

interface NativeRingProbe {
  /** 0, or the negative errno with which the kernel refuses io_uring. */
  readonly error: number;
  readonly setupFlags: number;
  readonly features: number;
  readonly opcodesComplete: boolean;
  /** The kernel knows RWF_DSYNC; a file system may still refuse it. */
  readonly durableWrite: boolean;
}

/** Functions that return a number return a negative errno on failure, unless noted otherwise. */
export interface NativeAddon extends EntryKernels, RowKernels, RunKernels, TransferKernels {
  readonly layout: Readonly<Record<string, number>>;
  /** The sum of the first words of some fixed texts' SHA-256. */
  readonly shaAnswer: number;

  readonly checksumVariant: "aes-ni" | "armv8-aes" | "portable";
  checksum(
    target: Uint8Array,
    targetAt: number,
    source: Uint8Array,
    at: number,
    length: number,
  ): void;
  checksumPieces(
    target: Uint8Array,
    targetAt: number,
    stride: number,
    source: Uint8Array,
    at: number,
    length: number,
    count: number,
  ): void;

  /** Allocates zeroed pages, which are freed with the last reference to `memory`. Null if the allocation fails. */
  allocate(sizeBytes: number, large: boolean): { id: number; memory: ArrayBuffer } | null;
  /** The same, but a page needs `claim` before its first use. */
  reserve: NativeAddon["allocate"];
  /** False if the system cannot promise these pages. */
  claim(id: number, at: number, sizeBytes: number): boolean;

  /** Commits pages of a buffer in another thread, without changing their content. */
  touch(id: number, at: number, sizeBytes: number, onDone: () => void): void;

  /**
   * Starts a worker thread. `onDone` receives the number of newly finished tasks. Returns the thread's id, or −1 if no
   * thread can be started.
   */
  workOpen(onDone: (count: number) => void): number;
  /** Submits the plan of a `BuildTask`. Do not touch its inputs or outputs until it is done. */
  workBuild(id: number, plan: Uint32Array, memory: readonly Uint32Array[]): void;

  /** Returns whole pages of a buffer to the system. Their content is lost. */
  discard(id: number, at: number, sizeBytes: number): void;

  /** Receives the clocks' nanoseconds as (low, high) words. */
  readonly clockMemory: ArrayBuffer;
  clockMonotonic(): void;
  clockWall(): void;

  fileLock(fd: number): number;
  fileUnlock(fd: number): number;
  /** Syncs the file and flushes its drive. See flush.ts. */
  fileFlush(fd: number): number;
  fileFlushInPool(fd: number, onDone: (result: number) => void): void;
  /** Disables copy-on-write for an empty file. Most file systems have no copy-on-write, and refuse the call. */
  fileWriteInPlace(fd: number): number;
  filePreallocate(fd: number, sizeBytes: number): number;
  fileSize(fd: number): number;
  fileProbeDirect(fd: number): number;
  fileDropCached(fd: number): number;
  /** Bytes of the file that are in the page cache. */
  fileCached(fd: number): number;
  /** Cached bytes that differ from what `directFd`, the same file opened with O_DIRECT, reads from the disk. */
  fileCacheDiffers(fd: number, directFd: number): number;

  /** Absent unless the process has OpenSSL 3. */
  readonly tls?: TlsFunctions;

  /** All functions below exist on Linux only. */
  ringProbe?(): NativeRingProbe;
  ringOpen?(
    entries: number,
    slots: number,
    completionsMax: number,
    level: number,
    pollUs: number,
  ): NativeRing | number;
  ringEnter?(id: number, waitMs: number): number;
  /** `onTurn` is called in each round of libuv's loop, and again while it returns true. */
  ringOwn?(id: number, onTurn: () => boolean): number;
  ringWatch?(id: number, onReadable: () => void): number;
  ringRegisterFile?(id: number, index: number, fd: number): number;
  ringConnect?(id: number, slot: number, host: string, port: number): number;
  ringClose?(id: number): void;
  socketListen?(host: string, port: number, backlog: number): number;
  socketPort?(fd: number): number;
  /** HOST:PORT, or "" if the other end is gone. */
  socketPeer?(fd: number): string;
  socketConfigure?(fd: number): number;
  socketShutdown?(fd: number): number;
  socketDiscard?(fd: number): number;
}

/** An addon that has the ring. */
export type RingAddon = Required<Omit<NativeAddon, "tls">>;

/** What the engine of an open ring asks of the system. */
export type RingCalls = Omit<
  Pick<RingAddon, Extract<keyof RingAddon, `ring${string}` | `socket${string}`>>,
  "ringProbe" | "ringOpen"
>;

let loaded: NativeAddon | null = null;
let absence: string | null = "not loaded yet";
let tried = false;

/** The addon, or null if it is missing, incompatible or switched off. Loaded once. */
export function loadAddon(): NativeAddon | null {
  if (tried) return loaded;
  tried = true;
  if (isAddonSwitchedOff()) {
    absence = "switched off by PACIOLI_NO_ADDON";
    return null;
  }
  absence = null;
  for (const path of addonPlaces()) {
    if (isThere(path)) absence = load(path);
    if (loaded !== null) return loaded;
  }
  absence ??= whyNoPlace();
  return null;
}

export function isAddonSwitchedOff(): boolean {
  return process.env["PACIOLI_NO_ADDON"] === "1";
}

/** Returns why the addon cannot be used, or null. */
function load(path: string): string | null {
  // Windows would load another program of that name from the PATH into this process.
  if (process.platform === "win32" && !/\\node\.exe$/i.test(process.execPath)) {
    return "on Windows it loads only in node.exe";
  }
  try {
    // The path is absolute, so any file may require it. In a bundle, this module may have no path of its own.
    const found = requireFrom(path)(path) as NativeAddon;
    const difference = layoutDifference(found.layout);
    if (difference !== null) {
      return `built from other sources ('${difference}' differs); build it again`;
    }
    const wrong = wrongKernel(found);
    if (wrong !== null) return `its kernel '${wrong}' computes a wrong answer on this machine`;
    loaded = found;
    return null;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return `cannot be loaded: ${message.replaceAll(/\s+/g, " ")}`;
  }
}

/** Why `loadAddon` returns null; null if the addon is loaded. */
export function addonAbsence(): string | null {
  loadAddon();
  return absence;
}

export function hasRing(addon: NativeAddon): addon is RingAddon {
  return addon.ringOpen !== undefined;
}
