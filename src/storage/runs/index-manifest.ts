/**
 * The manifest's section on sorted indexes.
 *
 *   constants, cuts, the first row with masks and the padding (if the level has them), number of indexes
 *   per index: numbers of runs and merges, the runs, the merges
 *
 * Decoding checks every number: the rows of runs are in order, merges refer to existing runs, and cursors lie within
 * their runs. A section that passes is safe to use. The manifest's checksum proves that it is the state that was
 * written.
 */

import { assert } from "../../core/assert.ts";
import { probeRunsMax } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { ManifestWords } from "../checkpoint/manifest-words.ts";
import { refWords } from "../format.ts";
import { Chain } from "../grid/chain.ts";
import {
  type CutPosition,
  type IndexedTable,
  indexedTables,
  notBefore,
  plainTables,
  positionOf,
  positionZero,
  rowsBefore,
  sameCut,
} from "./cut-position.ts";
import {
  type IndexesState,
  type IndexPart,
  levelRunsMax,
  levelsMax,
  type MergePart,
  RunPart,
} from "./index-state.ts";
import { indexCount, levelRuns, type RunConstants } from "./options.ts";
import { runMetadataWords } from "./run-metadata.ts";

/** Upper bound on the words of a run and of a merge that makes it, at any level. */
const runWordsMax = 31 + refWords + 7 + 2 * levelRuns;
/** The same for the group's own words, and for those of an index. */
const groupWordsMax = 49;
const indexWords = 2;

const constantsDiffer =
  "the checkpoint's indexes use different constants from this program; start the version that " +
  "wrote it.";

/** Where the metadata of a run is found. */
export interface RunEntry {
  readonly part: RunPart;
  readonly length: number;
  readonly blocks: number;
  readonly head: Uint32Array;
}

/** Words that a section may have with so many runs: each may be the output of a merge. */
export function indexesWordsMax(state: IndexesState, runs: number): number {
  return groupWordsMax + state.indexes.length * indexWords + runs * runWordsMax;
}

export function encodeIndexes(words: ManifestWords, state: IndexesState): void {
  const { barOps, cutRows, blockEntriesShort, blockEntriesLong, origin } = state.constants;
  words.putAll([barOps, cutRows, blockEntriesShort, blockEntriesLong]);
  if (storesOrigin(words)) putCut(words, origin);
  putCut(words, state.cut);
  putCut(words, state.covered);
  words.put64(state.cutOp);
  if (words.level.masksRows) words.putRow(state.masksFrom);
  if (words.level.padsIndexes) {
    words.put64(state.padding);
    words.put64(state.paddingAtCut);
  }
  const count = indexCount(words.level);
  words.put(count);
  for (const index of state.indexes) {
    if (index.id >= count) {
      assert(index.runs.length === 0, "an index that the level does not have is empty");
      continue;
    }
    words.put(index.runs.length);
    words.put(index.merges.length);
    for (const part of index.runs) encodeRun(words, part);
    for (const merge of index.merges) {
      words.put(merge.level);
      words.put64(merge.rowsAtStart);
      words.put64(merge.opAtStart);
      words.put(merge.order.blocksBefore);
      words.put(merge.order.blocksTogether);
      words.putAll(merge.cursors);
    }
  }
}

/** An origin serves to test large row numbers, so only a level that has them stores one. */
function storesOrigin(words: ManifestWords): boolean {
  return words.level.rowNumberWords > 1;
}

function tablesOf(words: ManifestWords): readonly IndexedTable[] {
  return words.level.keepsBooks ? indexedTables : plainTables;
}

function putCut(words: ManifestWords, cut: CutPosition): void {
  for (const table of tablesOf(words)) words.putRow(cut[table]);
}

function getCut(words: ManifestWords): CutPosition {
  return positionOf((table) => (tablesOf(words).includes(table) ? words.getRow() : 0));
}

