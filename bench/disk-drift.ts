/**
 * What the disk alone does to a long load: the control for `aging`. Each batch is one durable write to a journal and one
 * sequential write of the remaining bytes, both with Direct I/O. No database runs, so any slowing is the disk's.
 *
 * Usage: node scripts/bench.mjs disk-drift [--transfers=100000000] [--bytes=800] [--rate=1000000] [--directory=PATH]
 *   --bytes  written per transfer, of which 128 go to the journal
 *   --rate   transfers per second that are offered; a batch that is late does not hurry the next
 */
import { randomFillSync } from "node:crypto";
import { closeSync, constants, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { blockSize } from "../src/core/limits.ts";
import { allocateLarge } from "../src/native/memory.ts";
import { formatCount, formatFacts, formatMilliseconds } from "../src/terminal/output.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "100000000" },
    bytes: { type: "string", default: "800" },
    rate: { type: "string", default: "1000000" },
    directory: { type: "string", default: tmpdir() },
  },
});
const batchSize = 8189;
const slotBytes = 1024 * 1024;
const slots = 1024;
/** About a data file's size after 100 million transfers. Further writes go to its start again. */
const gridBytes = 32 * 1024 * slotBytes;
const batches = Math.ceil(Number(values.transfers) / batchSize);
const restBytes = Math.ceil(((Number(values.bytes) - 128) * batchSize) / blockSize) * blockSize;
const intervalMs = (1000 * batchSize) / Number(values.rate);
if (!(batches >= 10 && restBytes >= 0 && restBytes <= 64 * slotBytes && intervalMs > 0)) {
  throw new Error("give at least 100,000 transfers, 128 to 8,192 bytes, and a positive rate");
}

const data = randomFillSync(allocateLarge(Math.max(restBytes, slotBytes)).bytes);
const folder = mkdtempSync(join(values.directory, "pacioli-disk-drift-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
process.on("SIGINT", () => process.exit(130));
const direct = constants.O_WRONLY | constants.O_CREAT | constants.O_DIRECT;
const grid = openSync(join(folder, "file"), direct);
const journal = openSync(join(folder, "file"), direct | constants.O_DSYNC);

function write(fd: number, length: number, at: number): void {
  if (writeSync(fd, data, 0, length, at) !== length) throw new Error("the disk is full");
}

/** The time that each batch's writes take. Milliseconds. */
async function load(): Promise<number[]> {
  const latenciesMs: number[] = [];
  let dueMs = performance.now();
  for (let batch = 0; batch < batches; batch += 1) {
    const earlyMs = dueMs - performance.now();
    if (earlyMs > 1) await sleep(earlyMs);
    const startMs = performance.now();
    write(journal, slotBytes, (batch % slots) * slotBytes);
    write(grid, restBytes, slots * slotBytes + ((batch * restBytes) % gridBytes));
    latenciesMs.push(performance.now() - startMs);
    dueMs = Math.max(dueMs + intervalMs, performance.now());
  }
  return latenciesMs;
}

function rateOf(latenciesMs: readonly number[]): number {
  const totalMs = latenciesMs.reduce((sum, each) => sum + Math.max(each, intervalMs), 0);
  return (1000 * batchSize * latenciesMs.length) / totalMs;
}

for (let slot = 0; slot < slots; slot += 1) write(grid, slotBytes, slot * slotBytes);
write(journal, slotBytes, 0);
const all = await load();
closeSync(grid);
closeSync(journal);
const tenth = Math.ceil(all.length / 10);
const rates = [all.slice(0, tenth), all.slice(-tenth)].map(rateOf);
const [p50, slowest] = [median(all), all.reduce((a, b) => Math.max(a, b))];
const slow = all.filter((latencyMs) => latencyMs > 4 * intervalMs).length;
process.stdout.write(
  formatFacts([
    ["first and last tenth", `${rates.map(formatCount).join(", ")} transfers/s`],
    ["median and slowest batch", [p50, slowest].map(formatMilliseconds).join(", ")],
    [`above ${formatMilliseconds(4 * intervalMs)}`, `${slow} of ${formatCount(batches)} batches`],
  ]),
);
