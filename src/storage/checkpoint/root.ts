/**
 * The root: the storage's words in the superblock. It refers to the manifest and carries its BLAKE3 digest, so two
 * replicas whose digests agree have the same state in the same blocks.
 *
 *   word 0 magic   1 version   2 op   4 block size   5 manifest: bytes, blocks, first reference
 *   16 digest      24 level    25 changedPagesMax
 *
 * At level 1, words 24 and 25 are zero. The level keeps its place at every later level, so that a release can name
 * a level that it does not support.
 */
import { blake3 } from "@noble/hashes/blake3.js";
import { assert } from "../../core/assert.ts";
import { type FormatSettings, formatSettings, levelFirst } from "../../core/format-level.ts";
import { blockSize } from "../../core/limits.ts";
import { u64WriteNumber } from "../../core/u128.ts";
import { refWords, rootWords } from "../format.ts";
import type { CheckpointState } from "./checkpoint-state.ts";
import type { ChainEntry } from "./manifest.ts";

/** "PCST", little-endian. */
export const rootMagic = 0x5453_4350;
const digestAt = 16;
const digestWords = 8;
const levelAt = 24;
const changedPagesAt = 25;

export function encodeRoot(state: CheckpointState, target: Uint32Array, at: number): void {
  assert(target.length >= at + rootWords, "the root fits the target");
  const manifest = state.manifest;
  target.fill(0, at, at + rootWords);
  target[at] = rootMagic;
  const { level, changedPagesMax } = state.settings;
  target[at + 1] = level.rootVersion;
  if (level !== levelFirst) target[at + levelAt] = level.number;
  target[at + changedPagesAt] = changedPagesMax;
  u64WriteNumber(target, at + 2, state.op);
  target[at + 4] = blockSize;
  target[at + 5] = manifest.length;
  target[at + 6] = manifest.blocks;
  target.set(manifest.head(), at + 7);
  const content = new Uint8Array(manifest.words.buffer, manifest.words.byteOffset, manifest.length);
  const digest = blake3(content);
  for (let word = 0; word < digestWords; word += 1) {
    target[at + digestAt + word] =
      (digest[word * 4]! |
        (digest[word * 4 + 1]! << 8) |
        (digest[word * 4 + 2]! << 16) |
        (digest[word * 4 + 3]! << 24)) >>>
      0;
  }
}

export function rootIsEmpty(root: Uint32Array): boolean {
  for (let word = 0; word < rootWords; word += 1) {
    if (root[word] !== 0) return false;
  }
  return true;
}

/** The level of the checkpoint with the root at root[at …), which may be empty. This release may not support it. */
export function rootLevel(root: Uint32Array, at = 0): number {
  return root[at + levelAt] || levelFirst.number;
}

/** The settings of that checkpoint. Null if this release cannot run them. */
export function rootSettings(root: Uint32Array, at = 0): FormatSettings | null {
  return formatSettings(rootLevel(root, at), root[at + changedPagesAt]!);
}

export interface RootEntry extends ChainEntry {
  readonly settings: FormatSettings;
}

/** The manifest's place, or a sentence saying why this root cannot be used. */
export function decodeRoot(root: Uint32Array): RootEntry | string {
  if (root[0] !== rootMagic)
    return "the superblock does not refer to a storage checkpoint: this is a bug; keep a copy of the data file and the log.";
  const settings = rootSettings(root);
  if (settings === null) {
    return `the checkpoint has format level ${rootLevel(root)}, which this release does not support: start the version that wrote it.`;
  }
  const { rootVersion } = settings.level;
  if (root[1] !== rootVersion) {
    return `the checkpoint has format version ${root[1]}; this release reads ${rootVersion}: start the version that wrote it.`;
  }
  if (root[4] !== blockSize) {
    return `the grid has blocks of ${root[4]} bytes; this release reads blocks of ${blockSize}: start the version that wrote it.`;
  }
  return { length: root[5]!, blocks: root[6]!, head: root.slice(7, 7 + refWords), settings };
}

/** No grid needs a larger manifest, so a peer's root that names one is rejected. Bytes. */
const manifestBytesMax = 256 * 1024 * 1024;

/** Whether a root from another replica is usable. Checks only the root itself, not its blocks. */
export function rootIsSound(root: Uint32Array): boolean {
  const entry = decodeRoot(root);
  if (typeof entry === "string") return false;
  return entry.length <= manifestBytesMax && entry.blocks * blockSize <= 2 * manifestBytesMax;
}

/** The digest as 64 hexadecimal digits, for operators to compare. */
export function rootDigest(root: Uint32Array, at: number): string {
  let text = "";
  for (let word = 0; word < digestWords; word += 1) {
    const value = root[at + digestAt + word]!;
    for (let byte = 0; byte < 4; byte += 1) {
      text += ((value >>> (8 * byte)) & 0xff).toString(16).padStart(2, "0");
    }
  }
  return text;
}
