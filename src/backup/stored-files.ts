/**
 * Writes and reads the files of a backup.
 *
 * Invariants:
 * - A file gets its name only when it is complete and durable, and never changes afterwards.
 * - Nothing is read without a limit on its size, and `readStored` returns nothing that differs from its digest.
 */
import { createHash, randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { codeOf } from "../native/file-errors.ts";
import { platform } from "../native/platform.ts";
import type { Memory } from "../wal/headers.ts";
import { damagedFile, explained } from "./backup-error.ts";
import { BulkWriter } from "./bulk-writer.ts";
import type { Stored } from "./names.ts";

/** Unfinished files. A copy of the backup does not need them. */
export const draftsName = "unfinished";

export class NewFile {
  size = 0;
  private readonly writer: BulkWriter;
  private readonly hash = createHash("sha256");

  private constructor(
    private readonly folder: string,
    private readonly path: string,
    private readonly handle: FileHandle,
  ) {
    this.writer = new BulkWriter(path, handle);
  }

  static async create(folder: string): Promise<NewFile> {
    const path = join(folder, draftsName, randomBytes(8).toString("hex"));
    return new NewFile(folder, path, await writing(path, () => open(path, "wx", 0o600)));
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
    const path = join(this.folder, name);
    await writing(path, async () => {
      await this.writer.flush();
      await this.writer.close();
      await this.handle.sync();
      await this.handle.close();
      await makeFolder(dirname(path));
      await rename(this.path, path);
      await syncFolder(dirname(path));
    });
    return { name, digest };
  }

  /** Never fails: the next backup removes what is left. */
  async discard(): Promise<void> {
    await this.writer.close().catch(() => {});
    await this.handle.close().catch(() => {});
    await rm(this.path, { force: true }).catch(() => {});
  }
}

export async function storeText(
  folder: string,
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

export function removeStored(folder: string, name: string): Promise<void> {
  const path = join(folder, name);
  return writing(path, () => rm(path, { force: true }));
}

/** Creates the folder and its parents durably. */
export async function makeFolder(given: string): Promise<void> {
  const path = resolve(given);
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made !== dirname(made); made = dirname(made)) {
    await syncFolder(dirname(made));
    if (made === first) return;
  }
}

export async function syncFolder(path: string): Promise<void> {
  if (!platform.syncsFolders) return;
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Up to `length` bytes of a file, from byte `from` on. By default, all of it.
 * @param sizeMax - Of the whole file. Bytes.
 */
export async function readPart(
  path: string,
  sizeMax: number,
  from = 0,
  length = sizeMax,
): Promise<Memory> {
  let handle: FileHandle | null = null;
  try {
    // Opening a pipe would otherwise wait for a writer.
    handle = await open(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
    const status = await handle.stat();
    if (!status.isFile()) throw damagedFile(path, "is not a regular file");
    if (status.size > sizeMax) throw damagedFile(path, "is too large");
    const wanted = Math.max(0, Math.min(length, status.size - from));
    const words = new Uint32Array(Math.ceil(wanted / 4));
    const bytes = new Uint8Array(words.buffer, 0, wanted);
    for (let at = 0; at < wanted; ) {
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

export async function readStored(folder: string, file: Stored, sizeMax: number): Promise<Memory> {
  const path = join(folder, file.name);
  const content = await readPart(path, sizeMax);
  if (sha256(content.bytes).toString("hex") !== file.digest) {
    throw damagedFile(path, "does not match its digest: it is damaged, or is another file");
  }
  return content;
}

export function sha256(bytes: Uint8Array): Buffer {
  return createHash("sha256").update(bytes).digest();
}

/** The names `depth` levels below a folder of the backup, sorted. A folder that is absent is empty. */
export async function listStored(folder: string, name: string, depth: 1 | 2): Promise<string[]> {
  let entries: string[];
  try {
    entries = (await readdir(join(folder, name))).sort().map((entry) => `${name}/${entry}`);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(codeOf(error))) return [];
    throw explained(error, "read", join(folder, name));
  }
  if (depth === 1) return entries;
  const lists: string[][] = [];
  for (const entry of entries) lists.push(await listStored(folder, entry, 1));
  return lists.flat();
}
