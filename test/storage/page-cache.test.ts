/** Pages of accounts that are on disk alone: how many are in memory, and what happens when one is damaged. */
import { expect, test } from "vitest";
import { blockSize, pageSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { refWords } from "../../src/storage/format.ts";
import type { PagedTable } from "../../src/storage/tables/paged-table.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { Donor } from "./donor.ts";
import { type Load, type Machine, World } from "./world.ts";
import { writePagedRow } from "./world-ops.ts";

const pages = 200;
const load: Load = { seed: 31, interval: 4, rowsMax: 6, touchesMax: 10, accountsMax: 0 };
const machine: Machine = {
  seed: 5,
  cacheBytes: 0,
  pageCopyBytes: 1 << 20,
  recentBlocks: 0,
  ticksMax: 3,
};

function withLimit(limitPages: number, attach?: Donor["attach"]): World {
  const memory = garblingMemory((count) => new Uint32Array(count));
  const pageCache = { limitBytes: limitPages * pageSize, memory };
  const world = new World(load, machine, { opRowsMax: 10_000, pageCache }, attach);
  world.addAccounts(pages * 32);
  while (world.op < 9) world.step();
  world.finishCheckpoint();
  world.file.settle();
  return world;
}

/** The first account whose page is on disk alone. */
function firstAbsent(table: PagedTable): number {
  let page = 0;
  while (page < pages && !table.isAbsent(page)) page += 1;
  expect(page).toBeLessThan(pages);
  return page * 32;
}

test("as many pages are in memory as the limit says, and those that changed", () => {
  const world = withLimit(50);
  expect(world.engine.summary().pagesInMemory).toBeGreaterThan(50);
  world.engine.release();
  world.engine.release();
  expect(world.engine.summary().pagesInMemory).toBeLessThanOrEqual(50 + 4 * 10);
  expect(world.engine.summary().pagesEvicted).toBeGreaterThan(100);
  world.reopen();
  // The last page of each table is always there.
  expect(world.engine.summary().pagesInMemory).toBeLessThanOrEqual(50 + 2);
  world.checkAll();
});

test("a damaged page is named and never served", () => {
  const world = withLimit(0);
  world.reopen();
  const { accounts, grid } = world.engine;
  const row = firstAbsent(accounts);
  const address = accounts.refs.address(row / 32);
  const unit = accounts.refs.unit(row / 32);
  world.file.flip(grid.fileOffset(address) + unit * pageSize + 7, 2);
  accounts.want(row);
  let delivered = false;
  expect(world.engine.bring(() => (delivered = true))).toBe(false);
  while (world.file.tick());
  expect(delivered).toBe(false);
  expect(accounts.isAbsent(row / 32)).toBe(true);
  expect(world.damaged).toMatchObject([
    {
      name: `grid block ${address} (accounts rows ${row}–${row + 31} and other pages)`,
      reason: `checksum mismatch in page ${unit}`,
    },
  ]);
});

test("a damaged page is repaired from another replica, and the request goes on", () => {
  const other = withLimit(pages * 2);
  const donor = new Donor(other, 1);
  const world = withLimit(0, donor.attach);
  world.file.onIdle = () => donor.deliver();
  world.reopen();
  const { accounts, grid } = world.engine;
  const row = firstAbsent(accounts);
  const address = accounts.refs.address(row / 32);
  world.file.flip(grid.fileOffset(address) + 100, 2);
  world.checkAll();
  expect([...donor.everWanted]).toEqual([address]);
  expect(world.damaged).toEqual([]);
});

test("single pages are read where few of a block are wanted, and whole blocks where many are", () => {
  const world = withLimit(0);
  const { engine } = world;
  for (let page = 0; page < pages - 1; page += 40) engine.accounts.want(page * 32);
  engine.accounts.wantRange(0, 20 * 32);
  const { cacheMisses } = engine.summary();
  let done = false;
  engine.bring(() => {
    done = true;
  });
  world.file.until(() => done);
  for (let page = 0; page < 20; page += 1) expect(engine.accounts.isAbsent(page)).toBe(false);
  expect(engine.summary().cacheMisses).toBeGreaterThan(cacheMisses);
  world.checkAll();
  expect(world.damaged).toEqual([]);
});

/** A ledger none of whose pages stay in memory, and whose accounts change until a freeze moves pages. */
class Sparse {
  readonly world: World;
  readonly wanted: string[] = [];
  private readonly random = new Prng(1);

  constructor() {
    const sparse: Load = { ...load, interval: 32, touchesMax: 0 };
    const memory = garblingMemory((count) => new Uint32Array(count));
    const options = { opRowsMax: 100_000, pageCache: { limitBytes: 0, memory } };
    this.world = new World(
      sparse,
      { ...machine, pageCopyBytes: 64 << 20, ticksMax: 0 },
      options,
      (engine) =>
        engine.repairFrom({ want: ({ name }) => this.wanted.push(name), forget: () => {} }),
    );
    this.world.addAccounts(sparsePages * 32);
    while (this.freeze().length === 0) this.change(this.draw(300));
  }

  /** @returns an account of each page that moves. */
  freeze(): number[] {
    this.world.checkpoint();
    const { accounts } = this.world.engine;
    return Array.from({ length: sparsePages }, (_, page) => page)
      .filter((page) => accounts.isMoving(page))
      .map((page) => page * 32);
  }

  draw(count: number): number[] {
    return Array.from({ length: count }, () => this.random.below(sparsePages * 32));
  }

  endOp(): void {
    this.world.op += 1;
    this.world.engine.release();
    this.world["compactNow"]();
  }

  /** Changes these accounts, all wanted at once. */
  change(rows: readonly number[]): void {
    const { world } = this;
    const { engine } = world;
    world.op += 1;
    engine.release();
    for (const row of rows) engine.accounts.want(row);
    let done = false;
    done = engine.bring(() => {
      done = true;
    });
    world.file.until(() => done);
    for (const row of rows) {
      engine.accounts.touch(row);
      writePagedRow(world, 0, row, this.random.u32());
    }
    world["compactNow"]();
  }
}

const sparsePages = 1500;

test("pages that move are read once, by the freeze or by the request that wants them", () => {
  const sparse = new Sparse();
  let moved = 0;
  for (let round = 0; round < 8; round += 1) {
    sparse.change(sparse.draw(200));
    const moving = sparse.freeze();
    moved += moving.length;
    // The freeze begins to read them; the request comes to them last, when some have arrived.
    sparse.endOp();
    sparse.change([...sparse.draw(400), ...moving]);
  }
  expect(moved).toBeGreaterThan(100);
  sparse.world.finishCheckpoint();
  sparse.world.checkAll();
  expect(sparse.wanted).toEqual([]);
});

test("a request finds a page where it was, when another one of its block has moved meanwhile", () => {
  const { world } = new Sparse();
  const { file, engine } = world;
  const { accounts, grid } = engine;
  const ref = new Uint32Array(refWords);
  const blockOf = (page: number): number => {
    accounts.locate(page, ref);
    return ref[0]!;
  };
  const newBlockOf = (page: number): number => accounts.refs.address(page);
  const all = Array.from({ length: sparsePages }, (_, page) => page);
  const moving = all.filter((page) => accounts.isMoving(page));
  // Two neighbours in one block that go to different ones.
  const second = moving.find((page, index) => {
    const before = moving[index - 1];
    return (
      before !== undefined &&
      blockOf(before) === blockOf(page) &&
      newBlockOf(before) !== newBlockOf(page)
    );
  })!;
  const first = moving[moving.indexOf(second) - 1]!;
  const others = new Map(
    all
      .filter((page) => accounts.isAbsent(page) && !accounts.isMoving(page))
      .map((page) => [blockOf(page), page]),
  );
  expect(others.size).toBeGreaterThan(64);
  engine.release();
  for (const page of [...others.values(), first, second]) accounts.want(page * 32);
  let done = false;
  expect(engine.bring(() => (done = true))).toBe(false);
  // The request's first reads take long. Meanwhile the freeze goes on, but for the second page.
  const release = file.holdAll();
  world["beginWrite"]();
  const unit = accounts.locate(second, ref);
  const read = file.hold(grid.fileOffset(ref[0]!) + unit * pageSize, "read");
  file.until(() => !grid.isUnwritten(newBlockOf(first)));
  expect(accounts.isMoving(second)).toBe(true);
  release();
  file.until(() => done);
  read.release();
  world.finishCheckpoint();
  world.checkAll();
});

test("more damaged pages that move than are read at once are all repaired", () => {
  const { world, wanted } = new Sparse();
  const { file, engine } = world;
  const { accounts, grid } = engine;
  const ref = new Uint32Array(refWords);
  const sound = new Map<number, Uint8Array>();
  for (let page = 0; page < sparsePages; page += 1) {
    if (!accounts.isMoving(page)) continue;
    const unit = accounts.locate(page, ref);
    const offset = grid.fileOffset(ref[0]!);
    if (!sound.has(ref[0]!)) sound.set(ref[0]!, file.peek(offset, blockSize).slice());
    file.flip(offset + unit * pageSize + 9, 1);
  }
  const copy = file.allocate(blockSize);
  file.onIdle = () =>
    [...sound].some(([address, bytes]) => {
      copy.bytes.set(bytes);
      return grid.repairs!.offer(address, copy, 0);
    });
  world.finishCheckpoint();
  // Two blocks are read at once.
  expect(sound.size).toBeGreaterThan(2);
  expect(wanted).toHaveLength(sound.size);
  world.checkAll();
});

test("damage in a dead page of a block that is emptied is nobody's loss", () => {
  const { world, wanted } = new Sparse();
  const { accounts, grid } = world.engine;
  const ref = new Uint32Array(refWords);
  const live = new Map<number, Set<number>>();
  for (let page = 0; page < sparsePages; page += 1) {
    if (!accounts.isMoving(page)) continue;
    const unit = accounts.locate(page, ref);
    live.set(ref[0]!, (live.get(ref[0]!) ?? new Set()).add(unit));
  }
  expect(live.size).toBeGreaterThan(0);
  for (const [address, units] of live) {
    let dead = 1;
    while (units.has(dead)) dead += 1;
    world.file.flip(grid.fileOffset(address) + dead * pageSize + 9, 1);
  }
  world.finishCheckpoint();
  expect(wanted).toEqual([]);
  world.checkAll();
});

test("a request does not look for room among pages that changed, however many there are", () => {
  const { engine, file } = withLimit(0);
  const { accounts } = engine;
  accounts.wantRange(0, (pages - 1) * 32);
  let done = false;
  done = engine.bring(() => {
    done = true;
  });
  file.until(() => done);
  for (let page = 0; page < pages - 1; page += 1) accounts.touch(page * 32);
  engine.release();
  const leave = accounts.leave.bind(accounts);
  let looks = 0;
  accounts.leave = (page) => {
    looks += 1;
    return leave(page);
  };
  engine.release();
  expect(engine.summary().pagesInMemory).toBeGreaterThanOrEqual(pages);
  expect(looks).toBeLessThan(10);
});

test("pages that move leave memory again, even if no request follows", () => {
  const sparse = new Sparse();
  const { world } = sparse;
  sparse.change(sparse.draw(900));
  const moving = sparse.freeze().length;
  expect(moving).toBeGreaterThan(50);
  const before = world.engine.summary().pagesInMemory;
  world.finishCheckpoint();
  expect(world.engine.summary().pagesInMemory).toBeLessThan(before + moving / 10);
  world.checkAll();
});

test("a start commits no memory for pages that stay on disk", () => {
  const world = withLimit(pages / 2);
  const committed: number[] = [];
  const slabWords = 2 ** 15;
  const allocateWords = (count: number): Uint32Array => {
    committed.push(count);
    return new Uint32Array(count);
  };
  const slabsAtStart = (limitPages: number): number => {
    committed.length = 0;
    const memory = garblingMemory((count) => new Uint32Array(count));
    const pageCache = { limitBytes: limitPages * pageSize, memory };
    expect(world.openError({ allocateWords, pageCache, slabSizeLog2: 17 })).toBe(null);
    return committed.filter((count) => count === slabWords).length;
  };
  expect(slabsAtStart(pages + 24)).toBe(Math.ceil(pages / 32));
  expect(slabsAtStart(pages / 2)).toBe(0);
});
