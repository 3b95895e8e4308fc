/** State sync, repair and the scrubber meet the blocks in which tables store differences in bytes. */
import { expect, test } from "vitest";
import { levelLatest, settingsOf } from "../../src/core/format-level.ts";
import { blockSize } from "../../src/core/limits.ts";
import { idMark, ledgerFirst } from "../../src/protocol/books/plain-ids.ts";
import { transferRecord } from "../../src/protocol/records.ts";
import { byByteDifferences } from "../../src/storage/format.ts";
import { Scrubber } from "../../src/storage/scrubber.ts";
import { Donor } from "./donor.ts";
import { machine, sameBlocks } from "./repair-worlds.ts";
import { type Load, World } from "./world.ts";

const opRows = 1000;
const load: Load = {
  seed: 1,
  interval: 4,
  rowsMax: opRows,
  touchesMax: 0,
  accountsMax: 0,
  runs: { cutRows: 2 ** 30 },
};

function tablesOf({ engine }: World) {
  const { transfers, balances, books } = engine;
  return [transfers, balances, books.cells, books.postings, books.sums];
}

/** Transfers are lines of books. Their blocks hold fewer sheets than those of the other tables. */
function rowOf(table: number, row: number): Uint32Array {
  const words = new Uint32Array(32);
  words[4] = 100 * row + table;
  if (table > 0) return words;
  for (let word = 8; word < 12; word += 1) words[word] = Math.imul(row * row + word, 0x9e37_79b1);
  words[1] = idMark;
  words[transferRecord.word.ledger] = ledgerFirst;
  return words;
}

function wait(world: World, start: (onDone: () => void) => boolean): void {
  let done = false;
  done = start(() => (done = true)) || done;
  world.file.until(() => done);
}

/** Executes the ops up to `op`, and makes their checkpoint durable. */
function run(world: World, op: number): World {
  world.engine.configure(settingsOf(levelLatest));
  while (world.op < op) {
    for (const [index, table] of tablesOf(world).entries()) {
      for (let left = opRows; left > 0; left -= 1) {
        const words = rowOf(index, table.append());
        table.tailWords.set(words, table.tailAt);
      }
    }
    world.op += 1;
    wait(world, (onDone) => world.engine.compact(world.op, onDone));
    if (world.op % load.interval === 0) world.checkpoint();
  }
  world.finishCheckpoint();
  world.file.settle();
  return world;
}

function follower(other: World): { donor: Donor; world: World } {
  const donor = new Donor(other, 1);
  const world = new World(load, machine(2), {}, donor.attach);
  world.file.onIdle = () => donor.deliver();
  return { donor, world };
}

/** Reads a row of each group. */
function checkRows(world: World): void {
  for (const [index, table] of tablesOf(world).entries()) {
    const rows = Array.from({ length: Math.ceil(table.count / 101) }, (_, at) => 101 * at);
    const found = new Uint32Array(32 * rows.length);
    wait(world, (onDone) => world.engine.fetch(table, rows, rows.length, found, onDone));
    expect(found.join()).toBe(rows.map((row) => rowOf(index, row).join()).join());
  }
}

/** The first block of each table, which has differences in bytes. */
function firstBlocks(world: World): number[] {
  return tablesOf(world).map(({ refs }) => {
    expect(refs.omittedFrom(0)).toBe(byByteDifferences);
    return refs.address(0);
  });
}

const sorted = (addresses: Iterable<number>): number[] => [...addresses].sort((a, b) => a - b);

test.each([0, 12])("a replica that syncs from op %i then writes the blocks of its peer", (own) => {
  const other = run(new World(load, machine(1)), 24);
  const { donor, world } = follower(other);
  run(world, own);
  const kept = own === 0 ? [] : firstBlocks(world);
  world.durable = other.durable;
  world.file.protectedBlocks = new Map();
  world.reopenSynced(own + 1);
  expect(donor.wants).toBe(donor.everWanted.size);
  expect(firstBlocks(world).filter((address) => !donor.everWanted.has(address))).toEqual(kept);
  sameBlocks(world, other);
  checkRows(world);

  // The transfer that decided the form of the open block of balances is only on disk.
  const { transfers, balances } = world.engine;
  expect(balances.tailRows()).toBeGreaterThan(balances.rowsPerSheet);
  expect(transfers.locate((balances.sealedSheets + 1) * balances.rowsPerSheet - 1)).toBe(-1);
  expect(run(world, 28).durable.root).toEqual(run(other, 28).durable.root);
  expect(world.integrity()).toMatchObject({ damaged: [], problems: [] });
});

function scrub(world: World): void {
  const scrubber = new Scrubber(world.engine, ({ name }) => expect.unreachable(name));
  scrubber.begin(1);
  while (scrubber.running) {
    scrubber.read(1);
    while (world.file.tick() || world.file.onIdle());
  }
}

test.each([
  ["the scrubber", scrub],
  ["a read of rows", checkRows],
])("%s has each damaged block repaired once", (_, read) => {
  const other = run(new World(load, machine(1)), 12);
  const { donor, world } = follower(other);
  run(world, 12).reopen();
  const damaged = sorted(firstBlocks(world));
  for (const [at, address] of damaged.entries())
    world.file.flip(world.engine.grid.fileOffset(address) + blockSize - 1 - 13_000 * at, 3);
  read(world);
  world.file.settle();
  expect(sorted(donor.everWanted)).toEqual(damaged);
  expect(donor.wants).toBe(damaged.length);
  sameBlocks(world, other);
});
