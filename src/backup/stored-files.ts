/**
 * Writes and reads the files of a backup.
 *
 * Invariants:
 * - A file gets its name only when it is complete and durable, and never changes afterwards.
 * - Nothing is read without a limit on its size, and `readStored` returns nothing that differs from its digest.
 */

import { createHash } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { codeOf } from "../native/system/file-errors.ts";
import type { Memory } from "../wal/headers.ts";
import { BackupError, damagedFile, explained, isUnsupported } from "./backup-error.ts";
import { BulkWriter } from "./bulk-writer.ts";
import type { FileStatus, Folder, OpenFile } from "./host.ts";
import type { Stored } from "./names.ts";

/** Unfinished files. A copy of the backup does not need them. */
export const draftsName = "unfinished";

export function hexOf(view: Uint8Array | Uint32Array): string {
  return Buffer.from(view.buffer, view.byteOffset, view.byteLength).toString("hex");
}

export function hexBytes(value: unknown, size: number): Uint8Array | null {
  const fits = typeof value === "string" && value.length === 2 * size && /^[0-9a-f]*$/.test(value);
  return fits ? Buffer.from(value, "hex") : null;
}

export function draftPath({ path, host }: Folder): string {
  return join(path, draftsName, hexOf(host.randomWords(2)));
}

export class NewFile {
  size = 0;
  private readonly writer: BulkWriter;
  private readonly hash = createHash("sha256");

  private constructor(
    private readonly folder: Folder,
    private readonly path: string,
    private readonly handle: OpenFile,
  ) {
    this.writer = new BulkWriter(folder.host.files, path, handle);
  }

  static async create(folder: Folder): Promise<NewFile> {
    const path = draftPath(folder);
    return new NewFile(
      folder,
      path,
      await writing(path, () => folder.host.files.open(path, "create")),
    );
  }

  /** One call at a time. After a failure, the file can only be discarded. */
  async append(bytes: Uint8Array): Promise<void> {
    this.hash.update(bytes);
    this.size += bytes.length;
    await writing(this.path, () => this.writer.append(bytes));
  }

  async publish(nameOf: (digest: string) => string): Promise<Stored> {
    const digest = this.hash.digest("hex");
    const name = nameOf(digest);
    const path = join(this.folder.path, name);
    await writing(path, async () => {
      await this.writer.flush();
      await this.writer.close();
      await this.handle.sync();
      await this.handle.close();
      await makeFolder(this.folder, dirname(name));
      await this.folder.host.files.rename(this.path, path);
      await syncFolder(this.folder, dirname(name));
    });
    return { name, digest };
  }

  /** Never fails: the next backup removes what is left. */
  async discard(): Promise<void> {
    await this.writer.close().catch(() => {});
    await this.handle.close().catch(() => {});
    await this.folder.host.files.remove(this.path).catch(() => {});
  }
}

export async function storeText(
  folder: Folder,
  text: string,
  nameOf: (digest: string) => string,
): Promise<Stored> {
  const file = await NewFile.create(folder);
  try {
    await file.append(Buffer.from(text));
    return await file.publish(nameOf);
  } catch (error) {
    await file.discard();
    throw error;
  }
}

export async function writing<T>(path: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw explained(error, "write", path);
  }
}

export function removeStored(folder: Folder, name: string): Promise<void> {
  const path = join(folder.path, name);
  return writing(path, () => folder.host.files.remove(path));
}

/** Creates a folder of the backup, and its parents, durably. */
export async function makeFolder(folder: Folder, name: string): Promise<void> {
  const path = resolve(folder.path, name);
  const first = await folder.host.files.makeFolder(path);
  if (first === undefined) return;
  for (let made = path; made !== dirname(made); made = dirname(made)) {
    await syncFolder(folder, dirname(made));
    if (made === first) return;
  }
}

/** Some network shares cannot sync a folder. Their server keeps the names, so there is nothing here to flush. */
export async function syncFolder({ path, host }: Folder, name: string): Promise<void> {
  try {
    await host.files.syncFolder(resolve(path, name));
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }
}

/** For reads that must show what the disk has stored. */
export function uncached({ path, host }: Folder): Folder {
  return { path, host, isUncached: true };
}

