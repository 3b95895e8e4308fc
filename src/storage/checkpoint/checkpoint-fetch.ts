/**
 * Fetches a checkpoint of the cluster into this replica's file, before the storage is opened at it. Every block that it
 * refers to is read, and missing blocks come from other replicas. The cluster continues meanwhile, and blocks that
 * later checkpoints replace are not available for long, so the owner may switch to a newer checkpoint. Blocks already
 * seen stay known, so each switch costs only the difference.
 *
 *   run ──▶ skeleton ▶ replaced blocks ▶ rows, entries ▶ written ▶ synced ──▶ onDone
 *    ▲          │              │               │
 *    └──────────┴── abandon ───┴───────────────┘
 *
 * Invariants:
 * - The superblock refers to the checkpoint being fetched and marks it incomplete. After a crash, every block is
 *   checked again.
 * - `onDone` is called when the whole checkpoint is durable.
 * - When the fetch of another checkpoint starts, no read or write for the previous one is in flight.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import { BlockReader } from "../grid/block-reader.ts";
import type { Chain } from "../grid/chain.ts";
import { FreeSet } from "../grid/free-set.ts";
import type { Grid } from "../grid/grid.ts";
import { KnownBlocks } from "../grid/known-blocks.ts";
import { repairsMax } from "../grid/repair-queue.ts";
import { IndexesState } from "../runs/index-state.ts";
import type { RunConstants } from "../runs/options.ts";
import { CheckpointReader } from "./checkpoint-reader.ts";
import { CheckpointState } from "./checkpoint-state.ts";
import { MissingBlocks } from "./missing-blocks.ts";

export class CheckpointFetch {
  private readonly known = new KnownBlocks();
  private readonly reader: BlockReader;
  /** State of the last fetched checkpoint, as far as it was read. */
  private state: CheckpointState | null = null;
  /** Of the last checkpoint whose skeleton was read. */
  private missing: MissingBlocks | null = null;
  private blocks = 0;

  /** @param grid - The grid of a storage engine that repairs from peers and is not open yet. */
  constructor(
    private readonly grid: Grid,
    private readonly constants: RunConstants,
  ) {
    assert(grid.repairs !== null, "others have what is missing");
    this.reader = new BlockReader(grid, grid.io.allocate(repairsMax * blockSize), grid.repairs);
  }

  /** True while blocks are read and fetched: then it may be abandoned. */
  get reading(): boolean {
    return this.reader.running;
  }

  /** How much of the checkpoint is here. The skeleton never counts as passed, so this stays below 100. */
  get percent(): number {
    return this.missing === null ? 0 : Math.floor((100 * this.missing.passed) / this.blocks);
  }

  /**
   * @param root - The root of the checkpoint; not empty.
   * @param opMin - The first op whose blocks the file may lack.
   * @param onDone - Receives null, or a sentence that says what is wrong with the checkpoint.
   */
  run(root: Uint32Array, opMin: number, onDone: (error: string | null) => void): void {
    const { grid, reader, known } = this;
    const state = new CheckpointState(new IndexesState(this.constants));
    const freeSet = new FreeSet(grid.freeSet.blocksMax);
    const skeleton = new CheckpointReader(reader, state, freeSet, neverDamaged, this.state);
    this.state = state;
    skeleton.read(root, (error) => {
      if (error !== null) {
        onDone(error);
        return;
      }
      this.blocks = freeSet.acquiredCount - freeSet.releasedCount;
      this.missing = new MissingBlocks(state, opMin, known);
      reader.run(this.missing, () => {
        grid.repairs!.whenIdle(() => grid.sync(() => onDone(null)));
      });
    });
  }

  /** A trailer of the checkpoint, once that is whole. */
  trailer(index: number): Chain {
    assert(this.state !== null && !this.reading, "a checkpoint has been fetched");
    return this.state.trailers[index]!;
  }

  /** Abandons the checkpoint. Calls `onIdle`, possibly synchronously, when another fetch may start. */
  abandon(onIdle: () => void): void {
    this.reader.abandon(() => this.grid.repairs!.whenIdle(onIdle));
  }
}

function neverDamaged(): void {
  assert(false, "the reader has blocks repaired");
}
