/**
 * What the filter cache's budget costs, in process, on a disk that takes no time. An engine looks up new ids and adds
 * them, batch by batch. Batches and cuts are a sixteenth of a server's, so the runs have the shape of a ledger sixteen
 * times as large. Prints one table, about the last quarter of the ids.
 *
 * Usage: node scripts/bench.mjs filter-budget [--ids=6250000] [--bits=64,27,20,14,7,3,0] [--order=random|time]
 *   --bits    the budgets, in bits per id at the end
 *   --order   time: four clients, whose clocks lag by up to three cuts
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/core/prng.ts";
import { RingQueue } from "../src/core/ring-queue.ts";
import type { Completion, FileIo, IoBuffer } from "../src/io/io.ts";
import { StorageEngine } from "../src/storage/engine.ts";
import { BlockType, blockLayout, rootWords } from "../src/storage/format.ts";
import { formatTable } from "../src/terminal/output.ts";

const { values } = parseArgs({
  options: {
    ids: { type: "string", default: "6250000" },
    bits: { type: "string", default: "64,27,20,14,7,3,0" },
    order: { type: "string", default: "random" },
  },
});
const batch = 512;
const barOps = 32;
const interval = 480;
const ops = Math.ceil(Number(values.ids) / batch);

/** Keeps the blocks of runs, which are all that is read. */
class MemoryDisk implements FileIo {
  private readonly pending = new RingQueue<Completion>(1024);
  private readonly blocks = new Map<number, Uint8Array>();
  reads = 0;
  readBytes = 0;

  allocate(sizeBytes: number): IoBuffer {
    const memory = new ArrayBuffer(sizeBytes);
    return { sizeBytes, bytes: new Uint8Array(memory), words: new Uint32Array(memory), id: 0 };
  }

  read(
    done: Completion,
    _: number,
    to: IoBuffer,
    at: number,
    length: number,
    fileAt: number,
  ): void {
    const from = fileAt % 65_536;
    to.bytes.set(this.blocks.get(fileAt - from)!.subarray(from, from + length), at);
    this.reads += 1;
    this.readBytes += length;
    this.end(done, length);
  }

  write(
    done: Completion,
    _: number,
    from: IoBuffer,
    at: number,
    length: number,
    fileAt: number,
  ): void {
    const type = from.words[at / 4 + blockLayout.word.type];
    if (type === BlockType.run || type === BlockType.filter) {
      this.blocks.set(fileAt, from.bytes.slice(at, at + length));
    } else {
      this.blocks.delete(fileAt);
    }
    this.end(done, length);
  }

  sync(done: Completion): void {
    this.end(done, 0);
  }

  private end(completion: Completion, result: number): void {
    completion.result = result;
    this.pending.push(completion);
  }

  drain(): void {
    for (let next = this.pending.shift(); next !== undefined; next = this.pending.shift()) {
      next.onDone(next);
    }
  }
}

function fail(text: string): never {
  throw new Error(text);
}

function engineOn(disk: MemoryDisk, filterCacheBytes: number): StorageEngine {
  const engine = new StorageEngine({
    io: disk,
    file: 0,
    gridAt: 0,
    gridBytes: 0,
    gridBlocksMax: 2 ** 24,
    cluster: new Uint32Array(4),
    checkpointInterval: interval,
    opRowsMax: batch,
    recentBlocks: 0,
    cacheBytes: 8 * 2 ** 20,
    pageCopyBytes: 2 ** 20,
    runs: { barOps, cutRows: 16 * batch, roundIds: 2 * batch, filterCacheBytes },
    allocateWords: (count) => new Uint32Array(count),
    extend: null,
    onDamaged: (block) => fail(block.name),
    onFatal: fail,
  });
  engine.open(new Uint32Array(rootWords), () => {});
  return engine;
}

function drawIds(ids: Uint32Array, op: number, random: Prng): void {
  for (let word = 0; word < ids.length; word += 1) ids[word] = random.u32();
  if (values.order === "random") return;
  for (let id = 0; id < batch; id += 1) ids[id * 4 + 3] = op + (op % 4) * barOps;
}

function measure(bits: number): string[] {
  const disk = new MemoryDisk();
  const engine = engineOn(disk, Math.floor((bits * ops * batch) / 8));
  const { indexes, transfers } = engine;
  const random = new Prng(1);
  const ids = new Uint32Array(batch * 4);
  const offsets = Uint32Array.from({ length: batch }, (_, at) => at * 4);
  const found = new Float64Array(batch);
  const first = Math.floor(ops * 0.75);
  const sum = { reads: 0, bytes: 0, us: 0, readsMax: 0 };
  for (let op = 1; op <= ops; op += 1) {
    drawIds(ids, op, random);
    // Far beyond the budget, lookups take long. Earlier ones would change nothing but the first few that count.
    if (bits > 7 || op > first - 100) {
      const { reads, readBytes } = disk;
      const before = process.cpuUsage();
      indexes.findIds(ids, offsets, batch, found, () => {});
      disk.drain();
      const { user, system } = process.cpuUsage(before);
      if (op > first) {
        sum.us += user + system;
        sum.reads += disk.reads - reads;
        sum.bytes += disk.readBytes - readBytes;
        sum.readsMax = Math.max(sum.readsMax, disk.reads - reads);
      }
    }
    for (let id = 0; id < batch; id += 1) indexes.ids.addLong(transfers.append(), ids, id * 4);
    engine.compact(op, () => {});
    disk.drain();
    if (op % interval !== 0) continue;
    engine.freeze(op, []);
    engine.checkpointWrite(() => {});
    disk.drain();
    engine.checkpointDurable();
  }
  const count = (ops - first) * batch;
  return [
    `${bits}`,
    ((indexes.group.filters.sizeBytes * 8) / (ops * batch)).toFixed(1),
    (sum.reads / count).toFixed(4),
    (sum.readsMax / batch).toFixed(3),
    (sum.bytes / count).toFixed(0),
    (sum.us / count).toFixed(2),
  ];
}

const head = [
  "Budget, bits per id",
  "Taken",
  "Reads per id",
  "Worst batch",
  "Bytes read",
  "CPU µs",
];
const rows = values.bits.split(",").map((bits) => measure(Number(bits)));
process.stdout.write(formatTable(head, rows));
