/** Finds the blocks of a stored base by their address, for a walk over its checkpoint. */
import { join } from "node:path";
import { blockSize } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { U128Map } from "../core/u128-map.ts";
import { refWords } from "../storage/format.ts";
import type { Memory } from "../wal/headers.ts";
import { damagedFile } from "./backup-error.ts";
import { type BlockRead, walkCheckpoint } from "./checkpoint-walk.ts";
import { type Backup, formatOf } from "./identity.ts";
import { packName } from "./names.ts";
import {
  isUsed,
  markUsed,
  newPackUse,
  type PackUse,
  packBlocksMax,
  packSize,
  readPackIndex,
} from "./packs.ts";
import { readStoredPart } from "./stored-files.ts";

export class BaseBlocks {
  readonly roundMax = Number.POSITIVE_INFINITY;
  addressMax = 0;
  /** By address, in the first word of the key. */
  private readonly places: U128Map;
  private readonly key = new Uint32Array(4);
  private readonly indexes: Uint32Array[] = [];

  private constructor(
    private readonly backup: Backup,
    private readonly packs: readonly PackUse[],
  ) {
    this.places = new U128Map(packs.reduce((sum, { blocks }) => sum + blocks, 0));
  }

  /**
   * A restore writes the blocks in the order of their packs, so the last one at an address counts.
   * @throws {BackupError}
   */
  static async open(backup: Backup, packs: readonly PackUse[]): Promise<BaseBlocks> {
    const { folder } = backup;
    const blocks = new BaseBlocks(backup, packs);
    for (const pack of packs) {
      const { digest } = pack;
      const refs = await readPackIndex(folder, digest, packSize(pack.blocks));
      if (refs === null)
        throw damagedFile(join(folder.path, packName(digest)), "has a damaged index", digest);
      blocks.add(pack, refs);
    }
    return blocks;
  }

  private add(pack: PackUse, refs: Uint32Array): void {
    const { key, indexes } = this;
    for (let block = 0; block < pack.blocks; block += 1) {
      if (!isUsed(pack, block)) continue;
      key[0] = refs[block * refWords]!;
      this.places.set(key, 0, indexes.length * packBlocksMax + block);
      this.addressMax = Math.max(this.addressMax, key[0]);
    }
    indexes.push(refs);
  }

  private placeOf(address: number): { pack: number; block: number } | null {
    const place = this.places.get(this.key.fill(address, 0, 1), 0);
    return place === -1
      ? null
      : { pack: Math.floor(place / packBlocksMax), block: place % packBlocksMax };
  }

  readonly fetch = async (reads: readonly BlockRead[]): Promise<string | null> => {
    for (const { address, target } of reads) {
      const place = this.placeOf(address);
      if (place === null) return `its packs lack block ${address}`;
      const { digest } = this.packs[place.pack]!;
      const file = { name: packName(digest), digest };
      const at = place.block * blockSize;
      const sizeMax = packSize(packBlocksMax);
      target.set((await readStoredPart(this.backup.folder, file, sizeMax, at, blockSize)).bytes);
    }
    return null;
  };

  /** The very block for every reference of a checkpoint, or a clause that says what is lacking. */
  async cover(state: Memory): Promise<PackUse[] | string> {
    const uses = this.packs.map(({ digest, blocks }) => newPackUse(digest, blocks));
    let lacking: string | null = null;
    const failure = await walkCheckpoint(formatOf(this.backup.identity), state, {
      roundMax: this.roundMax,
      fetch: this.fetch,
      wants: ({ ref }) => {
        const place = this.placeOf(ref[0]!);
        if (
          place !== null &&
          u128Equal(this.indexes[place.pack]!, place.block * refWords + 1, ref, 1)
        ) {
          markUsed(uses[place.pack]!, place.block);
        } else lacking ??= `its packs lack block ${ref[0]}`;
        return false;
      },
    });
    return failure ?? lacking ?? uses.filter(({ used }) => used.some((bits) => bits !== 0));
  }
}
