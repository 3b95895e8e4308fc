/**
 * The manifest: the content of a checkpoint as references. The root (root.ts) refers to it from the superblock.
 */
import { assert } from "../../core/assert.ts";
import { levelFirst } from "../../core/format-level.ts";
import { u64ReadNumber, u64WriteNumber } from "../../core/u128.ts";
import { indexRefs, refWords } from "../format.ts";
import {
  decodeIndexes,
  encodeIndexes,
  indexesWords,
  type RunEntry,
} from "../runs/index-manifest.ts";
import { type RunConstants, runConstantsDefault } from "../runs/options.ts";
import type { RefList } from "../tables/ref-list.ts";
import type { Chain } from "./chain.ts";
import {
  type AppendPart,
  type CheckpointState,
  type PagedPart,
  trailersMax,
} from "./checkpoint-state.ts";

const manifestVersion = levelFirst.manifestVersion;
/** version, op, numbers of append tables, paged tables and trailers. */
const fixedWords = 6;
/** id, row size, rows, index blocks; then the index blocks' references. */
const tableWords = 4;
/** length in bytes, blocks, reference to the first block. */
const chainEntryWords = 2 + refWords;

/** The size in words of the manifest for `state`. */
export function manifestWords(state: CheckpointState): number {
  let words = fixedWords + (state.trailerCount + 1) * chainEntryWords;
  for (const part of state.append) {
    words += tableWords + refWords + part.indexRefs.length * refWords;
  }
  for (const part of state.paged) words += tableWords + part.indexRefs.length * refWords;
  return words + indexesWords(state.indexes);
}

/** Fills the manifest's chain, which was sized by `manifestWords`. */
export function encodeManifest(state: CheckpointState): void {
  const words = state.manifest.words;
  words[0] = manifestVersion;
  u64WriteNumber(words, 1, state.op);
  words[3] = state.append.length;
  words[4] = state.paged.length;
  words[5] = state.trailerCount;
  let at = fixedWords;
  for (const part of state.append) {
    words.set(part.tailRef, at + tableWords);
    at = encodeTable(words, at, part, refWords);
  }
  for (const part of state.paged) at = encodeTable(words, at, part, 0);
  at = encodeIndexes(words, at, state.indexes);
  for (let index = 0; index <= state.trailerCount; index += 1) {
    const chain = index < state.trailerCount ? state.trailers[index]! : state.freeSet;
    words[at] = chain.length;
    words[at + 1] = chain.blocks;
    chain.copyHead(words, at + 2);
    at += chainEntryWords;
  }
  assert(at * 4 === state.manifest.length, "the manifest is as long as announced");
}

function encodeTable(
  words: Uint32Array,
  at: number,
  part: AppendPart | PagedPart,
  extraWords: number,
): number {
  words[at] = part.id;
  words[at + 1] = part.rowSize;
  words[at + 2] = part.rows;
  words[at + 3] = part.indexRefs.length;
  let next = at + tableWords + extraWords;
  for (let index = 0; index < part.indexRefs.length; index += 1) {
    part.indexRefs.copy(index, words, next);
    next += refWords;
  }
  return next;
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

/** Copies the manifest's numbers and references into `state`. Returns a sentence if the manifest is unusable. */
export function decodeManifest(state: CheckpointState): ManifestEntries | string {
  const chain = state.manifest;
  const end = chain.length / 4;
  const words = chain.words.subarray(0, end);
  if (end < fixedWords || words[0] !== manifestVersion) return otherFormat;
  state.op = u64ReadNumber(words, 1);
  if (words[3] !== state.append.length || words[4] !== state.paged.length) return otherFormat;
  const trailers = words[5]!;
  if (trailers > trailersMax) return otherFormat;
  state.trailerCount = trailers;
  let at = fixedWords;
  for (const part of state.append) {
    if (at + tableWords + refWords > end) return otherFormat;
    part.tailRef.set(words.subarray(at + tableWords, at + tableWords + refWords));
    at = decodeTable(words, at, part, refWords);
    if (at < 0) return otherFormat;
    if (part.indexRefs.length !== Math.ceil(part.fullBlocks / indexRefs)) return otherFormat;
    if ((part.tailRows === 0) !== (part.tailRef[0] === 0)) return otherFormat;
  }
  for (const part of state.paged) {
    if (at + tableWords > end) return otherFormat;
    at = decodeTable(words, at, part, 0);
    if (at < 0) return otherFormat;
    if (part.indexRefs.length !== Math.ceil(part.pages / indexRefs)) return otherFormat;
  }
  const runs: RunEntry[] = [];
  const indexesEnd = decodeIndexes(words, at, state.indexes, state.op, state.position, runs);
  if (typeof indexesEnd === "string") return indexesEnd;
  if (indexesEnd < 0) return otherFormat;
  at = indexesEnd;
  if (at + (trailers + 1) * chainEntryWords !== end) return otherFormat;
  const chains: ChainEntry[] = [];
  for (let index = 0; index <= trailers; index += 1) {
    chains.push({
      length: words[at]!,
      blocks: words[at + 1]!,
      head: words.slice(at + 2, at + chainEntryWords),
    });
    at += chainEntryWords;
  }
  return { chains, runs };
}

/**
 * The constants with which the indexes of a checkpoint were written, from its manifest's chain; null when it has
 * another format. Tools use it to read files that this server would not open.
 */
export function manifestConstants(chain: Chain): RunConstants | null {
  const words = chain.words.subarray(0, chain.length / 4);
  if (words[0] !== manifestVersion) return null;
  const appendTables = words[3]!;
  const tables = appendTables + words[4]!;
  let at = fixedWords;
  for (let table = 0; table < tables && at < words.length; table += 1) {
    const extraWords = table < appendTables ? refWords : 0;
    at += tableWords + extraWords + words[at + 3]! * refWords;
  }
  const [barOps, cutRows, blockEntriesShort, blockEntriesLong] = words.subarray(at, at + 4);
  if (barOps === undefined || cutRows === undefined) return null;
  if (blockEntriesShort === undefined || blockEntriesLong === undefined) return null;
  const most = runConstantsDefault;
  const possible =
    [barOps, cutRows, blockEntriesShort, blockEntriesLong].every((value) => value > 0) &&
    blockEntriesShort <= most.blockEntriesShort &&
    blockEntriesLong <= most.blockEntriesLong;
  return possible ? { barOps, cutRows, blockEntriesShort, blockEntriesLong } : null;
}

function decodeTable(
  words: Uint32Array,
  at: number,
  part: AppendPart | PagedPart,
  extraWords: number,
): number {
  if (words[at] !== part.id || words[at + 1] !== part.rowSize) return -1;
  part.rows = words[at + 2]!;
  const indexBlocks = words[at + 3]!;
  let next = at + tableWords + extraWords;
  if (next + indexBlocks * refWords > words.length) return -1;
  for (let index = 0; index < indexBlocks; index += 1) {
    if (!pushRef(part.indexRefs, words, next)) return -1;
    next += refWords;
  }
  return next;
}

function pushRef(list: RefList, words: Uint32Array, at: number): boolean {
  if (words[at] === 0) return false;
  list.push(words[at]!, words, at + 1);
  return true;
}