function encodeRun(words: ManifestWords, part: RunPart): void {
  const { run } = part;
  words.put(run.level);
  words.put(part.complete ? 1 : 0);
  putCut(words, run.first);
  putCut(words, run.end);
  words.put64(part.entries);
  words.put(part.blocks);
  words.put(part.filterBlocks);
  words.put(run.chain.blocks);
  words.putAll(run.chain.head());
}

/** Reads the constants with which the section begins. */
export function decodeConstants(words: ManifestWords): RunConstants {
  return {
    barOps: words.get(),
    cutRows: words.get(),
    blockEntriesShort: words.get(),
    blockEntriesLong: words.get(),
    origin: storesOrigin(words) ? getCut(words) : positionZero,
  };
}

/**
 * Takes the section over into `state`, and adds to `entries` where the runs' metadata is. Returns false when it does
 * not have this format, and a sentence when its constants are not those of `state`.
 * @param op - That of the checkpoint.
 * @param rows - The ends of its tables.
 */
export function decodeIndexes(
  words: ManifestWords,
  state: IndexesState,
  op: number,
  rows: CutPosition,
  entries: RunEntry[],
): boolean | string {
  const stored = decodeConstants(words);
  state.cut = getCut(words);
  state.covered = getCut(words);
  state.cutOp = words.get64();
  if (words.level.masksRows) state.masksFrom = words.getRow();
  state.padding = words.level.padsIndexes ? words.get64() : 0;
  state.paddingAtCut = words.level.padsIndexes ? words.get64() : 0;
  const indexes = words.get();
  if (words.overrun) return false;
  const { constants } = state;
  const same =
    stored.barOps === constants.barOps &&
    stored.cutRows === constants.cutRows &&
    stored.blockEntriesShort === constants.blockEntriesShort &&
    stored.blockEntriesLong === constants.blockEntriesLong &&
    sameCut(stored.origin, constants.origin);
  if (!same) return constantsDiffer;
  if (!notBefore(state.cut, state.covered) || !notBefore(rows, state.cut)) return false;
  if (state.cutOp > op || (sameCut(state.cut, stored.origin) && state.cutOp > 0)) return false;
  if (words.level.masksRows && state.masksFrom > rows.transfers) return false;
  if (state.paddingAtCut > state.padding || state.padding > op * stored.cutRows) return false;
  if (indexes !== indexCount(words.level)) return false;
  return state.indexes
    .slice(0, indexes)
    .every((index) => decodeIndex(words, state, index, op, rows, entries));
}

function decodeIndex(
  words: ManifestWords,
  state: IndexesState,
  index: IndexPart,
  op: number,
  rows: CutPosition,
  entries: RunEntry[],
): boolean {
  const runs = words.get();
  const merges = words.get();
  if (runs > levelsMax * (levelRunsMax + 1) || merges > runs) return false;
  const parts: RunPart[] = [];
  for (let run = 0; run < runs; run += 1) {
    const entry = decodeRun(words, state, index);
    if (entry === null) return false;
    parts.push(entry.part);
    entries.push(entry);
  }
  index.runs = parts;
  if (!runsFollow(state, index)) return false;
  index.merges = Array.from(
    { length: merges },
    (): MergePart => ({
      level: words.get(),
      rowsAtStart: words.get64(),
      opAtStart: words.get64(),
      order: { blocksBefore: words.get(), blocksTogether: words.get() },
      cursors: Array.from({ length: 2 * levelRuns }, () => words.get()),
    }),
  );
  return !words.overrun && mergesFit(index, op, rowsBefore(rows) + state.padding);
}

