import * as fc from "fast-check";
import { expect, test } from "vitest";
import { drawEntries, native, portable, shapes } from "../../../../test/support/run-entries.ts";
import { casesWith, has, needs } from "../../../../test/support/systems.ts";
import { assert } from "../../../core/assert.ts";
import { Prng } from "../../../core/prng.ts";
import { workThread } from "../../work-thread.ts";
import { BuildTask, buildOutputsMax, buildPartsMax } from "./build-task.ts";
import { filterWords, mergeInputsMax, type RunKernels } from "./run-kernels.ts";

const thread = workThread()!;
assert(thread !== null || !has.addon, "the addon is built where the tests run");

const drawn = fc.record({
  shape: fc.constantFrom(...shapes),
  entryWords: fc.constantFrom(4, 6),
  inputs: fc.array(fc.array(fc.nat(60), { minLength: 1, maxLength: buildPartsMax }), {
    minLength: 1,
    maxLength: mergeInputsMax,
  }),
  blockEntries: fc.integer({ min: 1, max: 90 }),
  outputs: fc.integer({ min: 1, max: buildOutputsMax }),
  more: fc.nat(255),
  seed: fc.nat(2 ** 31),
});

type Drawn = typeof drawn extends fc.Arbitrary<infer Value> ? Value : never;

interface Input {
  readonly words: Uint32Array;
  /** Where each part begins and ends. */
  readonly parts: readonly [number, number][];
}

/** Sorted entries, cut in parts that lie in any order, with others between them. */
function drawInput(parts: readonly number[], value: Drawn, random: Prng): Input {
  const { entryWords } = value;
  const count = parts.reduce((sum, part) => sum + part, 0);
  const sorted = drawEntries(value.shape, count, entryWords, random.below(2 ** 31));
  portable.sortEntries(sorted, 0, count, entryWords, new Uint32Array(count * entryWords));
  const words = new Uint32Array((count + parts.length) * entryWords + 3).fill(5);
  const places: [number, number][] = [];
  let at = 3;
  let from = count;
  for (let part = parts.length - 1; part >= 0; part -= 1) {
    const length = parts[part]! * entryWords;
    from -= parts[part]!;
    words.set(sorted.subarray(from * entryWords, from * entryWords + length), at);
    places.unshift([at, at + length]);
    at += length + entryWords;
  }
  return { words, parts: places };
}

function makeTask(kernels: RunKernels, value: Drawn): { task: BuildTask; target: Uint32Array } {
  const { entryWords, inputs, blockEntries, outputs, more, seed } = value;
  const random = new Prng(seed);
  const task = new BuildTask(kernels);
  task.begin(entryWords);
  for (const [index, parts] of inputs.entries()) {
    const input = drawInput(parts, value, random);
    task.addInput(input.words, ((more >>> index) & 1) === 1);
    for (const [begin, end] of input.parts) task.addPart(begin, end);
  }
  const target = new Uint32Array(outputs * (blockEntries * entryWords + 2)).fill(9);
  task.setTarget(target);
  if (entryWords === 6) task.setFilters(new Uint32Array((outputs + 1) * filterWords), 7, seed);
  for (let output = outputs - 1; output >= 0; output -= 1) {
    task.addOutput(output * (blockEntries * entryWords + 2) + 1, blockEntries);
  }
  return { task, target };
}

/** As toEqual, which takes a hundred times as long. */
function same(one: Uint32Array, other: Uint32Array): boolean {
  const bytes = (words: Uint32Array): Uint8Array =>
    new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
  return Buffer.compare(bytes(one), bytes(other)) === 0;
}

const compute = (task: BuildTask): Promise<void> =>
  new Promise((resolve) => thread.build(task, resolve));

