// @module-tag quick
import { expect, test } from "vitest";
import { StallReport } from "./stall-report.ts";

function start() {
  const journal = { prepareWrites: 1, writesInFlight: 0 };
  const superblock = { busy: false, sequence: 1 };
  const lines: string[] = [];
  let nowMs = 5000;
  const report = new StallReport(
    { journal, superblock, replica: { replicaCount: 3 } },
    { monotonicMs: () => nowMs },
    (level: string, _text: string, code?: string) => lines.push(code ?? level),
  );
  function pass(ticks: number, eachMs = 10): string[] {
    for (let tick = 0; tick < ticks; tick += 1) {
      nowMs += eachMs;
      report.tick();
    }
    return lines.splice(0);
  }
  return { journal, superblock, pass };
}

test("an idle or busy disk is not reported; a stalled one is, every minute, and when it ends", () => {
  const { journal, superblock, pass } = start();
  expect(pass(1000)).toEqual([]);
  journal.writesInFlight = 1;
  for (; journal.prepareWrites < 10; journal.prepareWrites += 1) expect(pass(100)).toEqual([]);
  expect(pass(6300)).toEqual(["disk_stalled", "disk_stalled"]);
  journal.writesInFlight = 0;
  expect(pass(1)).toEqual(["info"]);
  superblock.busy = true;
  expect(pass(300)).toEqual(["disk_stalled"]);
});

test("a paused process does not blame its disk", () => {
  const { journal, pass } = start();
  journal.writesInFlight = 1;
  pass(1);
  expect(pass(1, 30_000)).toEqual(["replica_paused"]);
});
