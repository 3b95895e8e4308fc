/**
 * Writes a checkpoint into a data file of another format. Every block names its cluster, and its checksum is in the
 * block that refers to it. So all blocks are sealed again, each before its referrer:
 *
 *   rows, pages, entries and filters ▶ index blocks and metadata of runs ▶ trailers and free set ▶ manifest
 *
 * Invariants:
 * - Each block keeps its address, and is verified before it is sealed again. So damage never gets a valid checksum.
 * - Rows, pages and entries keep every byte. Filters are built again, because the cluster id is their seed.
 * - An unfinished cut or merge has used the same share of its time as before, so it still meets its deadline.
 * - The result is an ordinary checkpoint of its format level. A replica needs to know nothing of the move.
 */
import { assert } from "../core/assert.ts";
import { blockSize } from "../core/limits.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { Completion, type IoBuffer } from "../io/io.ts";
import { entryKeyAt, filterWords } from "../native/kernels/sorted-runs/run-kernels.ts";
import type { AppendPart, CheckpointState } from "../storage/checkpoint/checkpoint-state.ts";
import { encodeManifest } from "../storage/checkpoint/manifest.ts";
import {
  type BlockType,
  blockHeaderWords,
  blockLayout,
  indexRefs,
  payloadWords,
  refWords,
} from "../storage/format.ts";
import { BlockSeals } from "../storage/grid/block-seals.ts";
import type { Chain } from "../storage/grid/chain.ts";
import { BlockShape } from "../storage/runs/block-shape.ts";
import type { RunPart } from "../storage/runs/index-state.ts";
import { blockFilters, type RunOptions, runOptions, sheetsLimit } from "../storage/runs/options.ts";
import { pageIndexRefs } from "../storage/tables/page-refs.ts";
import type { RefList } from "../storage/tables/ref-list.ts";
import type { DataFileLayout } from "../wal/data-file.ts";
import type { Draft } from "./host.ts";
import type { OfflineFile } from "./offline-file.ts";
import type { OnProgress } from "./plan.ts";

const { word } = blockLayout;

interface MoveOptions {
  /** Of a storage engine that has ended. It describes the new checkpoint afterwards. */
  readonly state: CheckpointState;
  /** How many blocks it has. */
  readonly blocks: number;
  readonly source: OfflineFile;
  readonly from: DataFileLayout;
  readonly target: Pick<Draft, "write">;
  readonly to: DataFileLayout;
  readonly onProgress: OnProgress;
}

/** Sees or changes the payload of a verified block, which begins at words[at]. */
type Edit = (words: Uint32Array, at: number) => void;

/** The checkpoint also moves to a later op, which `state.op` has afterwards. @throws {BackupError | DataFileError} */
export function moveCheckpoint(options: MoveOptions): Promise<void> {
  renumber(options);
  return new Move(options).run();
}

/**
 * The new op ends an interval of the new journal, and lies beyond its first round (see resize-draft.ts). Cuts and merges
 * are paced in bars, so their ages in ops grow with the bar, and the op must leave room for those.
 */
function renumber({ state, from, to }: MoveOptions): void {
  const { barOps, checkpointInterval, slotCount } = to.options;
  const { indexes, op: before } = state;
  const scaled = (ops: number): number => Math.ceil((ops * barOps) / from.options.barOps);
  const opMin = Math.max(before, scaled(before), slotCount + 1);
  state.op = Math.ceil(opMin / checkpointInterval) * checkpointInterval;
  const moved = (op: number): number => state.op - scaled(before - op);
  indexes.constants = { ...indexes.constants, barOps };
  if (indexes.cutOp > 0) indexes.cutOp = moved(indexes.cutOp);
  for (const index of indexes.indexes) {
    index.merges = index.merges.map((merge) => ({ ...merge, opAtStart: moved(merge.opAtStart) }));
  }
}

class Move {
  private readonly oldSeals: BlockSeals;
  private readonly newSeals: BlockSeals;
  private readonly runs: RunOptions;
  private readonly block: IoBuffer;
  /** The filters that are in no block yet: too few for one, and those of the sheets that were moved last. */
  private readonly filters = new Uint32Array((blockFilters + sheetsLimit) * filterWords);
  private readonly entries = new Uint32Array(payloadWords);
  private moved = 0;

  constructor(private readonly options: MoveOptions) {
    this.oldSeals = new BlockSeals(options.from.options.cluster);
    this.newSeals = new BlockSeals(options.to.options.cluster);
    this.runs = runOptions(options.to.options.cluster);
    this.block = options.source.io.allocate(blockSize);
  }

  async run(): Promise<void> {
    const { state, blocks } = this.options;
    for (const part of state.append) await this.moveRows(part);
    await this.movePages();
    for (const index of state.indexes.indexes) {
      for (const part of index.runs) await this.moveRun(part);
    }
    for (const chain of [...state.trailers, state.freeSet]) await this.moveChain(chain);
    encodeManifest(state);
    await this.moveChain(state.manifest);
    assert(this.moved === blocks, "every block of the checkpoint has moved once");
  }

