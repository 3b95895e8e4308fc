/**
 * Proves that a base is whole without restoring it: its packs match their digests, and hold the very block for every
 * reference of its checkpoint.
 */

import { join } from "node:path";
import { damagedFile } from "./backup-error.ts";
import { BaseBlocks } from "./base-blocks.ts";
import { type Base, readBase } from "./bases.ts";
import type { Catalog } from "./catalog.ts";
import type { StoredMoment } from "./names.ts";
import { readPack } from "./packs.ts";

export interface CheckedBase extends Base {
  readonly addressMax: number;
}

/**
 * @param onPack - Called before each pack. Returns false to skip reading all of it, because that was done already.
 * @throws {BackupError}
 */
export async function checkBase(
  { folder, identity }: Catalog,
  file: StoredMoment,
  onPack: (digest: string, done: number, all: number) => boolean,
): Promise<CheckedBase> {
  const base = await readBase(folder, identity, file);
  const { packs } = base;
  for (const [number, pack] of packs.entries()) {
    if (onPack(pack.digest, number, packs.length)) await readPack(folder, pack);
  }
  const blocks = await BaseBlocks.open({ folder, identity }, packs);
  const fault = await blocks.cover(base.state);
  if (typeof fault === "string")
    throw damagedFile(join(folder.path, file.name), `is incomplete: ${fault}`);
  return { ...base, addressMax: blocks.addressMax };
}
