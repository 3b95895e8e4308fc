/** From format level 3 on, blocks of rows omit words that are zero. The level's masks pass through the same worlds. */
import { expect, test, vi } from "vitest";
import { levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { portableRowKernels } from "../../src/native/kernels/row-kernels.ts";
import { CheckpointFetch } from "../../src/storage/checkpoint/checkpoint-fetch.ts";
import { BlockType, blockHeaderWords, blockLayout } from "../../src/storage/format.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import { ReusedMemory } from "../support/reused-memory.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import { Donor } from "./donor.ts";
import { run, sameBlocks } from "./repair-worlds.ts";
import { type Load, type Machine, World } from "./world.ts";
import { content, rowShapes, shapedSalt } from "./world-model.ts";
import { appendRows } from "./world-ops.ts";

const sheetRows = 510;

function load(seed: number, raiseOp: number, rowsMax = 1500): Load {
  const upgrades = { [raiseOp]: settingsOf(levelLatest) };
  const runs = { cutRows: 1500, blockEntriesShort: 1000, blockEntriesLong: 1000 };
  return {
    seed,
    interval: 4,
    rowsMax,
    touchesMax: 5,
    accountsMax: 50,
    runs,
    upgrades,
    sparse: true,
  };
}

function machine(seed: number): Machine {
  const cacheBytes = (seed % 2) * (4 << 20);
  return { seed, cacheBytes, pageCopyBytes: 1 << 20, recentBlocks: 0, ticksMax: seed % 7 };
}

/** The sheets of each sealed block. */
function blocksOf({ refs }: AppendTable): number[] {
  const blocks: number[] = [];
  for (let first = 0; first < refs.length; first += blocks.at(-1)!) {
    blocks.push(refs.sheetsFrom(first));
  }
  return blocks;
}

/** The same by the rule of src/storage/tables/sheet-packer.ts, for a table that had `before` rows at the raise. */
function expectedBlocks(salts: readonly number[], before: number): number[] {
  const blocks = Array<number>(Math.floor(before / sheetRows)).fill(1);
  const fits = (first: number, sheets: number): boolean => {
    const rows = salts.slice(first * sheetRows, (first + sheets) * sheetRows);
    let width = 1;
    for (let word = 1; word < 32; word += 1) {
      if (rows.some((salt) => content(salt, word) !== 0)) width += 1;
    }
    return sheets <= 8 && sheets * width <= 32;
  };
  let first = blocks.length;
  for (let sheets = 1; (first + sheets) * sheetRows <= salts.length; sheets += 1) {
    if (fits(first, sheets + 1)) continue;
    blocks.push(sheets);
    first += sheets;
    sheets = 0;
  }
  return blocks;
}

test("rows survive restarts, and every replica seals the blocks that the rule names", sweep, () => {
  const sizes = new Set<number>();
  let openAtStart = 0;
  for (const seed of everyNth(3, [1, 2, 3, 4, 5, 6, 7, 8, 9])) {
    const raiseOp = 1 + (seed % 5);
    const world = run(new World(load(seed, raiseOp), machine(seed)), raiseOp - 1);
    const before = world.model.append.map((rows) => rows.length);
    const random = new Prng(seed);
    while (world.op < 40) {
      world.step();
      if (!random.chance(0.1)) continue;
      world.crash();
      if (world.engine.state.append.some(({ tailRows }) => tailRows > sheetRows)) openAtStart += 1;
    }
    world.finishCheckpoint();
    world.checkAll();
    expect(world.engine.indexes.group.masksFrom).toBe(before[0]);
    const { transfers, balances, expiries } = world.engine;
    for (const [index, table] of [transfers, balances].entries()) {
      expect(blocksOf(table)).toEqual(expectedBlocks(world.model.append[index]!, before[index]!));
      expect(table.sealedBlocks).toBe(blocksOf(table).length);
      for (const sheets of blocksOf(table)) sizes.add(sheets);
    }
    expect(expiries.sealedBlocks).toBe(expiries.sealedSheets);

    const twin = run(
      new World(world.load, machine(seed + 1), { rowKernels: portableRowKernels }),
      40,
    );
    for (const [op, root] of world.roots) expect(twin.roots.get(op)).toEqual(root);
    expect(twin.integrity()).toMatchObject({ damaged: [], problems: [] });
  }
  expect([...sizes]).toEqual(expect.arrayContaining([1, 2, 3, 4, 8]));
  expect(openAtStart).toBeGreaterThan(2);
});

test("power fails at every completion", sweep, () => {
  const little = load(2, 2, 900);
  const twin = new World(little, machine(2));
  expect(twin.tryUntil(13)).toBe(true);
  expect(Math.max(...twin.appendTables().flatMap(blocksOf))).toBeGreaterThan(1);
  const memory = new ReusedMemory();
  let crashes = 0;
  for (let failAt = 0; ; failAt += sized(29, 3)) {
    const world = new World(little, machine(failAt), {}, () => {}, memory);
    world.file.ticksUntilFailure = failAt;
    if (world.tryUntil(13)) break;
    crashes += 1;
    world.crash();
    expect(world.tryUntil(13)).toBe(true);
    for (const [op, root] of world.roots) expect(root).toEqual(twin.roots.get(op));
    expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
  }
  expect(crashes).toBeGreaterThan(3);
});

/** A world at the latest level whose ops only add balances, of one shape. */
function balancesOnly(opRowsMax: number): { world: World; add(rows: number, shape: number): void } {
  const world = new World(load(1, 1, opRowsMax), machine(2));
  world.engine.configure(settingsOf(levelLatest));
  const add = (rows: number, shape: number): void => {
    world.op += 1;
    const random = new Prng(world.op);
    appendRows(world.engine.balances, world.model.append[1]!, rows, () =>
      shapedSalt(random, shape),
    );
    let ready = false;
    ready = world.engine.compact(world.op, () => {
      ready = true;
    });
    world.file.until(() => ready);
  };
  return { world, add };
}

const shapeOfWidth = (width: number): number =>
  rowShapes.findIndex((words) => words.length === width);

test.each([1, 510, 511, 4080, 8190])("ops of up to %i rows never wait for open sheets", (rows) => {
  const { world, add } = balancesOnly(rows);
  while (world.engine.balances.rows < 80 * sheetRows * Math.min(1, rows / 9)) {
    add(rows, shapeOfWidth(world.op % 7 < 5 || rows === 1 ? 0 : 16));
  }
  expect(blocksOf(world.engine.balances)).toEqual(expectedBlocks(world.model.append[1]!, 0));
  world.checkpoint();
  run(world, world.op).reopen();
  world.checkAll();
});

test("packed blocks that wait for the disk keep their content", () => {
  const { world, add } = balancesOnly(8190);
  add(sheetRows, shapeOfWidth(32));
  for (let op = 0; op < 150; op += 1) add(sheetRows + (op % 3), shapeOfWidth(16));
  expect(new Set(blocksOf(world.engine.balances).slice(1))).toEqual(new Set([2]));
  world.checkpoint();
  run(world, world.op).reopen();
  world.checkAll();
});

test("one wide row seals the open sheets, and a packed block describes itself", () => {
  const { world, add } = balancesOnly(2000);
  const { balances, grid } = world.engine;
  add(3 * sheetRows + 100, shapeOfWidth(4));
  expect([balances.sealedBlocks, balances.tailRows()]).toEqual([0, 3 * sheetRows + 100]);
  add(1, shapeOfWidth(32));
  expect([balances.sealedBlocks, balances.tailRows()]).toEqual([1, 101]);
  world.file.settle();
  const block = world.file.peek(grid.fileOffset(balances.refs.address(0)), 65_536);
  const words = new Uint32Array(Uint8Array.from(block).buffer);
  const stored = rowShapes[shapeOfWidth(4)]!;
  const { count, length, omitted } = blockLayout.word;
  expect([words[count], words[length]]).toEqual([1530, 1530 * 16]);
  expect(~words[omitted]!).toBe(stored.reduce((set, word) => set | (1 << word), 0));
  const rows = world.model.append[1]!.slice(0, 1530);
  const expected = new Uint32Array(words.length - blockHeaderWords);
  expected.set(rows.flatMap((salt) => stored.map((word) => content(salt, word))));
  expect(words.subarray(blockHeaderWords)).toEqual(expected);
});

/** A checkpoint with two packed blocks and three open sheets, written by a faulty table. */
function writtenWith(fault: (balances: AppendTable) => void): World {
  const { world, add } = balancesOnly(2000);
  fault(world.engine.balances);
  for (let op = 0; op < 8; op += 1) add(op < 5 ? 2000 : 0, shapeOfWidth(4));
  world.checkpoint();
  world.finishCheckpoint();
  return world;
}

function problemsOf(world: World): string {
  const { damaged, problems } = world.integrity();
  expect(damaged).toEqual([]);
  return problems.join();
}

function noteOtherWords({ refs }: AppendTable): void {
  const push = refs.pushBlock.bind(refs);
  refs.pushBlock = (address, words, at, sheets, omitted) =>
    push(address, words, at, sheets, (omitted << 1) | (omitted >>> 31));
}

test("the integrity check finds blocks of rows that contradict their referrer", () => {
  expect(problemsOf(writtenWith(() => {}))).toBe("");
  expect(problemsOf(writtenWith(noteOtherWords))).toMatch(
    /^grid block \d+ \(balances rows \d+–\d+\) does not hold the expected rows \(and 1 more\)$/,
  );
  const lastRows = /\(balances last rows 8160–9999\) does not hold the expected rows$/;
  // Rows of the full width would not fit, and no row has the width zero.
  for (const omitted of [0, -1]) {
    const world = writtenWith((table) => vi.spyOn(table, "copyTail").mockReturnValue(omitted));
    expect(problemsOf(world)).toMatch(lastRows);
  }
  const shortened = writtenWith(({ grid: { seals } }) => {
    const seal = seals.seal.bind(seals);
    seals.seal = (buffer, at, address, type, table, op, first, count, length, omitted) => {
      const less = type === BlockType.tail ? 16 : 0;
      seal(buffer, at, address, type, table, op, first, count, length - less, omitted);
    };
  });
  expect(problemsOf(shortened)).toMatch(lastRows);
});

test("the integrity check finds omitted words below level 3", () => {
  const world = new World(load(1, 99), machine(2));
  vi.spyOn(world.engine.balances, "copyTail").mockReturnValue(2);
  run(world, 4).finishCheckpoint();
  expect(problemsOf(world)).toContain("balances last rows");
});

test("the integrity check reports contradictions only where nothing is damaged", () => {
  const world = writtenWith(noteOtherWords);
  const { grid, state } = world.engine;
  world.file.flip(grid.fileOffset(state.append[1]!.tailRef[0]!) + 300, 0);
  expect(world.integrity()).toMatchObject({ damaged: [expect.anything()], problems: [] });
});

test("damaged packed blocks are repaired, and a state sync fetches each once", () => {
  const sparse = load(2, 3);
  const other = run(new World(sparse, machine(1)), 24);
  expect(other.engine.balances.sealedBlocks).toBeLessThan(other.engine.balances.sealedSheets / 2);
  for (const own of [0, 8, 16]) {
    const donor = new Donor(other, own);
    const world = run(new World(sparse, machine(own), {}, donor.attach), own);
    world.file.onIdle = () => donor.deliver();
    world.durable = other.durable;
    world.file.protectedBlocks = new Map();
    world.reopen((engine) => {
      world.fetchWith(new CheckpointFetch(engine.grid, engine.state.indexes.constants), own + 1);
    });
    expect(donor.wants).toBe(donor.everWanted.size);
    world.file.crash();
    sameBlocks(world, other);

    const { balances, grid } = world.engine;
    for (let sheet = 0; sheet < balances.sealedSheets; sheet += balances.refs.sheetsFrom(sheet)) {
      world.file.flip(grid.fileOffset(balances.refs.address(sheet)) + 300, 0);
    }
    world.reopen();
    world.checkAll();
    world.file.settle();
    expect(world.engine.summary().blocksRepaired).toBe(balances.sealedBlocks);
    sameBlocks(world, other);
  }
});
