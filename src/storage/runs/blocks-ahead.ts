/**
 * Builds the blocks of an unfinished run before they are due. A block's content is known as soon as its inputs are. The
 * schedule (index-group.ts) decides when the block joins the run and where it goes on disk. So building may run ahead,
 * in another thread and at its own pace, without affecting what is written:
 *
 *   inputs ──task──▶ built, each in a slot of RunWrites ──take, when it is due──▶ run
 *
 * At most one task per run is in progress. Without another thread, a block is built when it is taken.
 *
 * Memory: blocks built ahead may hold half of the slots. The other half is for blocks that are due, and goes to only
 * one run at a time: the one that the op waits for. That run therefore always gets a slot once writes have completed,
 * and no op waits forever.
 */
import { assert } from "../../core/assert.ts";
import { type BuildTask, buildOutputsMax } from "../../native/kernels/sorted-runs/build-task.ts";
import type { Grid } from "../grid/grid.ts";
import type { Run } from "./run.ts";
import { type RunBuilder, Unsealed } from "./run-builder.ts";
import { SideTask } from "./side-task.ts";

/** The source of the entries that blocks are built from. */
export interface BlockInputs {
  /** Adds the entries that come next to the task. False: they are not in memory yet. */
  addTo(task: BuildTask): boolean;
  /** This many outputs of the task are built, so their inputs are no longer needed. */
  moveOn(task: BuildTask): void;
}

/** Free slots that a block needs at a time: its own, and one for sheets or filters. */
const slotsPerBlock = 2;

export class BlocksAhead {
  private to: Unsealed | null = null;
  private inputs: BlockInputs | null = null;
  /** Entries that the run will have. */
  private entries = 0;
  /** Slots of the blocks that are built and not taken, from the oldest. */
  private readonly built: number[] = [];
  /** Those of the task's outputs. */
  private readonly outputs: number[] = [];
  private readonly side: SideTask;

  /** @param onBuilt - Called when blocks have been built, never synchronously. */
  constructor(
    private readonly grid: Grid,
    private readonly builder: RunBuilder,
    private readonly onBuilt: () => void,
  ) {
    this.side = new SideTask(grid, builder.kernels, () => {
      this.takeOver();
      this.onBuilt();
    });
  }

  /** Starts building the blocks of `run`, which will have `entries` entries. */
  begin(run: Run, entries: number, inputs: BlockInputs): void {
    assert(this.to === null, "a run at a time");
    this.to = new Unsealed(run);
    this.entries = entries;
    this.inputs = inputs;
    run.reserve(Math.ceil(entries / run.blockEntries));
  }

  /** All blocks were taken. */
  end(): void {
    assert(this.to?.run.entries === this.entries, "built to the end");
    assert(this.built.length === 0 && !this.side.busy, "and nothing beyond it");
    this.to = null;
    this.inputs = null;
  }

  /** Builds the run's blocks up to number `wanted`, as far as inputs and memory allow. */
  buildAhead(wanted: number): void {
    const { to } = this;
    if (to === null || this.grid.computeIo === null || this.side.busy) return;
    const missing = wanted - to.given - this.built.length;
    if (missing <= 0) return;
    const { writes } = this.builder;
    const room = Math.min(writes.slots / 2 - writes.taken, writes.free - slotsPerBlock);
    if (room >= 1) this.start(to, Math.min(missing, Math.floor(room)));
  }

  /** Gives the builder the run's blocks up to number `due`. Returns false if that has to wait; call it again then. */
  takeUpTo(due: number, op: number): boolean {
    const { to, builder, built } = this;
    assert(to !== null, "a run is being built");
    const { writes } = builder;
    const { blockEntries } = to.run;
    const hasThread = this.grid.computeIo !== null;
    while (builder.seal(to, op)) {
      if (to.given >= due) return true;
      if (built.length === 0) {
        if (this.side.busy || writes.free < slotsPerBlock) return false;
        const room = hasThread ? writes.free - 1 : 1;
        if (!this.start(to, Math.min(due - to.given, room)) || built.length === 0) return false;
      }
      const left = this.entries - to.given * blockEntries;
      const count = Math.min(left, blockEntries);
      builder.addBlock(to, built.shift()!, count, count === left, hasThread);
    }
    return false;
  }

  /** Starts building up to `count` blocks. Returns false if the inputs are not in memory or their filters have no room. */
  private start({ run, given }: Unsealed, count: number): boolean {
    const { inputs, grid, builder } = this;
    const { task } = this.side;
    const { writes, filterSeed } = builder;
    assert(inputs !== null, "a run is built of something");
    const first = given + this.built.length;
    const filtered = run.filtered && grid.computeIo !== null;
    const room = filtered ? builder.filterRoom(run, first) : count;
    if (room === 0) return false;
    task.begin(run.entryWords);
    if (!inputs.addTo(task)) return false;
    task.setTarget(writes.buffer.words);
    if (filtered) {
      const at = builder.filterAt(run, first);
      task.setFilters(run.newFilters, at, filterSeed);
    }
    const last = first + Math.min(count, room, buildOutputsMax);
    for (let block = first; block < last; block += 1) {
      const left = this.entries - block * run.blockEntries;
      const slot = writes.take();
      this.outputs.push(slot);
      task.addOutput(writes.payloadAt(slot), Math.min(left, run.blockEntries));
    }
    if (grid.computeIo !== null) {
      this.side.start();
      return true;
    }
    task.run();
    this.takeOver();
    return true;
  }

  private takeOver(): void {
    const { inputs, outputs } = this;
    const { task } = this.side;
    assert(inputs !== null && task.built > 0, "inputs are there for a block or more");
    for (let output = 0; output < outputs.length; output += 1) {
      if (output < task.built) this.built.push(outputs[output]!);
      else this.builder.writes.giveBack(outputs[output]!);
    }
    outputs.length = 0;
    inputs.moveOn(task);
  }
}
