/**
 * Merges the oldest runs of a level into one run of the next level, one output block at a time. Between blocks, the
 * merge's state is the next entry of each input and the output so far. A checkpoint stores that state.
 *
 * Blocks are built ahead (blocks-ahead.ts), so the inputs have been read further. Each input has two positions: after
 * the blocks in the output, and after all blocks that are built.
 *
 * Building a block needs two blocks of each input in memory. An output block has as many entries as an input block, so
 * it consumes at most the rest of one and all of the next.
 *
 * Merging eight runs instead of four would save a third of the merges, but every lookup would visit more runs. Moving
 * time-ordered ids between levels without rewriting them would need short blocks inside a run.
 */
import { assert } from "../../core/assert.ts";
import { type BuildTask, buildPartsMax } from "../../native/kernels/sorted-runs/build-task.ts";
import type { BlockInputs, BlocksAhead } from "./blocks-ahead.ts";
import type { MergeInput } from "./merge-input.ts";
import type { MergeOrder } from "./merge-order.ts";
import type { Run } from "./run.ts";

export class RunMerge implements BlockInputs {
  /** Per input, of its next entry: the block, and the entry within it; (blocks, 0) at the end. */
  readonly blockAt: Uint32Array;
  readonly entryAt: Uint32Array;
  /** Entries of all inputs, and how many blocks of the output they make. */
  readonly entries: number;
  readonly blocks: number;
  /** How many of them may be written: the pace as of the op that ended last. */
  allowed = 0;
  /** The readers of the inputs and the builder of the output. Unset before `begin`. */
  readers: readonly MergeInput[] = [];
  private ahead: BlocksAhead | null = null;
  /** Like `blockAt` and `entryAt`, but after all built blocks: where the next task begins. */
  private readonly builtBlockAt: Uint32Array;
  private readonly builtEntryAt: Uint32Array;
  /** Those of the blocks that are built and not in the output yet: per block, block and entry of each input. */
  private readonly places: number[] = [];

  constructor(
    /** Level of the inputs. */
    readonly level: number,
    /** Oldest first: the first runs of their level. */
    readonly inputs: readonly Run[],
    /** Level + 1, incomplete. */
    readonly output: Run,
    /** Rows and used-up ids when it began. */
    readonly rowsAtStart: number,
    /** The op at whose end it began. */
    readonly opAtStart: number,
    readonly order: MergeOrder,
  ) {
    this.blockAt = new Uint32Array(inputs.length);
    this.entryAt = new Uint32Array(inputs.length);
    this.builtBlockAt = new Uint32Array(inputs.length);
    this.builtEntryAt = new Uint32Array(inputs.length);
    let entries = 0;
    for (const run of inputs) {
      assert(run.blockEntries === output.blockEntries, "runs of an index have blocks of one size");
      entries += run.entries;
    }
    output.mergedFrom = inputs;
    this.entries = entries;
    this.blocks = Math.ceil(entries / output.blockEntries);
  }

  /** Starts reading at the stored position. */
  begin(readers: readonly MergeInput[], ahead: BlocksAhead): void {
    assert(readers.length === this.inputs.length, "a reader per input");
    this.readers = readers;
    this.ahead = ahead;
    this.builtBlockAt.set(this.blockAt);
    this.builtEntryAt.set(this.entryAt);
    for (let input = 0; input < readers.length; input += 1) {
      readers[input]!.begin(this.inputs[input]!, this.blockAt[input]!);
    }
    ahead.begin(this.output, this.entries, this);
  }

  /** Ends a finished merge. Its readers become idle, as does the output's builder, which is returned. */
  end(): BlocksAhead {
    const { ahead } = this;
    assert(this.done && ahead !== null, "a merge ends with its last block");
    for (const reader of this.readers) reader.end();
    ahead.end();
    this.ahead = null;
    return ahead;
  }

  /** The merge has its readers. It gets them shortly before its place in the merge order. */
  get begun(): boolean {
    return this.ahead !== null;
  }

  get done(): boolean {
    return this.output.blocks === this.blocks;
  }

  /** Builds output blocks up to number `wanted`. */
  buildAhead(wanted: number): void {
    this.ahead?.buildAhead(wanted);
  }

  /** Writes the output as far as it is allowed. Returns false if that has to wait. */
  advance(op: number): boolean {
    const { ahead, places, output, inputs } = this;
    if (this.allowed === 0) return true;
    assert(ahead !== null, "a merge that has begun");
    const before = output.blocks;
    const isDone = ahead.takeUpTo(this.allowed, op);
    const passed = 2 * inputs.length * (output.blocks - before);
    if (passed === 0) return isDone;
    for (let input = 0, at = passed - 2 * inputs.length; at < passed; input += 1, at += 2) {
      this.blockAt[input] = places[at]!;
      this.entryAt[input] = places[at + 1]!;
    }
    places.splice(0, passed);
    return isDone;
  }

  /** For `BlocksAhead`: all that is in memory of the inputs. */
  addTo(task: BuildTask): boolean {
    for (let input = 0; input < this.readers.length; input += 1) {
      const block = this.builtBlockAt[input]!;
      if (!this.readers[input]!.isReady(block)) return false;
      if (!this.readers[input]!.isReady(block + 1)) return false;
    }
    for (let input = 0; input < this.readers.length; input += 1) this.addInput(task, input);
    return true;
  }

  private addInput(task: BuildTask, input: number): void {
    const run = this.inputs[input]!;
    const reader = this.readers[input]!;
    const first = this.builtBlockAt[input]!;
    let end = first;
    while (end < run.blocks && end < first + buildPartsMax && reader.isReady(end)) end += 1;
    task.addInput(reader.words, end < run.blocks);
    if (first === end) task.addPart(0, 0);
    for (let block = first; block < end; block += 1) {
      const from = reader.entriesAt(block);
      const skipped = block === first ? this.builtEntryAt[input]! : 0;
      const to = from + run.entriesIn(block) * run.entryWords;
      task.addPart(from + skipped * run.entryWords, to);
    }
  }

  /** For `BlocksAhead`. */
  moveOn(task: BuildTask): void {
    const { inputs, places } = this;
    for (let output = 0; output < task.built; output += 1) {
      for (let input = 0; input < inputs.length; input += 1) {
        this.addPlace(input, task.nextPart(output, input), task.nextAt(output, input));
      }
    }
    const last = places.length - 2 * inputs.length;
    for (let input = 0; input < inputs.length; input += 1) {
      this.builtBlockAt[input] = places[last + 2 * input]!;
      this.builtEntryAt[input] = places[last + 2 * input + 1]!;
      this.readers[input]!.readAhead(this.builtBlockAt[input]!);
    }
  }

  /** Notes that an input's next entry is at word `at` of the task's `part`. */
  private addPlace(input: number, part: number, at: number): void {
    const run = this.inputs[input]!;
    const block = this.builtBlockAt[input]! + part;
    if (block === run.blocks) {
      this.places.push(block, 0);
      return;
    }
    const entry = (at - this.readers[input]!.entriesAt(block)) / run.entryWords;
    if (entry === run.entriesIn(block)) this.places.push(block + 1, 0);
    else this.places.push(block, entry);
  }
}