test("outputs are all entries in order, as many as are certain", async () => {
  await fc.assert(
    fc.property(drawn, (value) => {
      const { task } = makeTask(native, value);
      const { entryWords, inputs, blockEntries, outputs, more } = value;
      task.run();
      const random = new Prng(value.seed);
      const all = inputs.map((parts) => drawInput(parts, value, random));
      const joined = all.flatMap(({ words, parts }) =>
        parts.flatMap(([begin, end]) => [...words.subarray(begin, end)]),
      );
      const sorted = Uint32Array.from(joined);
      const count = sorted.length / entryWords;
      portable.sortEntries(sorted, 0, count, entryWords, new Uint32Array(sorted.length));
      const built = task.results().slice(0, task.built);
      for (const [output, words] of built.entries()) {
        const from = output * blockEntries * entryWords;
        expect(same(words, sorted.subarray(from, from + words.length))).toBe(true);
      }
      // With nothing more to come, only want of entries ends it.
      const ended = inputs.every((_, index) => ((more >>> index) & 1) === 0);
      if (ended) expect(task.built).toBe(Math.min(outputs, Math.floor(count / blockEntries)));
    }),
    { numRuns: 150 },
  );
});

test("the thread and both kernels give the same words", needs("addon"), async () => {
  await fc.assert(
    fc.property(drawn, async (value) => {
      const here = makeTask(portable, value);
      const there = makeTask(native, value);
      here.task.run();
      await compute(there.task);
      // What is written of an output that is not complete means nothing.
      expect(same(there.task.plan, here.task.plan)).toBe(true);
      const results = here.task.results();
      for (const [index, words] of there.task.results().entries()) {
        expect(same(words, results[index]!)).toBe(true);
      }
      if (here.task.built === value.outputs) expect(same(there.target, here.target)).toBe(true);
    }),
    { numRuns: 150 },
  );
});

test("one input is sorted into one output, here and in the thread", async () => {
  const entries = drawEntries("random", 1000, 6, 3);
  const sorted = entries.slice(0, 6000);
  portable.sortEntries(sorted, 0, 1000, 6, new Uint32Array(6000));
  for (const kernels of [native, portable, ...casesWith("addon", null)]) {
    const task = new BuildTask(kernels ?? native);
    task.begin(6);
    task.addInput(entries, false);
    task.addPart(0, 6000);
    task.setTarget(new Uint32Array(6010));
    task.sortWith(new Uint32Array(6000));
    task.addOutput(10, 1000);
    if (kernels === null) await compute(task);
    else task.run();
    expect(task.built).toBe(1);
    expect(same(task.results()[0]!, sorted)).toBe(true);
  }
});

test("tasks end in the order in which they began", needs("addon"), async () => {
  const order: number[] = [];
  const value = (await fc.sample(drawn, { seed: 1, numRuns: 1 }))[0]!;
  await Promise.all(
    Array.from({ length: 50 }, (_, index) =>
      compute(makeTask(native, value).task).then(() => order.push(index)),
    ),
  );
  expect(order).toEqual(Array.from({ length: 50 }, (_, index) => index));
});

test("the thread refuses what does not lie in its memory", needs("addon"), () => {
  const entries = new Uint32Array(60);
  const target = new Uint32Array(60);
  const filters = new Uint32Array(filterWords);
  const begin = (parts: [number, number][], input = entries): BuildTask => {
    const task = new BuildTask(native);
    task.begin(6);
    task.addInput(input, false);
    for (const [from, to] of parts) task.addPart(from, to);
    task.setTarget(target);
    return task;
  };
  const refused = (task: BuildTask): void => {
    expect(() => thread.build(task, () => {})).toThrow(RangeError);
  };
  const outside = begin([[0, 66]]);
  outside.addOutput(0, 1);
  refused(outside);
  const broken = begin([[0, 59]]);
  broken.addOutput(0, 1);
  refused(broken);
  const long = begin([[0, 60]]);
  long.addOutput(6, 10);
  refused(long);
  const twice = begin([[0, 60]]);
  twice.addOutput(0, 2);
  twice.addOutput(11, 2);
  refused(twice);
  const itself = begin([[0, 60]], target);
  itself.addOutput(54, 1);
  refused(itself);
  const few = begin([[0, 60]]);
  few.setFilters(filters, 1, 0);
  few.addOutput(0, 1);
  refused(few);
  const none = begin([[0, 60]]);
  refused(none);
});
