/**
 * A run's metadata as its chain stores it: what is needed to find its blocks and to search them.
 *
 *   references of the blocks        5 words each
 *   first entry of each block       4 or 6 words each, and the last entry of the run behind them
 *   references of filter blocks     5 words each
 *
 * The manifest stores the count of each. The filters have blocks of their own; those that an unfinished run has not
 * written yet are built again from its blocks.
 *
 * A run only grows at its end, so a checkpoint writes the chain straight from the run. A freeze copies nothing but the
 * counts and the last entry, which the next block's fence overwrites.
 */
import { assert } from "../../core/assert.ts";
import { BlockType, indexRefs, refWords } from "../format.ts";
import { Chain } from "../grid/chain.ts";
import type { RefList } from "../tables/ref-list.ts";
import type { RunPart } from "./index-state.ts";
import type { Run } from "./run.ts";

const chunkWords = indexRefs * refWords;

/** Words of the metadata of a run with so many blocks. */
export function runMetadataWords(blocks: number, filterBlocks: number, entryWords: number): number {
  if (blocks === 0) return 0;
  return (blocks + filterBlocks) * refWords + (blocks + 1) * entryWords;
}

/** Bytes of a run's metadata as it is now. */
export function runMetadataBytes(run: Run): number {
  return runMetadataWords(run.blocks, run.filterRefs.length, run.entryWords) * 4;
}

export class RunChain extends Chain {
  /** As of the last freeze. */
  private entryBlocks = 0;
  private readonly lastEntry: Uint32Array;

  constructor(private readonly run: Run) {
    super(BlockType.runIndex, run.index);
    this.lastEntry = new Uint32Array(run.entryWords);
  }

  /** The metadata as it is now becomes the chain's content. */
  freeze(): void {
    const { run } = this;
    this.length = runMetadataBytes(run);
    this.entryBlocks = run.blocks;
    const lastAt = run.blocks * run.entryWords;
    this.lastEntry.set(run.fences.subarray(lastAt, lastAt + run.entryWords));
  }

  override copyContent(first: number, count: number, target: Uint32Array, at: number): void {
    assert((first + count) * 4 <= this.length, "the words are of the content");
    const { run, entryBlocks, lastEntry } = this;
    const fencesAt = entryBlocks * refWords;
    const lastAt = fencesAt + entryBlocks * run.entryWords;
    const filtersAt = lastAt + run.entryWords;
    for (let word = first; word < first + count; word += 1) {
      let value: number;
      if (word < fencesAt) value = wordOf(run.refs, word);
      else if (word < lastAt) value = run.fences[word - fencesAt]!;
      else if (word < filtersAt) value = lastEntry[word - lastAt]!;
      else value = wordOf(run.filterRefs, word - filtersAt);
      target[at + word - first] = value;
    }
  }
}

/** A word of the list's references, counted through all of them. */
function wordOf(list: RefList, word: number): number {
  const chunk = Math.floor(word / chunkWords);
  return list.chunks[chunk]![word - chunk * chunkWords]!;
}

/**
 * Loads the metadata from the run's chain, which has been read. Returns false if entries are out of order, which is a
 * bug in the writer. The caller checks the addresses.
 */
export function decodeRunMetadata(part: RunPart): boolean {
  const { run } = part;
  assert(run.blocks === 0, "decoded once, at start");
  const { entryWords } = run;
  const words = runMetadataWords(part.blocks, part.filterBlocks, entryWords);
  assert(run.chain.length === words * 4, "the manifest was checked");
  run.complete = part.complete;
  run.entries = part.entries;
  run.changed = false;
  if (words === 0) return true;
  const source = run.chain.words;
  const fencesAt = part.blocks * refWords;
  const fences = (part.blocks + 1) * entryWords;
  run.fences = source.slice(fencesAt, fencesAt + fences);
  pushRefs(run.refs, part.blocks, source, 0);
  pushRefs(run.filterRefs, part.filterBlocks, source, fencesAt + fences);
  run.chain.words = new Uint32Array(0); // A later checkpoint writes from the run.
  for (let block = 0; block < part.blocks; block += 1) {
    const order = run.compareFence(block, run.fences, (block + 1) * entryWords);
    // The last entry of the run is the first of its last block, when that has no other.
    const single = block === part.blocks - 1 && run.entriesIn(block) === 1;
    if (single ? order !== 0 : order >= 0) return false;
  }
  return true;
}

function pushRefs(list: RefList, count: number, source: Uint32Array, at: number): void {
  for (let index = 0; index < count; index += 1) {
    const ref = at + index * refWords;
    list.push(source[ref]!, source, ref + 1);
  }
}