/** Null for a file that is absent. */
export function statStored(folder: Folder, name: string): FileStatus | null {
  const path = join(folder.path, name);
  try {
    return folder.host.files.stat(path);
  } catch (error) {
    if (codeOf(error) === "ENOTDIR") return null;
    throw explained(error, "read", path);
  }
}

/**
 * Up to `length` bytes of a file, from byte `from` on. By default, all of it.
 * @param sizeMax - Of the whole file. Bytes.
 */
export async function readPart(
  folder: Folder,
  name: string,
  sizeMax: number,
  from = 0,
  length = sizeMax,
): Promise<Memory> {
  const path = join(folder.path, name);
  let handle: OpenFile | null = null;
  try {
    handle = await folder.host.files.open(path, folder.isUncached ? "check" : "read");
    const status = await handle.stat();
    if (!status.isFile()) throw damagedFile(path, "is not a regular file");
    if (status.size > sizeMax) throw damagedFile(path, "is too large");
    const wanted = Math.max(0, Math.min(length, status.size - from));
    const words = new Uint32Array(Math.ceil(wanted / 4));
    const bytes = new Uint8Array(words.buffer, 0, wanted);
    for (let at = 0; at < wanted;) {
      const { bytesRead } = await handle.read(bytes, at, wanted - at, from + at);
      if (bytesRead === 0) throw damagedFile(path, "changed while it was read");
      at += bytesRead;
    }
    return { bytes, words };
  } catch (error) {
    throw explained(error, "read", path);
  } finally {
    await handle?.close();
  }
}

/** As `readPart`, but the error for an unreadable file names it as damaged, so that a backup repairs it. */
export function readStoredPart(
  folder: Folder,
  file: Stored,
  sizeMax: number,
  from?: number,
  length?: number,
): Promise<Memory> {
  return readPart(folder, file.name, sizeMax, from, length).catch((error: unknown) => {
    throw isUnreadable(error) ? Object.assign(error, { damaged: file.digest }) : error;
  });
}

export async function readStored(folder: Folder, file: Stored, sizeMax: number): Promise<Memory> {
  const path = join(folder.path, file.name);
  const content = await readStoredPart(folder, file, sizeMax);
  if (sha256(content.bytes).toString("hex") !== file.digest) {
    throw damagedFile(
      path,
      "does not match its digest: it is damaged, or is another file",
      file.digest,
    );
  }
  return content;
}

/** Whether a read failed because of the file itself: its kind or size, a bad sector, or its file system's checksum. */
export function isUnreadable(error: unknown): error is BackupError {
  return (
    error instanceof BackupError && (error.cause === undefined || codeOf(error.cause) === "EIO")
  );
}

/** More than any pack or segment. */
const scrubbedSizeMax = 128 * 2 ** 20;
const scrubbedPartBytes = 2 ** 20;

/**
 * Compares a pack or a segment on the disk with its digest, in parts. A file that is gone is not damaged.
 * @throws {BackupError}
 */
export async function isDamaged(
  folder: Folder,
  file: Stored,
  afterPart?: (bytes: number) => Promise<unknown>,
): Promise<boolean> {
  const hash = createHash("sha256");
  const disk = uncached(folder);
  try {
    for (let at = 0; ; at += scrubbedPartBytes) {
      const { bytes } = await readPart(disk, file.name, scrubbedSizeMax, at, scrubbedPartBytes);
      hash.update(bytes);
      await afterPart?.(bytes.length);
      if (bytes.length < scrubbedPartBytes) return hash.digest("hex") !== file.digest;
    }
  } catch (error) {
    if (error instanceof BackupError && error.isMissing) return false;
    if (isUnreadable(error)) return true;
    throw error;
  }
}

export function sha256(bytes: Uint8Array): Buffer {
  return createHash("sha256").update(bytes).digest();
}

/** The names `depth` levels below a folder of the backup, sorted. A folder that is absent is empty. */
export async function listStored(folder: Folder, name: string, depth: 1 | 2): Promise<string[]> {
  let entries: string[];
  try {
    entries = (await folder.host.files.list(join(folder.path, name)))
      .sort()
      .map((entry) => `${name}/${entry}`);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(codeOf(error))) return [];
    throw explained(error, "read", join(folder.path, name));
  }
  if (depth === 1) return entries;
  const lists: string[][] = [];
  for (const entry of entries) lists.push(await listStored(folder, entry, 1));
  return lists.flat();
}
