/**
 * Loads filters into the cache for the candidates of a lookup. A filter helps only where an id is absent, so a filter
 * block is loaded only once it has been *missed*:
 *
 * - A candidate's block was searched in vain, or
 * - an id has candidates in several runs, of which at most one is right. This covers random ids after a start, which
 *   would otherwise read a block of every run first.
 *
 * Lookups of existing time-ordered ids therefore load next to no filters. Nothing is loaded that the cache would not
 * keep. Filter blocks are read like any other block of a run: verified, and repaired if damaged.
 */
import { filterSlices } from "../../native/kernels/sorted-runs/filter-slices.ts";
import {
  candidateWords,
  filterWords,
  probeRunsMax,
} from "../../native/kernels/sorted-runs/run-kernels.ts";
import { BlockType, blockHeaderWords } from "../format.ts";
import { BlockGroups } from "../grid/block-groups.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { CachedSource } from "../grid/cached-reader.ts";
import type { BlockFetcher } from "./block-fetcher.ts";
import { type FilterCache, slicesOf } from "./filter-cache.ts";
import { blockFilters } from "./options.ts";
import type { Run } from "./run.ts";

export class FilterReads implements CachedSource {
  /** Blocks that a round loads to add slices to filters that already have one. They can wait for later rounds. */
  private readonly refinementsMax = 32;
  /** The filter blocks to load, by address, each with one candidate that needs it. */
  private readonly chosen: BlockGroups;
  /** Those candidates whose filter blocks are not in memory. */
  private readonly pending: Uint32Array;
  private pendingCount = 0;
  private pendingNext = 0;
  /** Per run: the cache has refused a slice of this number in this round, so it will refuse later ones too. */
  private readonly refused = new Uint8Array(probeRunsMax);

  /** @param runs - The lookup's runs, which its `candidates` refer to by position. */
  constructor(
    private readonly cache: FilterCache,
    private readonly fetcher: BlockFetcher,
    private readonly runs: readonly Run[],
    private readonly candidates: Uint32Array,
  ) {
    const room = candidates.length / candidateWords;
    this.chosen = new BlockGroups(room);
    this.pending = new Uint32Array(room);
  }

  private runOf(candidate: number): Run {
    return this.runs[this.candidates[candidate * candidateWords + 1]!]!;
  }

  private blockOf(candidate: number): number {
    return this.candidates[candidate * candidateWords + 2]!;
  }

  private filterBlockOf(candidate: number): number {
    return Math.floor(this.blockOf(candidate) / blockFilters);
  }

  /** The candidate's block does not have its id. */
  missed(candidate: number): void {
    const run = this.runOf(candidate);
    if (slicesOf(run, this.blockOf(candidate)) === filterSlices) return;
    if (run.filtersMissed.length === 0) run.filtersMissed = new Uint8Array(run.filterRefs.length);
    run.filtersMissed[this.filterBlockOf(candidate)] = 1;
  }

  /** Chooses the filter blocks to load for the first `count` candidates. Returns false if there are none. */
  choose(count: number): boolean {
    const { chosen, refused } = this;
    chosen.begin(count);
    refused.fill(filterSlices, 0, this.runs.length);
    let refinements = 0;
    for (let candidate = 0; candidate < count; candidate += 1) {
      const number = this.candidates[candidate * candidateWords + 1]!;
      const run = this.runs[number]!;
      const block = this.blockOf(candidate);
      const slices = slicesOf(run, block);
      if (slices >= refused[number]!) continue;
      if (slices > 0 && refinements === this.refinementsMax) continue;
      const filterBlock = this.filterBlockOf(candidate);
      const missed = run.filtersMissed.length > 0 && run.filtersMissed[filterBlock] === 1;
      if (!missed && !this.hasRival(candidate, count)) continue;
      if (!this.cache.admits(run, block)) {
        refused[number] = slices;
        continue;
      }
      if (chosen.add(run.filterRefs.address(filterBlock), candidate) && slices > 0)
        refinements += 1;
    }
    return chosen.length > 0;
  }

  /** Candidates are ordered by id. */
  private hasRival(candidate: number, count: number): boolean {
    const { candidates } = this;
    const at = candidate * candidateWords;
    if (candidate > 0 && candidates[at - candidateWords] === candidates[at]) return true;
    return candidate + 1 < count && candidates[at + candidateWords] === candidates[at];
  }

  /** Loads the chosen blocks. Returns true if already done; otherwise calls `onDone` later, never synchronously. */
  load(onDone: () => void): boolean {
    const { chosen, fetcher } = this;
    this.pendingCount = 0;
    this.pendingNext = 0;
    for (let group = 0; group < chosen.length; group += 1) {
      const candidate = chosen.head[group]!;
      const slot = fetcher.findFilters(this.runOf(candidate), this.filterBlockOf(candidate));
      if (slot >= 0) {
        this.keep(candidate, fetcher.words(slot), fetcher.blockAt(slot) + blockHeaderWords);
      } else {
        this.pending[this.pendingCount] = candidate;
        this.pendingCount += 1;
      }
    }
    if (this.pendingCount === 0) return true;
    fetcher.read(this, onDone);
    return false;
  }

  /** Offers the filters at words[at …) to the cache, beginning with the candidate's own. */
  private keep(candidate: number, words: Uint32Array, at: number): void {
    const run = this.runOf(candidate);
    const filterBlock = this.filterBlockOf(candidate);
    const first = filterBlock * blockFilters;
    const count = Math.min(blockFilters, run.blocks - first);
    const own = this.blockOf(candidate) - first;
    for (let step = 0; step < count; step += 1) {
      const filter = (own + step) % count;
      this.cache.add(run, first + filter, words, at + filter * filterWords);
    }
    if (run.filtersMissed.length > 0) run.filtersMissed[filterBlock] = 0;
  }

  /** Internal: the next block to read. */
  next(request: BlockRequest): boolean {
    if (this.pendingNext === this.pendingCount) return false;
    const candidate = this.pending[this.pendingNext]!;
    this.pendingNext += 1;
    const run = this.runOf(candidate);
    const filterBlock = this.filterBlockOf(candidate);
    run.filterRefs.copy(filterBlock, request.ref, 0);
    request.type = BlockType.filter;
    request.table = run.index;
    request.first = filterBlock * blockFilters;
    request.count = Math.min(blockFilters, run.blocks - request.first);
    request.tag = candidate;
    return true;
  }

  /** Internal: a block was read. */
  received(request: BlockRequest, words: Uint32Array, at: number): void {
    this.keep(request.tag, words, at + blockHeaderWords);
  }
}
