/**
 * Proves that a base is whole without restoring it: its packs match their digests, and hold the very block for every
 * reference of its checkpoint.
 */
import { join } from "node:path";
import { blockSize } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { U128Map } from "../core/u128-map.ts";
import { refWords } from "../storage/format.ts";
import { damagedFile } from "./backup-error.ts";
import { type Base, readBase } from "./bases.ts";
import type { Catalog } from "./catalog.ts";
import { type Visitor, walkCheckpoint } from "./checkpoint-walk.ts";
import { formatOf } from "./identity.ts";
import { packName, type StoredMoment } from "./names.ts";
import { isUsed, packBlocksMax, packSize, readPack, readPackIndex } from "./packs.ts";
import { readPart } from "./stored-files.ts";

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
  /** By address, in the first word of the key. */
  const places = new U128Map(packs.reduce((sum, { blocks }) => sum + blocks, 0));
  const key = new Uint32Array(4);
  const indexes: Uint32Array[] = [];
  let addressMax = 0;
  for (const [number, pack] of packs.entries()) {
    if (onPack(pack.digest, number, packs.length)) await readPack(folder, pack);
    const refs = await readPackIndex(folder, pack.digest, packSize(pack.blocks));
    if (refs === null)
      throw damagedFile(join(folder.path, packName(pack.digest)), "has a damaged index");
    indexes.push(refs);
    for (let block = 0; block < pack.blocks; block += 1) {
      if (!isUsed(pack, block)) continue;
      key[0] = refs[block * refWords]!;
      // A restore writes the blocks in the same order, so the last one at an address counts.
      places.set(key, 0, number * packBlocksMax + block);
      addressMax = Math.max(addressMax, key[0]);
    }
  }
  const placeOf = (address: number) => {
    const place = places.get(key.fill(address, 0, 1), 0);
    return place === -1
      ? null
      : { pack: Math.floor(place / packBlocksMax), block: place % packBlocksMax };
  };
  let lacking: string | null = null;
  const visitor: Visitor = {
    roundMax: Number.POSITIVE_INFINITY,
    async fetch(reads) {
      for (const { address, target } of reads) {
        const place = placeOf(address);
        if (place === null) return `its packs lack block ${address}`;
        const name = packName(packs[place.pack]!.digest);
        target.set(
          (
            await readPart(
              folder,
              name,
              packSize(packBlocksMax),
              place.block * blockSize,
              blockSize,
            )
          ).bytes,
        );
      }
      return null;
    },
    wants({ ref }) {
      const place = placeOf(ref[0]!);
      const found =
        place !== null && u128Equal(indexes[place.pack]!, place.block * refWords + 1, ref, 1);
      if (!found) lacking ??= `its packs lack block ${ref[0]}`;
      return false;
    },
  };
  const fault = (await walkCheckpoint(formatOf(identity), base.state, visitor)) ?? lacking;
  if (fault !== null) throw damagedFile(join(folder.path, file.name), `is incomplete: ${fault}`);
  return { ...base, addressMax };
}
