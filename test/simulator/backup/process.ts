/**
 * The `Host` of one simulated process. Each file operation takes time and may be short, fail, or be the process's last.
 *
 * Invariant: a dead process is never called back, so it runs no cleanup.
 */
import type {
  Draft,
  DraftRequest,
  FileStatus,
  Files,
  Host,
  OpenFile,
} from "../../../src/backup/host.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { rightTime, usualClocks } from "../clock.ts";
import { exponential } from "../streams.ts";
import { type Image, withDraft } from "./data-files.ts";
import { type Entry, File, type FileSystem, systemError } from "./file-system.ts";
import type { Loop } from "./loop.ts";

export class Process implements Host {
  alive = true;
  /** The mean time of a file operation. 0 is for the checker: at once, and without faults. */
  operationUs = 0;
  /** A sync takes this much longer on average, so other work sees names that are not durable yet. */
  syncUs = 0;
  /** The share of reads and writes that are short. */
  shortShare = 0;
  clockAheadUs = 0;
  frozenUntilUs = 0;
  /** The disk's limit shows only when a write fails. */
  hasQuota = false;
  /** Runs before each file operation. It may kill the process, or return true to make the operation fail. */
  onOperation: (syscall: string, path: string) => boolean = () => false;
  operationsInFlight = 0;
  /** The damaged files that it has opened. */
  readonly damagedFiles: File[] = [];
  /** The data files that it has completed, by path. */
  readonly dataFiles = new Map<string, Image>();
  private readonly locks = new Set<string>();

  constructor(
    readonly loop: Loop,
    private readonly disk: FileSystem,
    private readonly random: Prng,
  ) {}

  kill(): void {
    this.alive = false;
    this.operationsInFlight = 0;
    for (const path of this.locks) this.disk.locks.delete(path);
    this.locks.clear();
  }

  after(delayUs: number, callback: () => void): void {
    this.loop.after(delayUs, () => {
      const frozenUs = this.frozenUntilUs - this.loop.nowUs;
      if (frozenUs > 0) this.after(frozenUs, callback);
      else if (this.alive) callback();
    });
  }

  nowNs(): bigint {
    return rightTime(usualClocks, this.loop.nowUs + this.clockAheadUs + 1);
  }

  monotonicMs(): number {
    return this.loop.nowUs / 1000;
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        signal?.removeEventListener("abort", end);
        resolve();
      };
      signal?.addEventListener("abort", end);
      this.after(signal?.aborted ? 0 : Math.max(1, milliseconds * 1000), end);
    });
  }

  randomWords(count: number): Uint32Array {
    return Uint32Array.from({ length: count }, () => this.random.u32());
  }

  async withDraft<T>(request: DraftRequest, use: (draft: Draft) => Promise<T>): Promise<T> {
    const { result, image } = await withDraft(this.loop, this.random, request.format, use);
    if (request.keeps) this.dataFiles.set(request.path, image);
    return result;
  }

  readonly files: Files = {
    open: (path, purpose) =>
      this.call(purpose === "create" ? "create" : "open", path, () => {
        const file =
          purpose === "create" ? this.disk.create(path, new File()) : this.disk.find(path);
        if (file instanceof File) return this.handle(path, file, purpose === "check");
        throw systemError(file === undefined ? "ENOENT" : "EISDIR", "open", path);
      }),
    stat: (path) => {
      const entry = this.disk.find(path);
      return entry === undefined ? null : this.statusOf(entry);
    },
    list: (path) =>
      this.call("scandir", path, () =>
        [...this.disk.directory(path, "scandir").names.keys()].reverse(),
      ),
    freeBytes: async () => (this.hasQuota ? Number.POSITIVE_INFINITY : this.disk.freeBytes),
    makeFolder: (path) => this.call("mkdir", path, () => this.disk.makeFolder(path)),
    syncFolder: (path) =>
      this.call("fsync", path, () => this.disk.sync(this.disk.directory(path, "open"))),
    rename: (from, to) => this.call("rename", to, () => this.disk.rename(from, to)),
    remove: (path) => this.call("unlink", path, () => this.disk.remove(path)),
    volatileText: () => null,
    removeFolder: (path) => this.call("rmdir", path, () => this.disk.remove(path)),
    lock: (path) => {
      if (this.disk.locks.has(path)) return null;
      this.disk.locks.add(path);
      this.locks.add(path);
      return () => {
        if (this.locks.delete(path)) this.disk.locks.delete(path);
      };
    },
  };

  private handle(path: string, file: File, isUncached: boolean): OpenFile {
    if (file.damagedUs !== null) this.damagedFiles.push(file);
    let closed = false;
    const call = <T>(syscall: string, action: () => T): Promise<T> =>
      closed
        ? Promise.reject(systemError("EBADF", syscall, path))
        : this.call(syscall, path, action);
    const sync = (): Promise<void> =>
      call("fsync", () => this.disk.sync(file)).catch((error: unknown) => {
        file.syncFailed = true;
        throw error;
      });
    return {
      stat: () => call("fstat", () => this.statusOf(file)),
      read: (to, at, length, from) =>
        call("read", () => {
          if (file.unreadable) throw systemError("EIO", "read", path);
          const content = (isUncached ? null : file.cached) ?? file.bytes;
          const part = content.subarray(from, from + this.shortened(length));
          to.set(part, at);
          return { bytesRead: part.length };
        }),
      write: (from, at, length, to) =>
        call("write", () => {
          file.modifiedUs = this.loop.nowUs;
          const part = from.subarray(at, at + this.shortened(length));
          return { bytesWritten: this.disk.write(file, part, to) };
        }),
      sync,
      datasync: sync,
      close: async () => {
        closed = true;
      },
    };
  }

  private shortened(length: number): number {
    return length > 1 && this.random.chance(this.shortShare)
      ? this.random.range(1, length)
      : length;
  }

  private call<T>(syscall: string, path: string, action: () => T): Promise<T> {
    if (this.operationUs === 0) return Promise.resolve().then(action);
    const meanUs = this.operationUs + (syscall === "fsync" ? this.syncUs : 0);
    this.operationsInFlight += 1;
    return new Promise((resolve, reject) => {
      this.after(exponential(this.random, meanUs), () => {
        this.operationsInFlight -= 1;
        const fails = this.onOperation(syscall, path);
        if (!this.alive) return;
        try {
          if (fails) throw systemError("EIO", syscall, path);
          resolve(action());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  private statusOf(entry: Entry): FileStatus {
    const isFile = entry instanceof File;
    const modifiedUs = (isFile ? entry.modifiedUs : 0) + this.clockAheadUs + 1;
    return {
      size: isFile ? entry.bytes.length : 0,
      uid: process.getuid?.() ?? 0,
      mtimeMs: Number(rightTime(usualClocks, modifiedUs)) / 1e6,
      isFile: () => isFile,
    };
  }
}
