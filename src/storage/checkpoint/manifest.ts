/**
 * The manifest: the content of a checkpoint as references. The root (root.ts) refers to it from the superblock, and
 * names the format level by which it is read.
 *
 *   version, op, numbers of append tables, paged tables and trailers
 *   per table: id, row size, rows, number of index blocks, the index blocks. Before those, an append table has
 *     its partial block and, at a level that packs rows, the number of full sheets in it
 *   the sorted indexes (runs/index-manifest.ts)
 *   per trailer, and for the free set: bytes, blocks, first block
 */

import { assert } from "../../core/assert.ts";
import type { FormatLevel } from "../../core/format-level.ts";
import { indexRefs, refWords, sheetsMaxAt, tablesAt } from "../format.ts";
import type { Chain } from "../grid/chain.ts";
import {
  decodeConstants,
  decodeIndexes,
  encodeIndexes,
  type RunEntry,
} from "../runs/index-manifest.ts";
import { type RunConstants, runConstantsDefault } from "../runs/options.ts";
import { pageIndexRefs } from "../tables/page-refs.ts";
import {
  AppendPart,
  type CheckpointState,
  type PagedPart,
  trailersMax,
} from "./checkpoint-state.ts";
import { ManifestWords } from "./manifest-words.ts";

const noWords = new Uint32Array(0);

/** The size in words of the manifest for `state`. */
export function manifestWords(state: CheckpointState): number {
  return encode(state, noWords);
}

/** Fills the manifest's chain, which was sized by `manifestWords`. */
export function encodeManifest(state: CheckpointState): void {
  const words = encode(state, state.manifest.words);
  assert(words * 4 === state.manifest.length, "the manifest is as long as announced");
}

function encode(state: CheckpointState, target: Uint32Array): number {
  const words = new ManifestWords(target, state.settings.level);
  const { append, paged } = tablesAt(words.level, state);
  words.put(words.level.manifestVersion);
  words.put64(state.op);
  words.putAll([append.length, paged.length, state.trailerCount]);
  for (const part of [...append, ...paged]) encodeTable(words, part);
  encodeIndexes(words, state.indexes);
  for (const chain of [...state.trailers.slice(0, state.trailerCount), state.freeSet]) {
    words.put(chain.length);
    words.put(chain.blocks);
    words.putAll(chain.head());
  }
  return words.at;
}

function encodeTable(words: ManifestWords, part: AppendPart | PagedPart): void {
  words.put(part.id);
  words.put(part.rowSize);
  words.putRow(part.rows);
  words.put(part.indexRefs.length);
  if (part instanceof AppendPart) {
    words.putAll(part.tailRef);
    if (words.level.packsRows) words.put(part.fullSheets - part.sheets);
  }
  const ref = new Uint32Array(refWords);
  for (let index = 0; index < part.indexRefs.length; index += 1) {
    part.indexRefs.copy(index, ref, 0);
    words.putAll(ref);
  }
}

/** Where a chain's content is found: decoded before the chain is read. */
export interface ChainEntry {
  readonly length: number;
  readonly blocks: number;
  readonly head: Uint32Array;
}

/** The chains and run metadata that the manifest refers to. They are read separately. */
export interface ManifestEntries {
  /** The trailers and, last, the free set. */
  readonly chains: readonly ChainEntry[];
  readonly runs: readonly RunEntry[];
}

const otherFormat =
  "the checkpoint's manifest does not have the format that this release reads; start the " +
  "version that wrote it.";

function wordsOf(chain: Chain, level: FormatLevel): ManifestWords {
  return new ManifestWords(chain.words.subarray(0, chain.length / 4), level);
}

/** Copies the manifest's numbers and references into `state`. Returns a sentence if the manifest is unusable. */
export function decodeManifest(state: CheckpointState): ManifestEntries | string {
  const words = wordsOf(state.manifest, state.settings.level);
  if (words.get() !== words.level.manifestVersion) return otherFormat;
  state.op = words.get64();
  const { append, paged } = tablesAt(words.level, state);
  if (words.get() !== append.length || words.get() !== paged.length) return otherFormat;
  const trailers = words.get();
  if (trailers > trailersMax) return otherFormat;
  state.trailerCount = trailers;
  for (const part of append) {
    if (!decodeTable(words, part)) return otherFormat;
    if (part.indexRefs.length !== Math.ceil(part.sheets / indexRefs)) return otherFormat;
    if ((part.tailRows === 0) !== (part.tailRef[0] === 0)) return otherFormat;
  }
  for (const part of paged) {
    if (!decodeTable(words, part)) return otherFormat;
    if (part.indexRefs.length !== Math.ceil(part.pages / pageIndexRefs(words.level)))
      return otherFormat;
  }
  const runs: RunEntry[] = [];
  const decoded = decodeIndexes(words, state.indexes, state.op, state.position, runs);
  if (decoded !== true) return decoded === false ? otherFormat : decoded;
  const chains = Array.from({ length: trailers + 1 }, () => ({
    length: words.get(),
    blocks: words.get(),
    head: words.getRef(),
  }));
  return words.left === 0 ? { chains, runs } : otherFormat;
}

function decodeTable(words: ManifestWords, part: AppendPart | PagedPart): boolean {
  if (words.get() !== part.id || words.get() !== part.rowSize) return false;
  part.rows = words.getRow();
  const indexBlocks = words.get();
  if (part instanceof AppendPart) {
    part.tailRef.set(words.getRef());
    const open = words.level.packsRows ? words.get() : 0;
    if (open > Math.min(part.fullSheets, sheetsMaxAt(words.level, part) - 1)) return false;
    part.sheets = part.fullSheets - open;
  }
  for (let index = 0; index < indexBlocks; index += 1) {
    const ref = words.getRef();
    // This also ends the loop at the end of the manifest, however many blocks it claims.
    if (ref[0] === 0) return false;
    part.indexRefs.push(ref[0]!, ref, 1);
  }
  return !words.overrun;
}

/**
 * The constants with which the indexes of a checkpoint were written, from its manifest's chain; null when it has
 * another format. Tools use it to read files that this server would not open.
 */
export function manifestConstants(chain: Chain, level: FormatLevel): RunConstants | null {
  const words = wordsOf(chain, level);
  if (words.get() !== level.manifestVersion) return null;
  words.get64();
  const appendTables = words.get();
  const tables = appendTables + words.get();
  words.get();
  for (let table = 0; table < tables && !words.overrun; table += 1) {
    words.at += 2 + level.rowNumberWords;
    const refs = words.get() + (table < appendTables ? 1 : 0);
    words.at += refs * refWords + (table < appendTables && level.packsRows ? 1 : 0);
  }
  const constants = decodeConstants(words);
  const { barOps, cutRows, blockEntriesShort, blockEntriesLong } = constants;
  const most = runConstantsDefault;
  const possible =
    [barOps, cutRows, blockEntriesShort, blockEntriesLong].every((value) => value > 0) &&
    blockEntriesShort <= most.blockEntriesShort &&
    blockEntriesLong <= most.blockEntriesLong;
  return possible && !words.overrun ? constants : null;
}
