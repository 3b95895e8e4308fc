/**
 * At a start, rebuilds the filters that unfinished runs have not written yet, from the ids of at most six blocks each.
 * Written filters stay on disk until a lookup needs them.
 */
import { assert } from "../../core/assert.ts";
import { entryKeyAt, type RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import type { BlockRequest, BlockSource } from "../grid/block-reader.ts";
import type { DamagedBlock } from "../options.ts";
import { BlockShape } from "./block-shape.ts";
import type { IndexesState, RunPart } from "./index-state.ts";
import { blockFilters } from "./options.ts";
import type { RunBuilder } from "./run-builder.ts";

export class FilterLoader implements BlockSource {
  private readonly parts: RunPart[] = [];
  private part = 0;
  /** The part's next entry block that no filter block covers. */
  private block = 0;
  private damagedBlocks = 0;
  private firstDamage = "";

  constructor(
    state: IndexesState,
    private readonly kernels: RunKernels,
    private readonly builder: RunBuilder,
    private readonly onDamaged: (block: DamagedBlock) => void,
  ) {
    for (const index of state.indexes) {
      if (index.filtered) this.parts.push(...index.runs);
    }
    this.beginPart(0);
  }

  private beginPart(part: number): void {
    this.part = part;
    this.block = (this.parts[part]?.filterBlocks ?? 0) * blockFilters;
  }

  next(request: BlockRequest): boolean {
    for (; this.part < this.parts.length; this.beginPart(this.part + 1)) {
      const part = this.parts[this.part]!;
      request.tag = this.part;
      if (this.block < part.blocks) {
        part.requestBlock(this.block, request);
        this.block = part.run.sheetsEnd(this.block);
        return true;
      }
    }
    return false;
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    const part = this.parts[request.tag];
    assert(part !== undefined, "a request's tag is the position of its run");
    const { run } = part;
    const { kernels, builder } = this;
    const { entryWords } = run;
    const seed = builder.filterSeed;
    const shape = new BlockShape();
    const entries = new Uint32Array(run.blockEntries * entryWords);
    for (let block = request.first; block < run.sheetsEnd(request.first); block += 1) {
      const { count } = shape.locate(run, block);
      shape.copy(kernels, words, at, 0, count, entries, 0);
      const filterAt = builder.filterAt(run, block);
      kernels.buildFilter(run.newFilters, filterAt, entries, entryKeyAt, entryWords, count, seed);
    }
  }

  damaged(_request: BlockRequest, block: DamagedBlock): void {
    this.damagedBlocks += 1;
    if (this.damagedBlocks === 1) this.firstDamage = `${block.name}: ${block.reason}`;
    this.onDamaged(block);
  }

  /** After reading: null, or what is missing. */
  result(): string | null {
    if (this.damagedBlocks === 0) return null;
    const others = this.damagedBlocks - 1;
    return `${this.firstDamage}${others > 0 ? ` (and ${others} more)` : ""}.`;
  }
}
