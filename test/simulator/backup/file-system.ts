/**
 * A file system in memory that keeps the promises of POSIX and no more. Content is durable after the file's sync. A new,
 * changed or removed name is durable after the sync of its folder. A power loss decides each of the others separately.
 *
 * Invariant: stored bytes never change in place, so copies of the file system share them.
 */
import { basename, dirname } from "node:path";
import type { Prng } from "../../../src/core/prng.ts";

const empty: Uint8Array = new Uint8Array(0);

export class File {
  bytes = empty;
  synced = empty;
  /** What the page cache shows in place of `bytes`, after the disk has stored a write wrongly. */
  cached: Uint8Array | null = null;
  /** A sync has failed, so the system has dropped the dirty pages, and no later sync saves them. */
  syncFailed = false;
  /** When the simulator damaged the content. */
  damagedUs: number | null = null;
  /** The damage makes reads fail. */
  unreadable = false;
  modifiedUs = 0;
}

export class Directory {
  readonly names = new Map<string, Entry>();
  synced = new Map<string, Entry>();
}

export type Entry = File | Directory;

export function systemError(code: string, syscall: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${syscall} '${path}'`), { code, syscall });
}

export class FileSystem {
  freeBytes = Number.POSITIVE_INFINITY;
  readonly locks = new Set<string>();

  constructor(private root = new Directory()) {}

  find(path: string): Entry | undefined {
    let entry: Entry | undefined = this.root;
    for (const name of path.split("/")) {
      if (name !== "") entry = entry instanceof Directory ? entry.names.get(name) : undefined;
    }
    return entry;
  }

  directory(path: string, syscall: string): Directory {
    const entry = this.find(path);
    if (entry instanceof Directory) return entry;
    throw systemError(entry === undefined ? "ENOENT" : "ENOTDIR", syscall, path);
  }

  create<T extends Entry>(path: string, entry: T): T {
    const { names } = this.directory(dirname(path), "open");
    if (names.has(basename(path))) throw systemError("EEXIST", "open", path);
    if (this.freeBytes === 0) throw systemError("ENOSPC", "open", path);
    names.set(basename(path), entry);
    return entry;
  }

  /** @returns The first folder that it had to create. */
  makeFolder(path: string): string | undefined {
    if (this.find(path) instanceof Directory) return undefined;
    const first = this.makeFolder(dirname(path));
    this.create(path, new Directory());
    return first ?? path;
  }

  /** @returns The number of bytes that fitted. */
  write(file: File, bytes: Uint8Array, at: number): number {
    if (this.freeBytes === 0) throw systemError("ENOSPC", "write", "");
    const length = Math.min(bytes.length, this.freeBytes);
    const content = new Uint8Array(Math.max(file.bytes.length, at + length));
    content.set(file.bytes);
    content.set(bytes.subarray(0, length), at);
    this.freeBytes -= content.length - file.bytes.length;
    file.bytes = content;
    return length;
  }

  sync(entry: Entry): void {
    if (entry instanceof Directory) entry.synced = new Map(entry.names);
    else if (!entry.syncFailed) entry.synced = entry.bytes;
  }

  rename(from: string, to: string): void {
    const entry = this.find(from);
    if (entry === undefined) throw systemError("ENOENT", "rename", from);
    const target = this.directory(dirname(to), "rename");
    this.directory(dirname(from), "rename").names.delete(basename(from));
    target.names.set(basename(to), entry);
  }

  remove(path: string): void {
    const entry = this.find(path);
    if (entry === undefined) return;
    if (entry instanceof File) this.freeBytes += entry.bytes.length;
    else if (entry.names.size > 0) throw systemError("ENOTEMPTY", "rmdir", path);
    this.directory(dirname(path), "unlink").names.delete(basename(path));
  }

  /** Removes a file or a whole folder, durably. */
  destroy(path: string): void {
    if (this.find(path) === undefined) return;
    const { names, synced } = this.directory(dirname(path), "unlink");
    names.delete(basename(path));
    synced.delete(basename(path));
  }

  /** The paths of all files at or below this one. */
  filesBelow(path: string): string[] {
    const entry = this.find(path);
    if (!(entry instanceof Directory)) return entry === undefined ? [] : [path];
    return [...entry.names.keys()].flatMap((name) => this.filesBelow(`${path}/${name}`));
  }

  losePower(random: Prng): void {
    this.root = this.afterPowerLoss(random).root;
  }

  /** What a power loss now could leave. */
  afterPowerLoss(random: Prng): FileSystem {
    const share = random.below(3) / 2;
    const survivor = (entry: Entry): Entry => {
      if (entry instanceof Directory) {
        return copyDirectory(entry, (now, synced) => {
          const kept = now === synced || random.chance(share) ? now : synced;
          return kept && survivor(kept);
        });
      }
      const bytes = entry.bytes === entry.synced ? entry.bytes : torn(entry, random);
      return Object.assign(new File(), entry, {
        bytes,
        synced: bytes,
        cached: null,
        syncFailed: false,
      });
    };
    return new FileSystem(survivor(this.root) as Directory);
  }

  /** For reading: only the undamaged files that every power loss would leave whole. */
  dependable(): FileSystem {
    const isWhole = (file: Entry | undefined): boolean =>
      file instanceof File && file.damagedUs === null && file.bytes === file.synced;
    const keep = (now?: Entry, synced?: Entry): Entry | undefined => {
      if (now instanceof Directory) return now === synced ? copyDirectory(now, keep) : undefined;
      return isWhole(now) && isWhole(synced) ? synced : undefined;
    };
    return new FileSystem(copyDirectory(this.root, keep));
  }
}

function copyDirectory(
  { names, synced }: Directory,
  choose: (now?: Entry, synced?: Entry) => Entry | undefined,
): Directory {
  const copy = new Directory();
  for (const name of new Set([...names.keys(), ...synced.keys()])) {
    const entry = choose(names.get(name), synced.get(name));
    if (entry !== undefined) copy.names.set(name, entry);
  }
  copy.synced = new Map(copy.names);
  return copy;
}

/** The old content, the new one, a part of it, or its full size with zeros at the end. */
function torn({ bytes, synced }: File, random: Prng): Uint8Array {
  const cut = random.range(synced.length, bytes.length);
  const fate = random.below(4);
  if (fate < 2) return fate === 0 ? synced : bytes;
  return fate === 2 ? bytes.subarray(0, cut) : bytes.slice().fill(0, cut);
}
