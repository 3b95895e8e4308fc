/**
 * Builds the blocks of a run: merges sorted inputs into successive outputs, and builds the filter of each. An input may
 * consist of several parts, such as blocks that were read one by one. A task can also sort, with one input and one
 * output.
 *
 * A plan describes the work. It is an array of words that C++ also reads and writes its results to (`BuildPlan` in
 * native/sorted_runs/build.h), so another thread can execute it while this one continues (work-thread.ts). `run`
 * executes it in this thread, with the given kernels. Both produce identical output.
 */
import { assert } from "../../../core/assert.ts";
import { nativeLayout } from "../../layout.ts";
import {
  entryKeyAt,
  entryWordsLong,
  filterWords,
  mergeCursorWords,
  mergeInputsMax,
  type RunKernels,
} from "./run-kernels.ts";

export const buildPartsMax = nativeLayout.buildPartsMax;
export const buildOutputsMax = nativeLayout.buildOutputsMax;

const entryWordsWord = 0;
const inputsWord = 1;
const outputsWord = 2;
const filteredWord = 3;
const filterAtWord = 4;
const seedWord = 5;
const builtWord = 6;
const sortWord = 7;

const inputsAt = 8;
/** Per input: the number of parts and whether more will follow; then the begin and end of each part. */
const inputPartsAt = 2;
const inputWords = inputPartsAt + 2 * buildPartsMax;

const outputsAt = inputsAt + mergeInputsMax * inputWords;
/** Per output: its start and its number of entries; then, per input, the next part and position. */
const outputNextAt = 2;
const outputWords = outputNextAt + 2 * mergeInputsMax;

assert(
  outputsAt + buildOutputsMax * outputWords === nativeLayout.buildPlanWords,
  "a plan is as long as the addon's",
);

export class BuildTask {
  readonly plan = new Uint32Array(nativeLayout.buildPlanWords);
  /** One array per input, then the target array, then the filters' array if there are filters. */
  readonly memory: Uint32Array[] = [];
  /** For `run`: the input arrays alone, each input's current part, and its position in that part. */
  private readonly sources: Uint32Array[] = [];
  private readonly parts = new Uint32Array(mergeInputsMax);
  private readonly cursors = new Uint32Array(mergeInputsMax * mergeCursorWords);

  /** @param kernels - The kernels that `run` uses. */
  constructor(private readonly kernels: RunKernels) {}

  /** Begins a new plan. Inputs are added next, the oldest first, then parts to each. */
  begin(entryWords: number): void {
    const { plan, memory } = this;
    plan.fill(0, 0, inputsAt);
    plan[entryWordsWord] = entryWords;
    memory.length = 0;
    this.sources.length = 0;
  }

  /** @param more - More entries follow after the parts that will be added. */
  addInput(words: Uint32Array, more: boolean): void {
    const input = this.memory.length;
    assert(input < mergeInputsMax, "a merge has 1 to 8 inputs");
    this.memory.push(words);
    this.sources.push(words);
    this.plan[inputsWord] = input + 1;
    const at = inputsAt + input * inputWords;
    this.plan[at] = 0;
    this.plan[at + 1] = more ? 1 : 0;
  }

  /** The next entries of the input that was added last: its words from `begin` to `end`. */
  addPart(begin: number, end: number): void {
    const at = inputsAt + (this.memory.length - 1) * inputWords;
    const part = this.plan[at]!;
    assert(part < buildPartsMax, "an input has a limited number of parts");
    this.plan[at + inputPartsAt + 2 * part] = begin;
    this.plan[at + inputPartsAt + 2 * part + 1] = end;
    this.plan[at] = part + 1;
  }

  /** After the inputs: where outputs go. */
  setTarget(words: Uint32Array): void {
    this.memory.push(words);
  }

  /** Call after `setTarget`: the outputs get filters, stored consecutively from filters[at]. */
  setFilters(filters: Uint32Array, at: number, seed: number): void {
    this.memory.push(filters);
    this.plan[filteredWord] = 1;
    this.plan[filterAtWord] = at;
    this.plan[seedWord] = seed;
  }

  /**
   * Call after `setTarget`: sorts the only input, which is unordered and has one part, into the only output. `scratch`
   * must have room for as many entries.
   */
  sortWith(scratch: Uint32Array): void {
    this.memory.push(scratch);
    this.plan[sortWord] = 1;
  }