  private async moveRows(part: AppendPart): Promise<void> {
    const { refs, sheets, tailRef } = part;
    for (let sheet = 0; sheet < sheets; sheet += refs.sheetsFrom(sheet)) {
      await this.moveListed(refs, sheet);
    }
    if (tailRef[0] !== 0) await this.move(tailRef);
    for (let block = 0; block < part.indexRefs.length; block += 1) {
      const count = Math.min(indexRefs, sheets - block * indexRefs);
      const payload = refs.chunks[block]!.subarray(0, count * refWords);
      await this.moveListed(part.indexRefs, block, (words, at) => words.set(payload, at));
    }
  }

  /** Pages of several tables share a block. */
  private async movePages(): Promise<void> {
    const { paged, settings } = this.options.state;
    const refsPerBlock = pageIndexRefs(settings.level);
    const moved = new Map<number, Uint32Array>();
    for (const part of paged) {
      const { refs, pages } = part;
      for (let page = 0; page < pages; page += 1) {
        const address = refs.address(page);
        const ref = moved.get(address);
        if (ref === undefined) moved.set(address, await this.moveListed(refs, page));
        else refs.set(page, address, ref, 1);
      }
      for (let block = 0; block < part.indexRefs.length; block += 1) {
        const first = block * refsPerBlock;
        await this.moveListed(part.indexRefs, block, (words, at) =>
          refs.encode(settings.level, first, Math.min(refsPerBlock, pages - first), words, at),
        );
      }
    }
  }

  private async moveRun(part: RunPart): Promise<void> {
    const { run } = part;
    const { filters } = this;
    let filterBlock = 0;
    for (let first = 0, end = 0; first < part.blocks; first = end) {
      end = run.sheetsEnd(first);
      const ref = await this.moveListed(run.refs, first, (words, at) => {
        // An unfinished run has not written its last filters. A start builds those.
        if (filterBlock === part.filterBlocks) return;
        for (let block = first; block < end; block += 1) {
          const filterAt = (block - filterBlock * blockFilters) * filterWords;
          this.buildFilter(part, block, words, at - blockHeaderWords, filterAt);
        }
      });
      for (let block = first + 1; block < end; block += 1) run.refs.set(block, ref[0]!, ref, 1);
      for (; filterBlock < part.filterBlocks; filterBlock += 1) {
        const count = Math.min(blockFilters, part.blocks - filterBlock * blockFilters);
        if (filterBlock * blockFilters + count > end) break;
        await this.moveListed(run.filterRefs, filterBlock, (words, at) =>
          words.set(filters.subarray(0, count * filterWords), at),
        );
        filters.copyWithin(0, count * filterWords);
      }
    }
    run.chain.freeze();
    await this.moveChain(run.chain);
  }

  private buildFilter(
    { run }: RunPart,
    block: number,
    words: Uint32Array,
    blockAt: number,
    filterAt: number,
  ): void {
    const { kernels, filterSeed } = this.runs;
    const { filters, entries } = this;
    const shape = new BlockShape().locate(run, block);
    const { count } = shape;
    shape.copy(kernels, words, blockAt, 0, count, entries, 0);
    kernels.buildFilter(filters, filterAt, entries, entryKeyAt, run.entryWords, count, filterSeed);
  }

  private async moveChain(chain: Chain): Promise<void> {
    for (let block = chain.blocks - 1; block >= 0; block -= 1) {
      const ref = chain.refs.subarray(block * refWords);
      await this.move(ref, (words, at) => chain.encode(block, words, at));
    }
  }

  /** @returns The new reference, which the list has too. */
  private async moveListed(list: RefList, index: number, edit?: Edit): Promise<Uint32Array> {
    const ref = new Uint32Array(refWords);
    list.copy(index, ref, 0);
    await this.move(ref, edit);
    list.set(index, ref[0]!, ref, 1);
    return ref;
  }

  /** @param ref - Gets the new checksum. */
  private async move(ref: Uint32Array, edit?: Edit): Promise<void> {
    const { target, to, blocks, onProgress } = this.options;
    const { bytes, words } = this.block;
    const address = ref[0]!;
    await this.read(ref);
    edit?.(words, blockHeaderWords);
    this.newSeals.seal(
      this.block,
      0,
      address,
      words[word.type] as BlockType,
      words[word.table]!,
      u64ReadNumber(words, word.op),
      u64ReadNumber(words, word.first),
      words[word.count]!,
      words[word.length]!,
      words[word.omitted]!,
    );
    target.write(bytes, to.blockAt(address));
    ref.set(words.subarray(0, refWords - 1), 1);
    this.moved += 1;
    onProgress("rewriting", this.moved, blocks);
  }

  private read(ref: Uint32Array): Promise<void> {
    const { source, from } = this.options;
    const address = ref[0]!;
    return source.wait((done) => {
      const read = new Completion(({ result }) => {
        if (result >= 0 && this.oldSeals.matches(this.block, 0, address, ref, 1)) done();
        else
          source.fail(
            `grid block ${address} is damaged, so the format cannot change; check the disk, and resize from an intact file.`,
          );
      });
      source.io.read(read, source.file, this.block, 0, blockSize, from.blockAt(address));
    });
  }
}
