/**
 * Reads the skeleton of a checkpoint: root → manifest → free set, trailers → index blocks, metadata of runs.
 * Afterwards, `state` holds every reference of the checkpoint. Each user reads the rows, pages, entries and filters
 * that it needs: the engine (pages, partial blocks), the integrity check (all), or a state sync (all that may
 * be missing).
 *
 * Most index blocks and runs are unchanged in the next checkpoint. Given the state of an earlier checkpoint, the reader
 * reuses everything that has the same reference instead of reading it.
 */

import { assert } from "../../core/assert.ts";
import {
  BlockType,
  blockHeaderWords,
  indexRefs,
  mayOmit,
  pagesPerBlock,
  refWords,
} from "../format.ts";
import type { BlockReader, BlockRequest, BlockSource } from "../grid/block-reader.ts";
import type { Chain } from "../grid/chain.ts";
import type { FreeSet } from "../grid/free-set.ts";
import type { DamagedBlock } from "../options.ts";
import type { RunEntry } from "../runs/index-manifest.ts";
import { RunChains } from "../runs/run-chains.ts";
import { pageIndexRefs } from "../tables/page-refs.ts";
import type { RefList } from "../tables/ref-list.ts";
import type { AppendPart, CheckpointState, PagedPart } from "./checkpoint-state.ts";
import { type ChainEntry, decodeManifest, type ManifestEntries } from "./manifest.ts";
import { RefCursor, Visit } from "./ref-cursor.ts";
import { decodeRoot } from "./root.ts";

const contradiction =
  "the checkpoint's references contradict each other: this is a bug; keep a copy of the data file and the log.";

export class CheckpointReader implements BlockSource {
  private damagedBlocks = 0;
  private firstDamage = "";
  private entries: ManifestEntries = { chains: [], runs: [] };
  private readonly cursor: RefCursor;
  private runsSound = false;
  private readonly ref = new Uint32Array(refWords);
  private onDone: (error: string | null) => void = () => {};
  /** The free set, trailers and manifest are complete. Some index blocks or run metadata may be damaged. */
  chainsRead = false;

  constructor(
    private readonly reader: BlockReader,
    private readonly state: CheckpointState,
    private readonly freeSet: FreeSet,
    private readonly onDamaged: (block: DamagedBlock) => void,
    /** The state of an earlier checkpoint, as far as it was read. Shares memory with `state` afterwards. */
    private readonly earlier: CheckpointState | null = null,
  ) {
    this.cursor = new RefCursor(state, Visit.indexes);
  }

  /** @param root - Not empty. `onDone(null)`, or a sentence that says what is wrong. */
  read(root: Uint32Array, onDone: (error: string | null) => void): void {
    this.onDone = onDone;
    const entry = decodeRoot(root);
    if (typeof entry === "string") {
      onDone(entry);
      return;
    }
    this.state.settings = entry.settings;
    this.readChain(this.state.manifest, entry, () => this.manifestRead());
  }

  private readChain(chain: Chain, entry: ChainEntry, onRead: () => void): void {
    const fits =
      entry.blocks <= this.freeSet.blocksMax &&
      chain.prepareRead(entry.length, entry.blocks, entry.head, 0, (block) => this.note(block));
    if (!fits) {
      this.onDone(contradiction);
      return;
    }
    this.reader.run(chain, () => {
      if (this.damagedBlocks > 0) this.finish();
      else if (!chain.complete)
        this.onDone(
          "a chain of blocks ends early: this is a bug; keep a copy of the data file and the log.",
        );
      else onRead();
    });
  }

  private manifestRead(): void {
    const entries = decodeManifest(this.state);
    if (typeof entries === "string") {
      this.onDone(entries);
      return;
    }
    this.entries = entries;
    this.readEntry(0);
  }

  /** Reads trailers, then the free set, one after the other. */
  private readEntry(index: number): void {
    const { chains } = this.entries;
    const entry = chains[index]!;
    const isFreeSet = index === chains.length - 1;
    const chain = isFreeSet ? this.state.freeSet : this.state.trailers[index]!;
    this.readChain(chain, entry, () => {
      if (isFreeSet) this.freeSetRead();
      else this.readEntry(index + 1);
    });
  }

  private freeSetRead(): void {
    const chain = this.state.freeSet;
    if (!this.freeSet.decode(chain.words, 0, chain.length / 8)) {
      this.onDone(
        "the checkpoint uses more blocks than the grid limit allows. Raise the limit to what it " +
          "was, then restart this replica.",
      );
      return;
    }
    this.chainsRead = true;
    this.reader.run(this, () => this.readRuns());
  }

  private readRuns(): void {
    const inUse = this.freeSet.acquiredCount;
    const entries = this.entries.runs.filter((entry) => !this.takeRun(entry));
    const runs = new RunChains(entries, inUse, (block) => this.note(block));
    if (!runs.prepared) {
      this.onDone(contradiction);
      return;
    }
    this.reader.run(runs, () => {
      this.runsSound = runs.decode();
      this.finish();
    });
  }

