/**
 * A pack is a file of up to 1,024 grid blocks:
 *
 *   blocks │ index: the reference (address, checksum) of each │ SHA-256 of the index
 *
 * The index has its own digest, so that a later backup learns which blocks it need not copy without reading them.
 */

import { join } from "node:path";
import { blockSize } from "../core/limits.ts";
import { refWords } from "../storage/format.ts";
import { damagedFile } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { packName } from "./names.ts";
import { NewFile, readStored, readStoredPart, sha256 } from "./stored-files.ts";

export const packBlocksMax = 1024;

const refSize = refWords * 4;
const digestSize = 32;

export function packSize(blocks: number): number {
  return blocks * (blockSize + refSize) + digestSize;
}

/** The blocks of one pack that a base uses. */
export interface PackUse {
  readonly digest: string;
  readonly blocks: number;
  /** Bit i: block i is used. */
  readonly used: Uint8Array;
}

export function newPackUse(digest: string, blocks: number): PackUse {
  return { digest, blocks, used: new Uint8Array(Math.ceil(blocks / 8)) };
}

export function markUsed({ used }: PackUse, block: number): void {
  used[block >>> 3]! |= 1 << (block & 7);
}

export function isUsed({ used }: PackUse, block: number): boolean {
  return (used[block >>> 3]! & (1 << (block & 7))) !== 0;
}

/** Collects blocks, and starts a new pack whenever one is full. */
export class PackWriter {
  /** The finished packs. All their blocks count as used. */
  readonly packs: PackUse[] = [];
  private file: NewFile | null = null;
  private readonly index = new Uint32Array(packBlocksMax * refWords);
  private count = 0;
  private readonly waiting: { readonly ref: Uint32Array; readonly block: Uint8Array }[] = [];
  private readonly spare: Uint8Array[] = [];

  constructor(
    private readonly folder: Folder,
    private readonly onWritten: (bytes: number) => void,
  ) {}

  /** Copies both. The caller limits how many wait for `flush`. */
  add(ref: Uint32Array, block: Uint8Array): void {
    const copy = this.spare.pop() ?? new Uint8Array(blockSize);
    copy.set(block);
    this.waiting.push({ ref: ref.slice(), block: copy });
  }

  /** One call at a time. */
  async flush(): Promise<void> {
    while (this.waiting.length > 0) {
      const taken = this.waiting.splice(0, packBlocksMax - this.count);
      for (const { ref } of taken) {
        this.index.set(ref, this.count * refWords);
        this.count += 1;
      }
      this.file ??= await NewFile.create(this.folder);
      for (const { block } of taken) {
        await this.file.append(block);
        this.spare.push(block);
      }
      this.onWritten(taken.length * blockSize);
      if (this.count === packBlocksMax) await this.publish();
    }
  }

  async finish(): Promise<void> {
    await this.flush();
    await this.publish();
  }

  async discard(): Promise<void> {
    await this.file?.discard();
  }

  private async publish(): Promise<void> {
    const { file, count } = this;
    if (file === null) return;
    const index = new Uint8Array(this.index.buffer, 0, count * refSize);
    await file.append(Buffer.concat([index, sha256(index)]));
    const pack = newPackUse((await file.publish(packName)).digest, count);
    for (let block = 0; block < count; block += 1) markUsed(pack, block);
    this.packs.push(pack);
    this.file = null;
    this.count = 0;
  }
}

/** The references of a pack with this file size, or null if its size or its index is wrong. */
export async function readPackIndex(
  folder: Folder,
  digest: string,
  size: number,
): Promise<Uint32Array | null> {
  const blocks = (size - digestSize) / (blockSize + refSize);
  if (!Number.isInteger(blocks) || blocks < 1 || blocks > packBlocksMax) return null;
  const length = blocks * refSize;
  const file = { name: packName(digest), digest };
  const { bytes, words } = await readStoredPart(folder, file, size, blocks * blockSize);
  const intact = sha256(bytes.subarray(0, length)).equals(bytes.subarray(length));
  return intact ? words.subarray(0, length / 4) : null;
}

export interface PackedBlock {
  readonly address: number;
  readonly bytes: Uint8Array;
}

/** Reads and verifies a whole pack, and returns the blocks that the base uses. */
export async function readPack(folder: Folder, pack: PackUse): Promise<PackedBlock[]> {
  const file = { name: packName(pack.digest), digest: pack.digest };
  const { bytes, words } = await readStored(folder, file, packSize(packBlocksMax));
  const misfit = (): Error => damagedFile(join(folder.path, file.name), "does not fit its base");
  if (bytes.length !== packSize(pack.blocks)) throw misfit();
  const blocks: PackedBlock[] = [];
  for (let block = 0; block < pack.blocks; block += 1) {
    if (!isUsed(pack, block)) continue;
    const address = words[(pack.blocks * blockSize) / 4 + block * refWords]!;
    if (address === 0) throw misfit();
    blocks.push({ address, bytes: bytes.subarray(block * blockSize, (block + 1) * blockSize) });
  }
  return blocks;
}