  /** The next output: `entries` of them, from target[at] on. */
  addOutput(at: number, entries: number): void {
    const output = this.plan[outputsWord]!;
    assert(output < buildOutputsMax, "a task has a limited number of outputs");
    this.plan[outputsAt + output * outputWords] = at;
    this.plan[outputsAt + output * outputWords + 1] = entries;
    this.plan[outputsWord] = output + 1;
  }

  /** Result: the number of complete outputs. The rest are incomplete if an input with more to come ran out. */
  get built(): number {
    return this.plan[builtWord]!;
  }

  /** Result: after `output`, the next entry of an input is in this part … */
  nextPart(output: number, input: number): number {
    return this.plan[outputsAt + output * outputWords + outputNextAt + 2 * input]!;
  }

  /** … at this word; at the part's end, it is the first one of the next part. */
  nextAt(output: number, input: number): number {
    return this.plan[outputsAt + output * outputWords + outputNextAt + 2 * input + 1]!;
  }

  /** The task's output: the entries of complete outputs, and their filters. Allocates; for tests. */
  results(): Uint32Array[] {
    const { plan, memory, built } = this;
    const inputs = plan[inputsWord]!;
    const written: Uint32Array[] = [];
    for (let output = 0; output < built; output += 1) {
      const at = outputsAt + output * outputWords;
      const end = plan[at]! + plan[at + 1]! * plan[entryWordsWord]!;
      written.push(memory[inputs]!.subarray(plan[at]!, end));
    }
    if (plan[filteredWord] === 0) return written;
    const from = plan[filterAtWord]!;
    written.push(memory[inputs + 1]!.subarray(from, from + built * filterWords));
    return written;
  }

  /** Runs the task now, in this thread. */
  run(): void {
    if (this.plan[sortWord] !== 0) {
      this.sort();
      return;
    }
    const { plan, memory, sources, parts, cursors } = this;
    const entryWords = plan[entryWordsWord]!;
    const inputs = plan[inputsWord]!;
    const target = memory[inputs]!;
    parts.fill(0);
    for (let input = 0; input < inputs; input += 1) this.placeCursor(input, 0);
    for (let output = 0; output < plan[outputsWord]!; output += 1) {
      const at = outputsAt + output * outputWords;
      const begin = plan[at]!;
      const entries = plan[at + 1]!;
      for (let written = 0; written < entries;) {
        for (let input = 0; input < inputs; input += 1) {
          const cursor = input * mergeCursorWords;
          const count = plan[inputsAt + input * inputWords]!;
          while (cursors[cursor] === cursors[cursor + 1] && parts[input]! + 1 < count) {
            parts[input] = parts[input]! + 1;
            this.placeCursor(input, parts[input]!);
          }
        }
        const some = this.kernels.mergeEntries(
          target,
          begin + written * entryWords,
          entries - written,
          entryWords,
          sources,
          cursors,
        );
        if (some === 0) return;
        written += some;
      }
      if (plan[filteredWord] !== 0) {
        assert(entryWords === entryWordsLong, "filters are of ids");
        const filterAt = plan[filterAtWord]! + output * filterWords;
        const filters = memory[inputs + 1]!;
        const keyAt = begin + entryKeyAt;
        const seed = plan[seedWord]!;
        this.kernels.buildFilter(filters, filterAt, target, keyAt, entryWords, entries, seed);
      }
      for (let input = 0; input < inputs; input += 1) {
        plan[at + outputNextAt + 2 * input] = parts[input]!;
        plan[at + outputNextAt + 2 * input + 1] = cursors[input * mergeCursorWords]!;
      }
      plan[builtWord] = output + 1;
    }
  }

  private sort(): void {
    const { plan, memory } = this;
    const entryWords = plan[entryWordsWord]!;
    const [source, target, scratch] = memory;
    const begin = plan[inputsAt + inputPartsAt]!;
    const end = plan[inputsAt + inputPartsAt + 1]!;
    const at = plan[outputsAt]!;
    target!.set(source!.subarray(begin, end), at);
    this.kernels.sortEntries(target!, at, (end - begin) / entryWords, entryWords, scratch!);
    plan[builtWord] = 1;
  }

  private placeCursor(input: number, part: number): void {
    const at = inputsAt + input * inputWords;
    const cursor = input * mergeCursorWords;
    const count = this.plan[at]!;
    this.cursors[cursor] = this.plan[at + inputPartsAt + 2 * part]!;
    this.cursors[cursor + 1] = this.plan[at + inputPartsAt + 2 * part + 1]!;
    this.cursors[cursor + 2] = part + 1 < count ? 1 : this.plan[at + 1]!;
  }
}
