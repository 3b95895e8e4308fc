/**
 * Reads the blocks of an open engine's newest checkpoint in the background, to find rot while a sound copy still exists
 * elsewhere, and has it repaired from there. The owner sets the pace.
 *
 * A pass walks the references twice. It reads the blocks from a chosen address upwards, and then those below it, so a
 * replica that restarts often does not always read the same ones.
 *
 * Invariants:
 * - A pass reads each block that the checkpoint had at its beginning, unless the block is unwritten or no longer in use.
 * - It reads no block that was acquired after its beginning. So it ends, however fast the tables grow.
 * - A read counts as damage only if its address still belongs to the same block.
 */
import { assert } from "../core/assert.ts";
import { blockSize } from "../core/limits.ts";
import type { CheckpointState } from "./checkpoint/checkpoint-state.ts";
import { RefCursor, visitAll } from "./checkpoint/ref-cursor.ts";
import { BlockReader, BlockRequest, type BlockSource } from "./grid/block-reader.ts";
import type { Grid } from "./grid/grid.ts";
import type { DamagedBlock } from "./options.ts";

/** Reads in flight. A busy replica takes completions only between ops, so one at a time would not keep the pace. */
export const scrubReadsMax = 16;

/** References that one call of `read` may pass over, which bounds its time to about 0.1 ms. */
const skipsMaxDefault = 2048;

const Leg = { none: 0, upper: 1, lower: 2, ended: 3 } as const;

export class Scrubber implements BlockSource {
  private readonly reader: BlockReader;
  private readonly cursor: RefCursor;
  private leg: number = Leg.none;
  private firstAddress = 0;
  private readsLeft = 0;
  private skipsLeft = 0;
  /** Damaged blocks for which the repair queue had no room. The pass waits for them. */
  private readonly waiting: { request: BlockRequest; block: DamagedBlock }[] = [];

  /**
   * @param engine - An open `StorageEngine`.
   * @param onDamaged - Receives a damaged block that will not be repaired.
   */
  constructor(
    private readonly engine: { readonly grid: Grid; readonly state: CheckpointState },
    private readonly onDamaged: (block: DamagedBlock) => void,
    private readonly skipsMax = skipsMaxDefault,
  ) {
    const { grid, state } = engine;
    this.reader = new BlockReader(grid, grid.io.allocate(scrubReadsMax * blockSize), null);
    this.cursor = new RefCursor(state, visitAll);
  }

  /** A pass has begun, and has not ended. */
  get running(): boolean {
    if (this.leg === Leg.upper || this.leg === Leg.lower) return true;
    return this.reader.running || this.waiting.length > 0;
  }

  /** Begins a pass with the blocks from this address upwards. Returns how many it reads at most. */
  begin(firstAddress: number): number {
    assert(!this.running, "one pass at a time");
    const { freeSet, newAddresses } = this.engine.grid;
    this.firstAddress = firstAddress;
    this.leg = Leg.upper;
    this.cursor.restart();
    newAddresses.clear();
    return freeSet.acquiredCount - freeSet.releasedCount;
  }

  /** Starts up to `count` reads, unless earlier ones are in flight. Returns how many. */
  read(count: number): number {
    if (!this.running || this.reader.running || this.engine.grid.halted) return 0;
    while (this.waiting.length > 0) {
      if (!this.report(this.waiting[0]!.request, this.waiting[0]!.block)) return 0;
      this.waiting.shift();
    }
    this.readsLeft = count;
    this.skipsLeft = this.skipsMax;
    this.reader.run(this, ignore);
    const started = count - this.readsLeft;
    this.readsLeft = 0;
    return started;
  }

  next(request: BlockRequest): boolean {
    while (this.readsLeft > 0 && this.skipsLeft > 0 && this.leg !== Leg.ended) {
      if (!this.cursor.next(request)) {
        this.leg += 1;
        this.cursor.restart();
      } else if (this.isDue(request.ref[0]!)) {
        this.readsLeft -= 1;
        return true;
      } else {
        this.skipsLeft -= 1;
      }
    }
    return false;
  }

  private isDue(address: number): boolean {
    if (address >= this.firstAddress !== (this.leg === Leg.upper)) return false;
    return this.isUnchanged(address) && !this.engine.grid.isUnwritten(address);
  }

  /** The address has belonged to one block since the pass began, and the newest checkpoint has not let go of it. */
  private isUnchanged(address: number): boolean {
    const { freeSet, newAddresses } = this.engine.grid;
    if (newAddresses.has(address)) return false;
    return freeSet.isAcquired(address) && !freeSet.isReleased(address);
  }

  received(): void {}

  damaged(request: BlockRequest, block: DamagedBlock): void {
    if (this.report(request, block)) return;
    const copy = Object.assign(new BlockRequest(), request, { ref: request.ref.slice() });
    this.waiting.push({ request: copy, block });
  }

  /** Returns false if the repair queue is full. */
  private report(request: BlockRequest, block: DamagedBlock): boolean {
    if (!this.isUnchanged(block.address)) return true;
    const { repairs } = this.engine.grid;
    if (repairs !== null) return repairs.schedule(request, block);
    this.onDamaged(block);
    return true;
  }
}

function ignore(): void {}
