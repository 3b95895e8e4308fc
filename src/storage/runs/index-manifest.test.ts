import { expect, test } from "vitest";
import { formatLevels, levelLatest } from "../../core/format-level.ts";
import { Prng } from "../../core/prng.ts";
import { probeRunsMax } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { ManifestWords } from "../checkpoint/manifest-words.ts";
import { chainWords, indexRefs } from "../format.ts";
import { type CutPosition, positionZero } from "./cut-position.ts";
import { decodeIndexes, encodeIndexes, indexesWordsMax, type RunEntry } from "./index-manifest.ts";
import { IndexesState, type IndexPart, type MergePart, RunPart } from "./index-state.ts";
import { IndexId, type RunConstants } from "./options.ts";
import { decodeRunMetadata, type RunChain } from "./run-metadata.ts";

const constants: RunConstants = {
  barOps: 4,
  cutRows: 100,
  blockEntriesShort: 20,
  blockEntriesLong: 10,
  origin: positionZero,
};

const rows: CutPosition = { ...positionZero, transfers: 4000, usedUpIds: 400, accounts: 40 };
/** That of the checkpoint. */
const opNow = 2 ** 40;
const ref = new Uint32Array(4).fill(7);

/** The cut after `n` times 100 transfers, 10 used-up ids and an account. */
function cut(n: number): CutPosition {
  return { ...positionZero, transfers: 100 * n, usedUpIds: 10 * n, accounts: n };
}

function usedUp(n: number): CutPosition {
  return { ...positionZero, transfers: 0, usedUpIds: n, accounts: 0 };
}

function contentOf(chain: RunChain): Uint32Array {
  const words = new Uint32Array(chain.length / 4);
  chain.copyContent(0, words.length, words, 0);
  return words;
}

/** A run of rising entries with a chain of one block, as if a checkpoint had been frozen. */
function addRun(
  state: IndexesState,
  index: IndexPart,
  level: number,
  cuts: readonly [number, number],
  entries: number,
  complete: boolean,
): RunPart {
  const run = state.createRun(index, level, cut(cuts[0]), cut(cuts[1]));
  const blocks = Math.ceil(entries / index.blockEntries);
  run.entries = entries;
  run.complete = complete;
  run.reserve(blocks);
  for (let block = 0; block < blocks; block += 1) run.refs.push(1000 + block, ref, 0);
  for (let block = 0; block <= blocks; block += 1) {
    run.fences[block * run.entryWords + 2] = 3 * block + 1;
  }
  const filterBlocks = index.filtered ? Math.floor(blocks / 7) + (complete ? 1 : 0) : 0;
  for (let block = 0; block < filterBlocks; block += 1) run.filterRefs.push(2000 + block, ref, 0);
  run.chain.freeze();
  if (blocks > 0) run.chain.addBlock(3000);
  const part = new RunPart(run, complete, entries, blocks, filterBlocks);
  index.runs = [...index.runs, part];
  return part;
}

/** Eleven cuts, the last of them being written, a merge under way. */
function example(): IndexesState {
  const state = new IndexesState(constants);
  state.cut = cut(11);
  state.covered = cut(10);
  state.cutOp = opNow - 3;
  state.masksFrom = 17;
  const ids = state.indexes[IndexId.ids]!;
  for (let run = 4; run < 10; run += 1) addRun(state, ids, 0, [run, run + 1], 95, true);
  addRun(state, ids, 0, [10, 11], 80, false);
  addRun(state, ids, 1, [0, 4], 380, true);
  addRun(state, ids, 1, [4, 8], 150, false);
  ids.merges = [
    {
      level: 0,
      rowsAtStart: 900,
      opAtStart: 70,
      order: { blocksBefore: 3, blocksTogether: 60 },
      cursors: [10, 0, 0, 0, 5, 5, 0, 0],
    },
  ];
  const code = state.indexes[IndexId.code]!;
  addRun(state, code, 0, [0, 1], 7, true);
  addRun(state, code, 0, [10, 11], 0, false);
  return state;
}

/** The section, between two words and one that are not its own. */
function encode(state: IndexesState, level = levelLatest): Uint32Array {
  const runs = state.indexes.flatMap((index) => index.runs).length;
  const words = new Uint32Array(2 + indexesWordsMax(state, runs) + 1);
  const writer = new ManifestWords(words.subarray(2, -1), level);
  encodeIndexes(writer, state);
  expect(writer.overrun).toBe(false);
  return words.slice(0, 2 + writer.at + 1);
}

interface Decoded {
  readonly state: IndexesState;
  readonly end: number | string;
  readonly entries: RunEntry[];
}

function decode(words: Uint32Array, rowsNow = rows, level = levelLatest): Decoded {
  const state = new IndexesState(constants);
  const entries: RunEntry[] = [];
  const reader = new ManifestWords(words.subarray(2), level);
  const result = decodeIndexes(reader, state, opNow, rowsNow, entries);
  if (typeof result === "string") return { state, end: result, entries };
  return { state, end: result ? 2 + reader.at : -1, entries };
}

