/**
 * Entries of the sorted indexes in the tests of storage. Those of a row follow from its number and
 * salt alone, so the model of the rows is a model of the entries too. Runs are held against it
 * without sorting: entries that rise, that each are one of the model's, and that are as many as
 * the model has, are the model's.
 */

import { assert } from "../../src/core/assert.ts";
import { blockSize } from "../../src/core/limits.ts";
import { filterWords } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import { blockHeaderWords } from "../../src/storage/format.ts";
import { BlockReader, type BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { BlockShape } from "../../src/storage/runs/block-shape.ts";
import type { CutPosition } from "../../src/storage/runs/cut-position.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import { RunPart } from "../../src/storage/runs/index-state.ts";
import { blockFilters, IndexId, indexFormats, usedUpBit } from "../../src/storage/runs/options.ts";
import type { Run } from "../../src/storage/runs/run.ts";
import type { SortedIndex } from "../../src/storage/runs/sorted-index.ts";
import { checkFilter } from "./filter-check.ts";
import type { MemoryFile } from "./memory-file.ts";

/** Salts of transfers, and of used-up ids; the number of accounts, which change, but for their ids. */
export interface IndexedRows {
  readonly transfers: readonly number[];
  readonly usedUpIds: readonly number[];
  readonly accounts: number;
}

function mix(salt: number, word: number): number {
  return (Math.imul(salt ^ 0x2545_f491, word + 0x3779) ^ (salt >>> 7)) >>> 0;
}

/** The keys of a row in an index. */
function keysOf(index: number, row: number, rows: IndexedRows): readonly (readonly number[])[] {
  if (indexFormats[index]!.table === "accounts") return accountKeys(index, row);
  return transferKeys(index, row, rows.transfers[row]! >>> 0);
}

function accountKeys(index: number, row: number): readonly (readonly number[])[] {
  switch (index) {
    case IndexId.accountIds:
      return [[mix(row, 7), row, 0, 1]];
    case IndexId.accountUserData128:
      return row % 3 === 0 ? [[row % 7, 1, 0, 2]] : [];
    case IndexId.accountUserData64:
      return row % 4 === 0 ? [[mix(row, 5), row % 5]] : [];
    case IndexId.accountUserData32:
      return row % 50 < 25 ? [] : [[1 + (row % 9), 0]];
    default:
      return [[1 + (row % index), 0]];
  }
}

/** The keys of a transfer in an index; one of the accounts' keys for each side. */
function transferKeys(index: number, row: number, salt: number): readonly (readonly number[])[] {
  switch (index) {
    case IndexId.ids:
      return [[row, salt, mix(salt, 1), mix(salt, 2)]];
    case IndexId.accounts:
      return [
        [(mix(salt, 3) % 40) * 2, 0],
        [(mix(salt, 4) % 40) * 2 + 1, 0],
      ];
    case IndexId.userData128:
      return salt % 3 === 0 ? [[salt % 7, 1, 0, 2]] : [];
    case IndexId.userData64:
      return salt % 4 === 0 ? [[mix(salt, 5), salt % 5]] : [];
    case IndexId.userData32:
      // For a while nobody sets it: then there are runs of the others, and none of it.
      return row % 2000 < 1000 ? [] : [[1 + (mix(salt, 6) % 9), 0]];
    case IndexId.expiries:
      // These worlds also run at level 1, which lacks it. test/ledger/expiry-index.test.ts fills it.
      return [];
    case IndexId.ledger:
      return [[1 + (salt % 2), 0]];
    default:
      return [[1 + ((row >>> 6) % 3), 0]];
  }
}

function usedUpKey(number: number, salt: number): readonly number[] {
  return [number, mix(salt, 1), salt >>> 0, mix(salt, 3)];
}

/** The ledger's part at the end of an op, and after a start: adds the entries of rows from `from` on. */
export function addEntries(engine: StorageEngine, rows: IndexedRows, from: CutPosition): void {
  const { indexes } = engine;
  const all = engine.indexes.group.indexes;
  const counts = { ...positionZero, transfers: rows.transfers.length, accounts: rows.accounts };
  for (const index of all) {
    const { table } = indexFormats[index.id]!;
    for (let row = from[table]; row < counts[table]; row += 1) {
      for (const key of keysOf(index.id, row, rows)) {
        if (index.keyWords === 4) index.addLong(row, Uint32Array.from([9, ...key]), 1);
        else index.addShort(row, key[0]!, key[1]!);
      }
    }
  }
  for (let number = from.usedUpIds; number < rows.usedUpIds.length; number += 1) {
    const key = Uint32Array.from(usedUpKey(number, rows.usedUpIds[number]!));
    indexes.addUsedUp(number, key, 0);
  }
}

/** Every block of entries, or of filters, of every run: read and repaired like any other, or from memory while it is unwritten. */
function readRuns(
  engine: StorageEngine,
  file: MemoryFile,
  kind: "refs" | "filterRefs",
  onBlock: (run: Run, block: number, words: Uint32Array, at: number) => void,
): void {
  const { grid } = engine;
  const { group } = engine.indexes;
  const todo: { run: Run; part: RunPart; block: number }[] = [];
  for (const run of group.runs()) {
    const part = new RunPart(run, run.complete, run.entries, run.blocks, run.filterRefs.length);
    for (let block = 0; block < run[kind].length; block += 1) {
      const address = run[kind].address(block);
      if (!grid.isUnwritten(address)) {
        todo.push({ run, part, block });
        continue;
      }
      const at = group.writes.find(address);
      assert(at >= 0, "what is not written is in memory");
      onBlock(run, block, group.writes.buffer.words, at + blockHeaderWords);
    }
  }
  let next = 0;
  let done = false;
  const reader = new BlockReader(grid, grid.io.allocate(32 * blockSize), grid.repairs);
  reader.run(
    {
      next(request: BlockRequest): boolean {
        const item = todo[next];
        if (item === undefined) return false;
        if (kind === "refs") item.part.requestBlock(item.block, request);
        else item.part.requestFilters(item.block, request);
        request.tag = next;
        next += 1;
        return true;
      },
      received(request, words, at): void {
        const { run, block } = todo[request.tag]!;
        onBlock(run, block, words, at + blockHeaderWords);
      },
      damaged(_request, block): void {
        assert(false, `${block.name}: ${block.reason}`);
      },
    },
    () => {
      done = true;
    },
  );
  file.until(() => done);
}

/** The model's entries of an index for the rows and used-up ids from `first` on, below `end`. */
function* entriesOf(
  index: SortedIndex,
  rows: IndexedRows,
  first: CutPosition,
  end: CutPosition,
): Generator<readonly number[]> {
  const { table } = indexFormats[index.id]!;
  for (let row = first[table]; row < end[table]; row += 1) {
    for (const key of keysOf(index.id, row, rows)) {
      yield row < index.masksFrom ? [row, 0, ...key] : [row, 0, key[0]!, 1];
    }
  }
  if (index.id !== IndexId.ids) return;
  for (let number = first.usedUpIds; number < end.usedUpIds; number += 1) {
    yield [number, usedUpBit, ...usedUpKey(number, rows.usedUpIds[number]!)];
  }
}

/** The entries of single rows that an entry stands for, in rising order. The model counts those. */
function spell(index: SortedIndex, entry: readonly number[]): (readonly number[])[] {
  if (index.masksFrom === Number.POSITIVE_INFINITY || entry[3] === 0) return [entry];
  const first = (entry[0]! >>> 16) * 16;
  const bits = Array.from({ length: 16 }, (_, bit) => bit).filter((bit) => (entry[0]! >>> bit) & 1);
  assert(bits.length > 0, "a mask has a row");
  return bits.map((bit) => [first + bit, ...entry.slice(1)]);
}

function compare(a: readonly number[], b: readonly number[]): number {
  for (let word = a.length - 1; word >= 0; word -= 1) {
    if (a[word] !== b[word]) return a[word]! - b[word]!;
  }
  return 0;
}

/** An entry that was read is what its row has. */
function checkEntry(
  index: SortedIndex,
  rows: IndexedRows,
  run: Run,
  entry: readonly number[],
): void {
  const [row, rowHigh] = entry as [number, number];
  const usedUp = rowHigh === usedUpBit;
  const [from, to] = usedUp ? [run.first.usedUpIds, run.end.usedUpIds] : [run.firstRow, run.endRow];
  assert(row >= from && row < to, `${index.name}: an entry is of the run's rows`);
  const table = usedUp ? "usedUpIds" : indexFormats[run.index]!.table;
  const position = { ...positionZero, [table]: row };
  const next = { ...positionZero, [table]: row + 1 };
  for (const expected of entriesOf(index, rows, position, next)) {
    if (compare(expected, entry) === 0) return;
  }
  assert(false, `${index.name}: an entry is as it was added`);
}

/** Every run of every index is what the model says. Nothing else is going on. */
export function checkRuns(engine: StorageEngine, file: MemoryFile, rows: IndexedRows): void {
  const { group } = engine.indexes;
  const filterBlocks = new Map<number, Uint32Array>();
  readRuns(engine, file, "filterRefs", (run, block, words, at) => {
    const count = Math.min(blockFilters, run.blocks - block * blockFilters);
    filterBlocks.set(run.filterRefs.address(block), words.slice(at, at + count * filterWords));
  });
  const counts = new Map<Run, number>();
  readRuns(engine, file, "refs", (run, block, stored, payloadAt) => {
    const index = group.indexes[run.index]!;
    const shape = new BlockShape().locate(run, block);
    const words = new Uint32Array(shape.count * run.entryWords);
    shape.copy(
      group.options.kernels,
      stored,
      payloadAt - blockHeaderWords,
      0,
      shape.count,
      words,
      0,
    );
    let before: number[] = [];
    for (let entry = 0; entry < run.entriesIn(block); entry += 1) {
      const entryAt = entry * run.entryWords;
      const found = Array.from(words.subarray(entryAt, entryAt + run.entryWords));
      for (const single of spell(index, found)) {
        checkEntry(index, rows, run, single);
        counts.set(run, (counts.get(run) ?? 0) + 1);
      }
      if (entry > 0) assert(compare(before, found) < 0, "the entries of a block rise");
      before = found;
    }
    if (run.filtered) {
      const filterBlock = Math.floor(block / blockFilters);
      const written = filterBlock < run.filterRefs.length;
      const filters = written ? filterBlocks.get(run.filterRefs.address(filterBlock))! : null;
      checkFilter(group, run, block, words, 0, filters, (block % blockFilters) * filterWords);
    }
    assert(run.compareFence(block, words, 0) === 0, "a fence is the first entry of its block");
    const lastAt = (run.entriesIn(block) - 1) * run.entryWords;
    const order = run.compareFence(block + 1, words, lastAt);
    assert(block + 1 === run.blocks ? order === 0 : order > 0, "blocks are in order");
  });
  for (const index of group.indexes) checkComplete(index, rows, group.covered, counts);
}

function checkComplete(
  index: SortedIndex,
  rows: IndexedRows,
  covered: CutPosition,
  counts: ReadonlyMap<Run, number>,
): void {
  let complete = 0;
  for (const run of index.runs()) {
    const lastAt = run.blocks * run.entryWords;
    const last = spell(index, [...run.fences.subarray(lastAt, lastAt + run.entryWords)]).at(-1)!;
    const count = counts.get(run) ?? 0;
    let expected = 0;
    for (const entry of entriesOf(index, rows, run.first, run.end)) {
      // Of an unfinished run: what is below its last entry.
      if (run.complete || (run.blocks > 0 && compare(entry, last) <= 0)) expected += 1;
    }
    assert(count === expected, `${index.name}: a run has all entries up to its last`);
    if (run.complete) complete += count;
  }
  let all = 0;
  for (const _ of entriesOf(index, rows, positionZero, covered)) all += 1;
  assert(complete === all, `${index.name}: complete runs have the entries of all rows covered`);
}