  next(request: BlockRequest): boolean {
    while (this.cursor.next(request)) {
      if (!this.takeIndexBlock(request)) return true;
    }
    return false;
  }

  /** Reuses an index block of the earlier checkpoint. Returns false if that has a different block, or none. */
  private takeIndexBlock(request: BlockRequest): boolean {
    if (this.earlier === null) return false;
    const { first, count, table } = request;
    const ofPages = request.type === BlockType.pageIndex;
    const part = partOf(this.earlier, request);
    const block = first / (ofPages ? pageIndexRefs(this.state.settings.level) : indexRefs);
    if (block >= part.indexRefs.length) return false;
    part.indexRefs.copy(block, this.ref, 0);
    if (!sameRef(this.ref, request.ref)) return false;
    if (!part.refs.has(first)) return false;
    if (ofPages) this.state.paged[table]!.refs.take(this.earlier.paged[table]!.refs, first, count);
    else this.setChunk(request, part.refs.chunks[block]!, 0);
    return true;
  }

  /** Takes the references of a table-index block from words[at …). */
  private setChunk(request: BlockRequest, words: Uint32Array, at: number): void {
    const { first, count } = request;
    const list = partOf(this.state, request).refs;
    list.extend(first + count);
    list.chunks[first / indexRefs]!.set(words.subarray(at, at + count * refWords));
  }

  /** Like `takeIndexBlock`, for the metadata of a run. The metadata determines the run's block counts. */
  private takeRun({ part, length, head }: RunEntry): boolean {
    if (this.earlier === null || length === 0) return false;
    const { run } = part;
    const { runs } = this.earlier.indexes.indexes[run.index]!;
    const before = runs.find((one) => one.run.blocks > 0 && sameRef(one.run.chain.refs, head))?.run;
    if (before === undefined) return false;
    run.complete = part.complete;
    run.entries = part.entries;
    run.changed = false;
    run.fences = before.fences;
    takeRefs(run.refs, before.refs);
    takeRefs(run.filterRefs, before.filterRefs);
    run.chain.refs = before.chain.refs;
    run.chain.blocks = before.chain.blocks;
    return true;
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    const { first, count, table } = request;
    const { paged, settings } = this.state;
    const payload = at + blockHeaderWords;
    if (request.type === BlockType.tableIndex) this.setChunk(request, words, payload);
    else paged[table]!.refs.decode(settings.level, first, count, words, payload);
  }

  damaged(_request: BlockRequest, block: DamagedBlock): void {
    this.note(block);
  }

  private note(block: DamagedBlock): void {
    this.damagedBlocks += 1;
    if (this.damagedBlocks === 1) this.firstDamage = `${block.name}: ${block.reason}`;
    this.onDamaged(block);
  }

  private finish(): void {
    if (this.damagedBlocks > 0) {
      const others = this.damagedBlocks - 1;
      this.onDone(`${this.firstDamage}${others > 0 ? ` (and ${others} more)` : ""}.`);
      return;
    }
    if (!this.runsSound) {
      this.onDone(contradiction);
      return;
    }
    this.onDone(
      this.referencesValid()
        ? null
        : "an index block refers to no block: this is a bug; keep a copy of the data file and the log.",
    );
  }

  /** Every entry of the index blocks names a block, or a page or sheet in one. Counts the blocks of rows. */
  private referencesValid(): boolean {
    for (const part of this.state.append) {
      if (part.refs.length !== part.sheets) return false;
      const mayPack = (omitted: number) => mayOmit(this.state.settings.level, part, omitted);
      part.blocks = part.refs.countBlocks(mayPack, (address) => this.freeSet.isAcquired(address));
      if (part.blocks < 0) return false;
    }
    for (const part of this.state.paged) {
      if (part.refs.length !== part.pages) return false;
      if (!this.allAcquired(part.refs)) return false;
      for (let page = 0; page < part.refs.length; page += 1) {
        const unit = part.refs.unit(page);
        if (unit === 0 || unit > pagesPerBlock) return false;
      }
    }
    for (const index of this.state.indexes.indexes) {
      for (const { run } of index.runs) {
        if (!this.allAcquired(run.refs) || !this.allAcquired(run.filterRefs)) return false;
      }
    }
    return true;
  }

  private allAcquired(refs: RefList): boolean {
    for (let block = 0; block < refs.length; block += 1) {
      const address = refs.address(block);
      if (address === 0 || !this.freeSet.isAcquired(address)) return false;
    }
    return true;
  }
}

function partOf(state: CheckpointState, request: BlockRequest): AppendPart | PagedPart {
  const parts = request.type === BlockType.pageIndex ? state.paged : state.append;
  const part = parts.find((candidate) => candidate.id === request.table);
  assert(part !== undefined, "requests name known tables");
  return part;
}

function sameRef(a: Uint32Array, b: Uint32Array): boolean {
  for (let word = 0; word < refWords; word += 1) {
    if (a[word] !== b[word]) return false;
  }
  return true;
}

/** Copies a list into an empty one. */
function takeRefs(list: RefList, from: RefList): void {
  list.chunks.push(...from.chunks);
  list.length = from.length;
}
