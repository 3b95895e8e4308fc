// @module-tag quick
/** Who stands in line for a repair, while addresses are handed out. */

import { expect, test } from "vitest";
import { BlockType, blockWords } from "../../src/storage/format.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { RepairQueue, RepairWaiter, repairsMin } from "../../src/storage/grid/repair-queue.ts";
import { damagedBlock } from "../../src/storage/grid/verified-read.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import { IndexId } from "../../src/storage/runs/options.ts";
import { RunLayout } from "./run-layout.ts";

/** 40 plain blocks on disk, the first of which was let go: its address is the next that is handed out. */
function damagedRun() {
  const layout = new RunLayout(1, 1);
  layout.packs = () => false;
  const { grid, file } = layout;
  const index = layout.index(IndexId.code);
  const entries = Array.from({ length: 40 }, (_, row) => ({ row, key: [1, 0] }));
  const end = { ...positionZero, transfers: 40, usedUpIds: 0, accounts: 0 };
  layout.addRun(
    index,
    0,
    { ...positionZero, transfers: 0, usedUpIds: 0, accounts: 0 },
    end,
    entries,
  );
  layout.write();
  const { refs } = index.level(0)[0]!;
  const forgotten: number[] = [];
  const forget = (address: number) => forgotten.push(address);
  const repairs = new RepairQueue(grid, { want: () => {}, forget });
  grid.repairs = repairs;
  grid.onProgress = () => repairs.writeAllowed();
  const requests = entries.map((_, block) => {
    const request = new BlockRequest();
    refs.copy(block, request.ref, 0);
    request.type = BlockType.run;
    return request;
  });
  const buffer = file.allocate(blockWords * 4);
  grid.freeSet.release(refs.address(0));
  for (let freeze = 0; freeze < 2; freeze += 1) {
    grid.freeSet.freezeBegin();
    grid.freeSet.freezeEnd();
  }
  return {
    grid,
    file,
    refs,
    repairs,
    forgotten,
    schedule: (block: number): boolean =>
      repairs.schedule(requests[block]!, damagedBlock(requests[block]!, "rot")),
    wait(block: number, waiter: RepairWaiter): void {
      const request = requests[block]!;
      const target = file.allocate(blockWords * 4);
      repairs.request(waiter, request, damagedBlock(request, "rot"), target, 0);
    },
    offer(block: number): boolean {
      const address = refs.address(block);
      buffer.bytes.set(file.peek(grid.fileOffset(address), blockWords * 4));
      return repairs.offer(address, buffer, 0);
    },
  };
}

test("handing out an address calls nobody back, and who stands in line is served later", () => {
  const { grid, file, refs, repairs, schedule, wait, offer } = damagedRun();
  for (let block = 0; block < repairsMin; block += 1) expect(schedule(block)).toBe(true);
  expect(schedule(repairsMin)).toBe(false);
  // Two readers wait for block 33, another one between them for block 34.
  const served: number[] = [];
  for (const [waiter, block] of [33, 34, 33].entries()) {
    wait(block, new RepairWaiter(() => served.push(waiter)));
  }
  expect(offer(1)).toBe(true);
  while (file.tick());
  expect(offer(33)).toBe(true);
  expect(served).toEqual([0]);
  // Its write is in flight: it could be handed on at once, were there not one before it in line.
  const held = file.hold(grid.fileOffset(refs.address(33)));
  expect(grid.acquire()).toBe(refs.address(0));
  expect(served).toEqual([0]);
  repairs.writeAllowed();
  expect(served).toEqual([0, 2]);
  expect(held.release()).toBe(true);
  expect(offer(34)).toBe(true);
  expect(served).toEqual([0, 2, 1]);
});

test("who waits for a block whose address is handed out is told that it will not come", () => {
  for (const inLine of [false, true]) {
    const { grid, file, refs, repairs, forgotten, schedule, wait, offer } = damagedRun();
    if (inLine) for (let block = 1; block <= repairsMin; block += 1) schedule(block);
    const told: string[] = [];
    for (const [name, block] of [
      ["first", 0] as const,
      ["other", 33] as const,
      ["last", 0] as const,
    ]) {
      wait(
        block,
        new RepairWaiter(
          () => told.push(`${name} served`),
          () => told.push(`${name} not needed`),
        ),
      );
    }
    expect(grid.acquire()).toBe(refs.address(0));
    expect(told).toEqual([]);
    expect(forgotten).toEqual(inLine ? [] : [refs.address(0)]);
    repairs.writeAllowed();
    expect(told.toSorted()).toEqual(["first not needed", "last not needed"]);
    // Nobody writes the old block over the one that has its address now.
    expect(offer(0)).toBe(false);
    if (inLine) expect(offer(1)).toBe(true);
    while (file.tick());
    expect(offer(0)).toBe(false);
    expect(offer(33)).toBe(true);
    expect(told.at(-1)).toBe("other served");
  }
});