test.each(formatLevels)("what is encoded is decoded, at level $number", (level) => {
  const state = Object.assign(example(), { padding: 9, paddingAtCut: 4 });
  const words = encode(state, level);
  const { state: read, end, entries } = decode(words, rows, level);
  expect(end).toBe(words.length - 1);
  expect([read.cut, read.covered, read.cutOp]).toEqual([state.cut, state.covered, state.cutOp]);
  expect([read.padding, read.paddingAtCut]).toEqual(level.padsIndexes ? [9, 4] : [0, 0]);
  expect(read.masksFrom).toBe(level.masksRows ? 17 : Number.POSITIVE_INFINITY);
  const written = state.indexes.flatMap(({ runs }) => runs);
  expect(entries.map(({ part }) => part)).toEqual(read.indexes.flatMap(({ runs }) => runs));
  expect(entries.length).toBe(written.length);
  for (const [at, { part, length, blocks, head }] of entries.entries()) {
    const { run, complete, entries: count, blocks: dataBlocks, filterBlocks } = written[at]!;
    expect([part.complete, part.entries, part.blocks, part.filterBlocks]).toEqual([
      complete,
      count,
      dataBlocks,
      filterBlocks,
    ]);
    expect([part.run.level, part.run.first, part.run.end]).toEqual([run.level, run.first, run.end]);
    expect([length, blocks]).toEqual([run.chain.length, run.chain.blocks]);
    expect(head[0]).toBe(dataBlocks > 0 ? 3000 : 0);
    part.run.chain.words = contentOf(run.chain);
    part.run.chain.length = length;
    expect(decodeRunMetadata(part)).toBe(true);
    expect(part.run.refs).toEqual(run.refs);
    expect(part.run.filterRefs).toEqual(run.filterRefs);
    const fences = dataBlocks === 0 ? 0 : (dataBlocks + 1) * run.entryWords;
    expect(part.run.fences.subarray(0, fences)).toEqual(run.fences.subarray(0, fences));
    expect([part.run.entries, part.run.complete, part.run.changed]).toEqual([
      count,
      complete,
      false,
    ]);
  }
  expect(read.indexes.map(({ merges }) => merges)).toEqual(
    state.indexes.map(({ merges }) => merges),
  );
  expect(encode(read, level).length).toBe(words.length);
});

test("metadata of several chain blocks stays as it was frozen while its run grows", () => {
  const state = new IndexesState(constants);
  const index = state.indexes[0]!;
  const blocks = 2 * indexRefs + 5;
  const { run, filterBlocks } = addRun(state, index, 1, [0, 1], blocks * index.blockEntries, false);
  const refs = (first: number, count: number): number[] =>
    Array.from({ length: count }, (_, block) => [first + block, ...ref.subarray(0, 4)]).flat();
  const expected = [...refs(1000, blocks), ...run.fences, ...refs(2000, filterBlocks)];
  run.reserve(blocks + 1);
  run.fences.fill(7, blocks * run.entryWords);
  run.refs.push(1, ref, 0);
  run.filterRefs.push(2, ref, 0);
  const words = new Uint32Array(run.chain.length / 4);
  for (let first = 0; first < words.length; first += chainWords) {
    run.chain.copyContent(first, Math.min(chainWords, words.length - first), words, first);
  }
  expect(words.join()).toBe(expected.join());
});

test("metadata whose entries do not rise is refused", () => {
  const state = example();
  const { entries } = decode(encode(state));
  const { part, length } = entries[0]!;
  const written = contentOf(state.indexes[0]!.runs[0]!.run.chain);
  const fence = part.blocks * 5 + 4 * 6 + 2;
  written[fence] = 1000;
  part.run.chain.words = written;
  part.run.chain.length = length;
  expect(decodeRunMetadata(part)).toBe(false);
});