function decodeRun(words: ManifestWords, state: IndexesState, index: IndexPart): RunEntry | null {
  const level = words.get();
  const completeWord = words.get();
  const complete = completeWord === 1;
  const first = getCut(words);
  const end = getCut(words);
  const entries = words.get64();
  const blocks = words.get();
  const filterBlocks = words.get();
  const chainBlocks = words.get();
  const head = words.getRef();
  if (level >= levelsMax || completeWord > 1) return null;
  if (!notBefore(end, first) || sameCut(end, first)) return null;
  // Every block but the last is full, and no block is empty.
  if (blocks !== Math.ceil(entries / index.blockEntries)) return null;
  if (complete && blocks === 0) return null;
  if (!index.canHaveFilters(blocks, filterBlocks, complete)) return null;
  const length = runMetadataWords(blocks, filterBlocks, index.entryWords) * 4;
  if (chainBlocks !== Chain.blocksFor(length)) return null;
  const run = state.createRun(index, level, first, end);
  const part = new RunPart(run, complete, entries, blocks, filterBlocks);
  return { part, length, blocks: chainBlocks, head };
}

/**
 * The runs are in their order: by level; in a level by rows, an unfinished one last. And the rows of
 * the complete ones rise from the oldest, at the highest level, to the youngest.
 */
function runsFollow(state: IndexesState, index: IndexPart): boolean {
  for (let at = 1; at < index.runs.length; at += 1) {
    const { run, complete } = index.runs[at - 1]!;
    const next = index.runs[at]!.run;
    if (next.level < run.level) return false;
    if (next.level > run.level) continue;
    if (!complete || !notBefore(next.first, run.end)) return false;
  }
  // A lookup probes at most this many runs.
  if (index.runs.filter((part) => part.complete).length > probeRunsMax) return false;
  let youngestEnd = state.constants.origin;
  for (let level = levelsMax - 1; level >= 0; level -= 1) {
    for (const { run } of index.completeRuns(level)) {
      if (!notBefore(run.first, youngestEnd)) return false;
      youngestEnd = run.end;
    }
  }
  if (!notBefore(state.covered, youngestEnd)) return false;
  const sealed = index.unfinishedRun(0)?.run ?? null;
  if (sealed === null) return true;
  return sameCut(sealed.first, state.covered) && sameCut(sealed.end, state.cut);
}

/** Each merge has its inputs and its output; each output that is not of a cut has its merge. */
function mergesFit(index: IndexPart, op: number, rows: number): boolean {
  let levelMin = 0;
  let outputs = index.unfinishedRun(0) === null ? 0 : 1;
  for (const merge of index.merges) {
    if (merge.level < levelMin) return false;
    levelMin = merge.level + 1;
    outputs += 1;
    if (merge.rowsAtStart > rows || merge.opAtStart > op) return false;
    const inputs = index.completeRuns(merge.level);
    const output = index.unfinishedRun(merge.level + 1);
    if (inputs.length < levelRuns || output === null) return false;
    if (!sameCut(output.run.first, inputs[0]!.run.first)) return false;
    if (!sameCut(output.run.end, inputs[levelRuns - 1]!.run.end)) return false;
    let merged = 0;
    let total = 0;
    for (let input = 0; input < levelRuns; input += 1) {
      const { entries, blocks } = inputs[input]!;
      const block = merge.cursors[2 * input]!;
      const entry = merge.cursors[2 * input + 1]!;
      const reached = block * index.blockEntries + entry;
      // An exhausted cursor points to the start of the block after the last.
      const atEnd = block === blocks && entry === 0;
      if (!atEnd && (entry >= index.blockEntries || reached >= entries)) return false;
      merged += atEnd ? entries : reached;
      total += entries;
    }
    // A merge ends with its last block, so a stored merge has entries left.
    if (merged !== output.entries || merged === total) return false;
    // A merge ends no later than the merges of its level together.
    const { blocksBefore, blocksTogether } = merge.order;
    if (blocksBefore + Math.ceil(total / index.blockEntries) > blocksTogether) return false;
    // Only the final block of a run is short.
    if (merged % index.blockEntries !== 0) return false;
  }
  return outputs === index.runs.filter((part) => !part.complete).length;
}
