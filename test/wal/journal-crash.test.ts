/**
 * Power lost at any write: after recovery everything acknowledged is there, and recovery may be
 * interrupted just as well.
 */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { everyNthSeed, sweep } from "../support/sweeps.ts";
import {
  crashes,
  formatted,
  Model,
  makePrepare,
  openJournal,
  openSuperblock,
  smallFormat,
} from "./harness.ts";
import { type MemoryFileIo, memoryBuffer } from "./memory-file-io.ts";

/** Serves, crashes at the given write, recovers. Returns false when the end came first. */
function crashOnce(image: MemoryFileIo, seed: number, crashAt: number, ticks: boolean): boolean {
  const acknowledged = new Map<number, string>();
  const io = image.clone(seed, { garbage: true });
  io.crashAtWrite = crashAt;
  const model = new Model(io, seed, acknowledged, smallFormat.checkpointInterval, ticks);
  const crashed = crashes(() => {
    model.open();
    model.serve(40);
    model.stop();
  });
  if (!crashed) return false;
  const again = new Model(io.afterCrash(seed + 1), seed + 1, acknowledged);
  again.open();
  again.serve(10);
  return true;
}

test("every write of a run over the whole ring can be the last", sweep, () => {
  const image = formatted();
  for (const seed of everyNthSeed(4, 4)) {
    let crashAt = 0;
    while (crashOnce(image, seed, crashAt, false)) crashAt += 1;
    // 40 ops, their headers, ten checkpoints of four copies, and the view.
    expect(crashAt).toBeGreaterThan(100);
  }
});

test("so can it while headers wait for ticks", sweep, () => {
  const image = formatted();
  for (const seed of everyNthSeed(4, 4)) {
    let crashAt = 0;
    while (crashOnce(image, seed, crashAt, true)) crashAt += 1;
    expect(crashAt).toBeGreaterThan(85);
  }
});

test("many lives of one file, each cut short, recoveries included", sweep, () => {
  const image = formatted();
  let ops = 0;
  const seeds = everyNthSeed(6, 150);
  for (const seed of seeds) {
    const random = new Prng(seed);
    const acknowledged = new Map<number, string>();
    let io = image.clone(seed, { garbage: random.chance(0.5), ordered: random.chance(0.2) });
    for (let life = 0; life < 12; life += 1) {
      // Often while opening: that takes four writes and what there is to restore.
      io.crashAtWrite = random.chance(0.4) ? random.below(12) : random.below(240);
      const ticks = random.chance(0.5);
      const model = new Model(io, random.u32(), acknowledged, random.range(1, 4), ticks);
      const crashed = crashes(() => {
        model.open();
        model.serve(random.range(1, 80));
        if (random.chance(0.5)) model.stop();
      });
      const killed = !crashed && io.inFlight === 0;
      io = killed ? io.afterKill(random.u32()) : io.afterCrash(random.u32());
    }
    const last = new Model(io, seed, acknowledged);
    last.open();
    ops += acknowledged.size;
  }
  // Three turns of the ring per file, on average: an idle life proves nothing.
  expect(ops / seeds.length).toBeGreaterThan(3 * smallFormat.slotCount);
});

/** Writes prepares as fast as the journal takes them, up to the end of the ring. May throw `Crash`. */
function follow(io: MemoryFileIo, random: Prng, acknowledged: Set<number>): void {
  const { journal, recovery } = openJournal(io, openSuperblock(io), false);
  expect([recovery.headUncertain, recovery.faultyOps.filter((op) => op !== -1).length]).toEqual([
    false,
    0,
  ]);
  expect([...acknowledged].filter((op) => !journal.hasPrepare(op))).toEqual([]);
  for (let op = 1; op <= journal.opMax; op += 1) {
    if (journal.hasPrepare(op)) continue;
    while (!journal.canWrite(op) || random.chance(0.6)) io.step();
    const buffer = memoryBuffer(16 * 1024);
    makePrepare(buffer, op, 0, 0, new Uint32Array(4), random.below(3) * 5000, random.u32());
    journal.writePrepare(buffer, () => acknowledged.add(op));
  }
  io.run();
}

test(
  "several replicas: crashes alone lose nothing acknowledged, and never look like damage",
  sweep,
  () => {
    const image = formatted(1, {}, { ...smallFormat, replicaCount: 3 });
    for (const seed of everyNthSeed(4, 300)) {
      const random = new Prng(seed);
      const acknowledged = new Set<number>();
      let io = image.clone(seed, { garbage: true });
      for (let crashed = true; crashed; io = io.afterCrash(random.u32())) {
        // Often during recovery.
        io.crashAtWrite = random.below(random.chance(0.4) ? 3 : 20);
        crashed = crashes(() => follow(io, random, acknowledged));
      }
      expect(acknowledged.size).toBeGreaterThan(0);
    }
  },
);
