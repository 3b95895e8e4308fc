/**
 * Brings back what a backup has lost, as far as the ledger still has it.
 *
 * Invariant: a file is stored only once its checksums are known to fit the files around it.
 */
import { u128Equal } from "../core/u128.ts";
import { BackupError } from "./backup-error.ts";
import { BaseBlocks } from "./base-blocks.ts";
import { type Base, readBase, storeBase } from "./bases.ts";
import type { Catalog } from "./catalog.ts";
import { checksumAt, Diverged } from "./continuity.ts";
import { SegmentWriter } from "./log-files.ts";
import { LogReader } from "./log-reader.ts";
import type { StoredMoment } from "./names.ts";
import { packSize } from "./packs.ts";
import { CopyFailure } from "./remote-checkpoint.ts";
import type { BackupLink } from "./replicas.ts";
import type { Hole } from "./runs.ts";

/**
 * Copies the ops of a hole again.
 * @param checksum - That of the hole's last op.
 * @returns The bytes written; 0 if the replica does not have these ops.
 * @throws {CopyFailure} or {BackupError}
 */
export async function refill(
  catalog: Catalog,
  link: BackupLink,
  hole: Hole,
  checksum: Uint32Array,
): Promise<number> {
  const reader = new LogReader(
    catalog,
    hole.after,
    await checksumAt(catalog, hole.after),
    hole.last,
  );
  // A replica's spool and journal limit their number.
  const writers = [new SegmentWriter(catalog)];
  let bytes = 0;
  try {
    for (;;) {
      const part = await reader.read(link);
      if (part === "gone") return 0;
      if (part === null || part.isEmpty)
        throw new CopyFailure(part === null ? link.trouble : "it is busy or behind");
      if (part.last === null) continue;
      if (writers.at(-1)!.isFull) writers.push(new SegmentWriter(catalog));
      await writers.at(-1)!.append(part.prepares, part.first, part.last);
      bytes += part.prepares.length;
      if (part.last.op < hole.last) continue;
      if (!u128Equal(part.last.checksum, 0, checksum, 0)) return 0;
      for (const writer of writers) await writer.close();
      return bytes;
    }
  } catch (error) {
    // Whether the cluster is still the backup's is judged at the log's head.
    if (error instanceof Diverged) return 0;
    throw error;
  } finally {
    for (const writer of writers) await writer.discard();
  }
}

/**
 * Stores a base again with the blocks of a newer one in place of its lost packs. All bases share the packs of rows, so
 * one damaged pack would otherwise cost every earlier moment.
 * @returns Whether `file` has been replaced, and can be removed.
 */
export async function mendBase(
  catalog: Catalog,
  file: StoredMoment,
  newer: Base,
): Promise<boolean> {
  const { folder, identity, packs, damaged } = catalog;
  let base: Base;
  try {
    base = await readBase(folder, identity, file);
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
  const sound = base.packs.filter(
    ({ digest, blocks }) => packs.get(digest) === packSize(blocks) && !damaged.has(digest),
  );
  const uses = await (await BaseBlocks.open(catalog, [...newer.packs, ...sound])).cover(base.state);
  if (typeof uses === "string") return false;
  return (await storeBase(folder, identity, { ...base, packs: uses })).name !== file.name;
}