test.each<[string, (state: IndexesState) => void]>([
  ["a cut beyond the rows", (state) => (state.cut = cut(50))],
  ["a cut before what is covered", (state) => (state.cut = cut(9))],
  ["a run that is no longer covered", (state) => (state.covered = cut(8))],
  ["runs out of order", ({ indexes }) => (indexes[0]!.runs = indexes[0]!.runs.toReversed())],
  ["runs of the same rows", ({ indexes: [ids] }) => (ids!.runs = [ids!.runs[0]!, ...ids!.runs])],
  ["an output without a merge", ({ indexes }) => (indexes[0]!.merges = [])],
  [
    "a merge without an output",
    ({ indexes: [ids] }) =>
      (ids!.runs = ids!.runs.filter((part) => ids!.unfinishedRun(1) !== part)),
  ],
  [
    "a merge without inputs",
    ({ indexes: [ids] }) => (ids!.runs = ids!.runs.filter(({ run }) => run.level > 0)),
  ],
  ["a merge of a level without runs", ({ indexes }) => change(indexes[0]!, { level: 3 })],
  ["a merge twice", ({ indexes: [ids] }) => (ids!.merges = [ids!.merges[0]!, ids!.merges[0]!])],
  ["a merge that begins later", ({ indexes }) => change(indexes[0]!, { rowsAtStart: 4441 })],
  ["a merge of a later op", ({ indexes }) => change(indexes[0]!, { opAtStart: opNow + 1 })],
  [
    "a merge that would not end in time",
    ({ indexes }) => change(indexes[0]!, { order: { blocksBefore: 23, blocksTogether: 60 } }),
  ],
  ["more padding at the cut than in all", (state) => (state.paddingAtCut = 10)],
  [
    "more padding than its ops can have added",
    (state) => (state.padding = opNow * constants.cutRows + 1),
  ],
  ["a cut at a later op", (state) => (state.cutOp = opNow + 1)],
  [
    "the op of a cut that there was not",
    (state) => {
      state.cut = cut(0);
      state.covered = cut(0);
      for (const index of state.indexes) Object.assign(index, { runs: [], merges: [] });
    },
  ],
  ["a cursor beyond its run", ({ indexes }) => cursors(indexes[0]!, [11, 0, 0, 0, 4, 0, 0, 0])],
  [
    "a cursor behind the last entry",
    ({ indexes }) => cursors(indexes[0]!, [9, 5, 0, 0, 5, 5, 0, 0]),
  ],
  ["a cursor beyond its block", ({ indexes }) => cursors(indexes[0]!, [10, 0, 0, 0, 4, 15, 0, 0])],
  [
    "cursors that tell of other entries",
    ({ indexes }) => cursors(indexes[0]!, [10, 0, 1, 0, 5, 5, 0, 0]),
  ],
  [
    "an output that stops in the middle of a block",
    (state) => {
      const [ids] = state.indexes;
      ids!.runs = ids!.runs.filter((part) => ids!.unfinishedRun(1) !== part);
      addRun(state, ids!, 1, [4, 8], 145, false);
      cursors(ids!, [10, 0, 0, 0, 5, 0, 0, 0]);
    },
  ],
  [
    "a merge that is over",
    (state) => {
      const [ids] = state.indexes;
      ids!.runs = ids!.runs.filter((part) => ids!.unfinishedRun(1) !== part);
      addRun(state, ids!, 1, [4, 8], 380, false);
      cursors(ids!, [10, 0, 10, 0, 10, 0, 10, 0]);
    },
  ],
  [
    "more runs than a lookup goes through",
    (state) => {
      const code = state.indexes[IndexId.code]!;
      code.runs = [];
      for (let run = 0; run <= probeRunsMax; run += 1) {
        const part = addRun(state, code, 0, [0, 1], 7, true);
        Object.assign(part.run, { first: usedUp(run), end: usedUp(run + 1) });
      }
    },
  ],
])("%s is refused", (_, spoil) => {
  const state = example();
  spoil(state);
  expect(decode(encode(state)).end).toBe(-1);
});

function change(index: IndexPart, changes: Partial<MergePart>): void {
  index.merges = [{ ...index.merges[0]!, ...changes }];
}

function cursors(index: IndexPart, given: readonly number[]): void {
  index.merges = [{ ...index.merges[0]!, cursors: given }];
}

test("other constants are told", () => {
  const words = encode(example());
  for (let at = 2; at < 6; at += 1) {
    const other = words.slice();
    other[at] = other[at]! + 1;
    expect(decode(other).end).toMatch(/^the checkpoint's indexes use different constants/);
  }
});

test("whatever stands there, decoding ends, and what passes is consistent", () => {
  const words = encode(example());
  const random = new Prng(5);
  let passed = 0;
  for (let round = 0; round < 8_000; round += 1) {
    const spoiled = words.slice(0, random.chance(0.1) ? random.below(words.length) : words.length);
    for (let changes = random.range(1, 3); changes > 0 && spoiled.length > 6; changes -= 1) {
      const at = 6 + random.below(spoiled.length - 6);
      spoiled[at] = random.chance(0.5) ? spoiled[at]! + random.range(0, 2) - 1 : random.u32();
    }
    const { end, state } = decode(spoiled);
    if (typeof end === "string" || end < 0) continue;
    passed += 1;
    for (const index of state.indexes) {
      for (const merge of index.merges) {
        const inputs = index.completeRuns(merge.level).slice(0, 4);
        for (const [input, part] of inputs.entries()) {
          const block = merge.cursors[2 * input]!;
          if (block === part.blocks) continue;
          expect(merge.cursors[2 * input + 1]).toBeLessThan(part.entriesIn(block));
        }
      }
      for (const part of index.runs) {
        expect(part.entries).toBeLessThanOrEqual(part.blocks * index.blockEntries);
        expect(part.run.end.transfers).toBeLessThanOrEqual(state.cut.transfers);
      }
    }
  }
  expect(passed).toBeGreaterThan(50);
});

test("masks cannot begin beyond the last transfer", () => {
  const state = example();
  state.masksFrom = rows.transfers;
  expect(decode(encode(state)).end).not.toBe(-1);
  state.masksFrom += 1;
  expect(decode(encode(state)).end).toBe(-1);
});
