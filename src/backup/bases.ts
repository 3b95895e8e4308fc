/**
 * A base is a checkpoint from which a restore replays the log. Its file holds the checkpoint state, and says which
 * blocks of which packs belong to it. Bases share the packs of blocks that have not changed.
 *
 * Bases are not joined, and a survey reads all of them. Without `--keep`, its time grows with the square of their
 * number.
 */

import { join } from "node:path";
import { formatLevel } from "../core/format-level.ts";
import { checkpointStateSize, headerSize } from "../core/limits.ts";
import { checkpointStateFault, checkpointStateOp } from "../wal/checkpoint-state.ts";
import type { FormatOptions } from "../wal/data-file.ts";
import { type Memory, scratchMemory, writeRootPrepare } from "../wal/headers.ts";
import { BackupError, damagedFile } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import {
  checkIdentity,
  formatOf,
  type Identity,
  identityDifference,
  parseJson,
} from "./identity.ts";
import { backupIdOf, baseName, type Moment, type Stored, type StoredMoment } from "./names.ts";
import { type PackUse, packBlocksMax } from "./packs.ts";
import { momentOf } from "./prepares.ts";
import { hexBytes, hexOf, readStored, storeText } from "./stored-files.ts";

/** Enough for the packs of 40 TiB. Bytes. */
const baseSizeMax = 256 * 2 ** 20;

export interface Base extends Moment {
  /** The checkpoint state. It begins with the header of the prepare of `op`. */
  readonly state: Memory;
  /** See `FormatOptions.levelMax`. */
  readonly levelMax: number;
  /** See `levelMaxAskedBit`. */
  readonly levelMaxAsked?: boolean | undefined;
  readonly packs: readonly PackUse[];
}

/** Null, or what is wrong with a checkpoint state, as a phrase that follows "the checkpoint". */
export function stateFault(state: Memory, format: FormatOptions): string | null {
  if (checkpointStateOp(state.words, 0) !== 0) return checkpointStateFault(state, 0, format);
  const first = scratchMemory(checkpointStateSize);
  writeRootPrepare(first, 0, format);
  first.bytes.fill(0, headerSize);
  return Buffer.compare(first.bytes, state.bytes) === 0 ? null : "is not that of a new file";
}

/** @throws {BackupError} if no restore would read a file of that size. */
export async function storeBase(
  folder: Folder,
  identity: Identity,
  base: Base,
  sizeMax = baseSizeMax,
): Promise<Stored> {
  const content = {
    identity,
    levelMax: base.levelMax,
    levelMaxAsked: base.levelMaxAsked || undefined,
    state: hexOf(base.state.bytes),
    packs: base.packs.map(({ digest, blocks, used }) => ({ digest, blocks, used: hexOf(used) })),
  };
  const text = `${JSON.stringify(content, null, 1)}\n`;
  if (text.length > sizeMax) {
    throw new BackupError(
      "the ledger is too large for a backup, which holds about 40 TiB; copy the data file of a stopped replica instead.",
    );
  }
  return storeText(folder, text, (digest) => baseName(identity.backupId, base, digest));
}

/** @throws {BackupError} */
export async function readBase(
  folder: Folder,
  identity: Identity,
  file: StoredMoment,
): Promise<Base> {
  const path = join(folder.path, file.name);
  const value = parseJson((await readStored(folder, file, baseSizeMax)).bytes);
  const fields = (value ?? {}) as Record<string, unknown>;
  const own = checkIdentity(fields["identity"]);
  const difference = own === null ? null : identityDifference(identity, own);
  if (difference !== null) throw damagedFile(path, `is from another backup: it ${difference}`);
  const base = own === null ? null : parseBase(fields, formatOf(identity));
  if (base === null) throw damagedFile(path, "is not a base that this release can read");
  if (base.op !== file.op || base.time !== file.time || own?.backupId !== backupIdOf(file))
    throw damagedFile(path, "was renamed");
  return base;
}

/** Null if the base cannot be read. */
export async function identityOfBase(folder: Folder, file: Stored): Promise<Identity | null> {
  try {
    const identity = checkIdentity(
      Object(parseJson((await readStored(folder, file, baseSizeMax)).bytes)).identity,
    );
    return identity?.backupId === backupIdOf(file) ? identity : null;
  } catch (error) {
    if (error instanceof BackupError && !error.isForbidden) return null;
    throw error;
  }
}

function parseBase(fields: Record<string, unknown>, format: FormatOptions): Base | null {
  const { levelMax, packs } = fields;
  const bytes = hexBytes(fields["state"], checkpointStateSize);
  if (bytes === null || !Array.isArray(packs) || typeof levelMax !== "number") return null;
  if (levelMax !== 0 && formatLevel(levelMax) === null) return null;
  const state = scratchMemory(checkpointStateSize);
  state.bytes.set(bytes);
  const uses = packs.map(checkPackUse);
  if (stateFault(state, format) !== null || !uses.every((use) => use !== null)) return null;
  const levelMaxAsked = fields["levelMaxAsked"] === true || undefined;
  return { ...momentOf(state.words), state, levelMax, levelMaxAsked, packs: uses };
}

function checkPackUse(value: unknown): PackUse | null {
  const { digest, blocks, used } = (value ?? {}) as Record<string, unknown>;
  if (typeof blocks !== "number" || !Number.isInteger(blocks)) return null;
  if (blocks < 1 || blocks > packBlocksMax || hexBytes(digest, 32) === null) return null;
  const bits = hexBytes(used, Math.ceil(blocks / 8));
  return bits === null ? null : { digest: digest as string, blocks, used: bits };
}
