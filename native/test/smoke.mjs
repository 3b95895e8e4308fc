// Uses every function of an addon once or more, from Node: the part of the addon that the C++ tests
// do not reach. Run by scripts/test-native.mjs with a sanitized addon.
// Usage: node smoke.mjs ADDON
import assert from "node:assert/strict";
import { closeSync, constants, mkdtempSync, openSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { entryKernel } from "./smoke-entries.mjs";
import { ledger } from "./smoke-ledger.mjs";
import { tls } from "./smoke-tls.mjs";

const path = process.argv[2];
const addon = createRequire(import.meta.url)(path);
const { layout } = addon;
const wait = () => new Promise((resolve) => setImmediate(resolve));

function checksums() {
  const hex = (bytes) => Buffer.from(bytes).toString("hex");
  const target = new Uint8Array(16);
  addon.checksum(target, 0, new Uint8Array(0), 0, 0);
  assert.equal(hex(target), "83cc600dc4e3e7e62d4055826174f149");
  for (let length = 0; length < 300; length += 1) {
    addon.checksum(target, 0, new Uint8Array(length), 0, length);
  }
  const bytes = new Uint8Array(32);
  for (const refused of [
    [],
    [target, 0, bytes, 0],
    [target, 0, bytes, 0, 33],
    [target, 1, bytes, 0, 32],
    [target, -1, bytes, 0, 32],
    [target, 0, bytes, 2 ** 53, 1],
    [target, 0, bytes, Number.NaN, 1],
    [target, 0, bytes, 0.5, 1],
    [new Uint16Array(16), 0, bytes, 0, 1],
    [target, 0, new ArrayBuffer(8), 0, 1],
    [null, 0, bytes, 0, 1],
  ]) {
    assert.throws(() => addon.checksum(...refused));
  }
}

function checksumPieces() {
  const single = new Uint8Array(16);
  for (let count = 1; count <= layout.checksumPiecesMax; count += 1) {
    const source = Uint8Array.from({ length: count * 96 }, (_, index) => index % 251);
    const target = new Uint8Array(count * 24 - 8);
    addon.checksumPieces(target, 0, 24, source, 0, 96, count);
    addon.checksum(single, 0, source, source.length - 96, 96);
    assert.deepEqual(target.subarray(-16), single);
  }
  const accepted = [new Uint8Array(32), 0, 16, new Uint8Array(64), 0, 32, 2];
  addon.checksumPieces(...accepted);
  assert.throws(() => addon.checksumPieces(...accepted.slice(0, -1)));
  const numbers = [-1, 0.5, Number.NaN, 2 ** 31, 2 ** 32, 2 ** 53 - 1, "1"];
  const arrays = [null, new Uint16Array(64), new ArrayBuffer(64), new Uint8Array(0)];
  accepted.forEach((value, index) => {
    for (const refused of typeof value === "number" ? [value + 1, ...numbers] : arrays) {
      assert.throws(() => addon.checksumPieces(...accepted.with(index, refused)));
    }
  });
}

function sortedRuns() {
  const entries = Uint32Array.from({ length: 600 }, (_, index) => (index * 7919) % 1000);
  const scratch = new Uint32Array(600);
  addon.sortEntries(entries, 0, 100, 6, scratch);
  const target = new Uint32Array(600);
  const cursors = Uint32Array.of(0, 300, 1, 300, 600, 0);
  assert.equal(addon.mergeEntries(target, 0, 100, 6, [entries, entries], cursors), 50);
  assert.equal(addon.searchEntries(entries, 0, 100, 6, entries, 594), 99);
  const rows = Uint32Array.of(1, 0, 7, 7, 5, 0, 7, 7, 3, 0, 7, 7, 5, 0, 7, 7);
  assert.equal(addon.passRows(rows, 0, 2, 4, rows, 8, 2, 4, true), 5);
  assert.equal(addon.columnEntries(target, 576, 6, 0, rows, 0, 4, 4, -1, -1), 4);
  assert.equal(addon.columnEntries(target, 584, 4, 0, rows, 2, 4, 4, 8, 0), 0);
  const groups = new Uint32Array(800);
  for (const entryWords of [4, 6]) {
    const used = addon.packEntries(groups, 0, 800, entries, 0, 100, entryWords);
    const exact = groups.slice(0, used);
    const back = new Uint32Array(100 * entryWords);
    assert.equal(addon.packEntries(exact.slice(1), 0, used - 1, entries, 0, 100, entryWords), -1);
    assert.equal(addon.unpackEntries(exact, 0, used, back, 0, 100, entryWords), true);
    assert.deepEqual(back, entries.slice(0, back.length));
    assert.equal(
      addon.unpackEntries(exact.slice(0, -1), 0, used - 1, back, 0, 100, entryWords),
      false,
    );
    assert.equal(addon.unpackEntries(exact.fill(-1), 0, used, back, 0, 100, entryWords), false);
  }
  const wide = new Uint32Array(64).fill(9, 63);
  const narrow = new Uint32Array(4);
  assert.equal(addon.usedWords(wide, 0, 2), 1 << 31);
  addon.packRows(narrow, 0, wide, 0, 2, 1 | (1 << 31));
  assert.deepEqual([...narrow], [0, 0, 0, 9]);
  assert.throws(() => addon.usedWords(wide, 1, 2), RangeError);
  assert.throws(() => addon.packRows(narrow, 1, wide, 0, 2, 3), RangeError);
  const code = new Uint32Array(16);
  const decoded = new Uint32Array(64);
  assert.equal(addon.writeDifferences(code, 0, 15, wide, 0, 2), -1);
  assert.equal(addon.writeDifferences(code, 0, 16, wide, 0, 2), 16);
  assert.equal(addon.readDifferences(code, 0, 16, decoded, 0, 2), true);
  assert.deepEqual(decoded, wide);
  assert.equal(addon.readDifferences(code.fill(-1, 14), 0, 16, decoded, 0, 2), false);
  assert.equal(addon.readDifferences(code.fill(1), 0, 16, decoded, 0, 2), false);
  const bytes = new Uint32Array(50);
  assert.equal(addon.writeByteDifferences(bytes, 0, 50, wide, 0, 2, new Uint32Array(104)), 3);
  assert.equal(addon.readByteDifferences(bytes, 0, 3, decoded.fill(1), 0, 2), true);
  assert.deepEqual(decoded, wide);
  // Each code has memory of its own, so that the sanitizer sees a step beyond it.
  const noise = Uint32Array.from({ length: 64 }, (_, at) => Math.imul(at * at + 1, 0x9e37_79b1));
  for (let room = 1; room < 70; room += 1) {
    const hostile = new Uint32Array(room).fill(0x4444_4444).fill(0xffff_fff0, 0, 1);
    assert.equal(addon.readByteDifferences(hostile, 0, room, decoded, 0, 2), false);
    const used = addon.writeByteDifferences(hostile, 0, room, noise, 0, 2, new Uint32Array(104));
    assert.ok(used <= room);
  }
  const filter = new Uint32Array(layout.filterWords);
  addon.buildFilter(filter, 0, entries, 2, 6, 100, 1);
  assert.equal(addon.probeFilter(filter, 0, entries, 2, 1), true);
  const fences = Uint32Array.of(...entries.subarray(0, 6), ...entries.subarray(594));
  const offsets = Uint32Array.of(2, 596);
  const room = new Uint32Array(2 * layout.probeScratchWords);
  const candidates = new Uint32Array(6);
  const places = Uint32Array.of(1, 0, 0);
  // One slice that lets every id pass, then a place that is in no piece.
  const slice = new Uint32Array(layout.filterWords / layout.filterSlices).fill(0xffff_ffff);
  const table = Uint32Array.of(0, 1, 2, 0, 0);
  const probe = (...changed) => {
    const all = [entries, offsets, 2, [fences], [table], places, [slice], 1, 77, room];
    for (const [index, value] of changed) all[index] = value;
    return addon.probeRuns(...all, candidates);
  };
  assert.equal(probe(), 2);
  assert.deepEqual([...candidates], [0, 0, 0, 1, 0, 0]);
  assert.equal(table[0], 77);
  assert.equal(probe([6, [new Uint32Array(slice.length)]]), 0);
  const shared = new Uint32Array(new SharedArrayBuffer(2400));
  // What takes an array's memory away while the arguments are being read.
  const detaching = [fences];
  Object.defineProperty(detaching, 0, {
    get: () => {
      structuredClone(null, { transfer: [given.buffer] });
      return fences;
    },
  });
  const given = entries.slice();
  for (const refused of [
    () => addon.sortEntries(),
    () => addon.sortEntries(entries, 0, 101, 6, scratch),
    () => addon.sortEntries(entries, 0, 100, 6, entries),
    () => addon.sortEntries(shared, 0, 100, 6, scratch),
    () => addon.sortEntries(new Int32Array(600), 0, 100, 6, scratch),
    () => addon.sortEntries(entries, 0, 2 ** 53, 6, scratch),
    () => addon.mergeEntries(target, 0, 101, 6, [entries], cursors),
    () => addon.mergeEntries(target, 0, 100, 6, [target], Uint32Array.of(0, 6, 0)),
    () => addon.mergeEntries(target, 0, 100, 6, [null], cursors),
    () => addon.mergeEntries(target, 0, 100, 6, entries, cursors),
    () => addon.mergeEntries(target, 0, 100, 6, Array(9), cursors),
    () => addon.buildFilter(filter, 0, entries, 2, 6, 101, 1),
    () => addon.buildFilter(filter, 1, entries, 2, 6, 1, 1),
    () => addon.probeFilter(filter, 0, entries, 597, 1),
    () => addon.columnEntries(new Uint32Array(606), 0, 6, 0, entries, 0, 6, 101, -1, -1),
    () => addon.searchEntries(entries, 0, 101, 6, entries, 0),
    () => probe([1, Uint32Array.of(2, 597)]),
    () => probe([3, []]),
    () => probe([5, Uint32Array.of(2, 0, 0)]),
    () => probe([4, [new Uint32Array(4)]]),
    () => probe([6, [null]]),
    () => probe([9, room.subarray(1)]),
    () => probe([0, given], [3, detaching]),
  ]) {
    assert.throws(refused);
  }
  assert.equal(given.length, 0);
}

/** Where the second input of a plan stands, and its outputs. */
const planInputWords = 2 + 2 * layout.buildPartsMax;
const planOutputsAt = 8 + layout.mergeInputsMax * planInputWords;

/** A plan that merges `input` with itself: 50 entries of six words each, in blocks of 10. */
function buildPlan() {
  const words = Array(layout.buildPlanWords).fill(0);
  words.splice(0, 8, 6, 2, 10, 1, 0, 1, 0, 0);
  for (const at of [8, 8 + planInputWords]) words.splice(at, 4, 1, 0, 0, 300);
  for (let block = 0; block < 10; block += 1) {
    words.splice(planOutputsAt + 18 * block, 2, block * 60, 10);
  }
  return Uint32Array.from(words);
}

async function work() {
  const input = Uint32Array.from({ length: 300 }, (_, index) => Math.floor(index / 6));
  let done = 0;
  const id = addon.workOpen((count) => {
    done += count;
  });
  assert.ok(id >= 0);
  const plans = [];
  for (let round = 0; round < 40; round += 1) {
    const plan = buildPlan();
    const filters = new Uint32Array(10 * layout.filterWords);
    addon.workBuild(id, plan, [input, input, new Uint32Array(600), filters]);
    plans.push(plan);
  }
  globalThis.gc?.(); // Nobody but the thread knows the outputs.
  while (done < 40) await wait();
  for (const plan of plans) assert.equal(plan[6], 10);
  const sorting = new Uint32Array(layout.buildPlanWords);
  sorting.set([6, 1, 1, 0, 0, 0, 0, 1, 1, 0, 0, 300]);
  sorting.set([6, 50], planOutputsAt);
  const sorted = new Uint32Array(306);
  addon.workBuild(id, sorting, [input.toReversed(), sorted, new Uint32Array(300)]);
  while (done < 41) await wait();
  assert.deepEqual(sorted.subarray(6), input);
  const plan = buildPlan();
  const target = new Uint32Array(600);
  const filters = new Uint32Array(10 * layout.filterWords);
  const changed = (at, value) => {
    const other = plan.slice();
    other[at] = value;
    return other;
  };
  const memory = [input, input, target, filters];
  for (const refused of [
    [],
    [id + 1, plan, memory],
    [id, plan, null],
    [id, plan, memory.slice(1)],
    [id, plan, [input, target, target, filters]],
    [id, plan, [input, null, target, filters]],
    [id, plan, [input, input, target, filters.subarray(1)]],
    [id, plan.subarray(1), memory],
    [id, changed(0, 5), memory],
    [id, changed(1, 9), memory],
    [id, changed(2, layout.buildOutputsMax + 1), memory],
    [id, changed(8, layout.buildPartsMax + 1), memory],
    [id, changed(11, 306), memory],
    [id, changed(11, 299), memory],
    [id, changed(planOutputsAt, 594), memory],
    [id, changed(planOutputsAt + 1, 2 ** 32 - 1), memory],
    [id, changed(7, 1), memory],
    [id, sorting, [input, sorted, new Uint32Array(299)]],
    [id, sorting, [input, sorted, sorted]],
    [id, sorting, [input, sorted]],
  ]) {
    assert.throws(() => addon.workBuild(...refused));
  }
}

/** A worker that ends while its thread has work, and nobody to tell. */
async function workerThatBuilds() {
  const worker = new Worker(
    `const { workerData, parentPort } = require("node:worker_threads");
     const addon = require(workerData.path);
     const id = addon.workOpen(() => {});
     const input = new Uint32Array(300);
     for (let round = 0; round < 2000; round += 1) {
       const filters = new Uint32Array(10 * addon.layout.filterWords);
       const plan = workerData.plan.slice();
       addon.workBuild(id, plan, [input, input, new Uint32Array(600), filters]);
     }
     parentPort.postMessage(id);`,
    { eval: true, workerData: { path, plan: buildPlan() } },
  );
  await new Promise((resolve, reject) => worker.once("message", resolve).once("error", reject));
  await worker.terminate();
}

async function memory() {
  for (let round = 0; round < 20; round += 1) {
    for (const large of [false, true]) {
      const { id, memory } = addon.allocate(10_000, large);
      assert.ok(id >= 0);
      new Uint8Array(memory).fill(1);
    }
  }
  assert.equal(addon.allocate(2 ** 52, false), null);
  const { id, memory } = addon.reserve(65_536, true);
  assert.throws(() => addon.claim(id, 4096, 65_536));
  assert.equal(addon.claim(id, 0, 65_536), true);
  new Uint8Array(memory)[4096] = 7;
  await new Promise((resolve) => addon.touch(id, 4096, 8192, resolve));
  assert.equal(new Uint8Array(memory)[4096], 7);
  globalThis.gc?.(); // Frees what was allocated above.
  await wait();
}

function filesAndClocks(folder) {
  const fd = openSync(
    join(folder, "file"),
    constants.O_RDWR | constants.O_CREAT | constants.O_DIRECT,
  );
  assert.equal(addon.fileLock(fd), 0);
  assert.equal(addon.filePreallocate(fd, 65_536), 0);
  assert.equal(addon.fileSize(fd), 65_536);
  assert.equal(addon.fileFlush(fd), 0);
  addon.fileFlushInPool(1_000_000, (result) => assert.equal(result, -9)); // EBADF
  assert.equal(addon.fileProbeDirect(fd), 0);
  assert.equal(addon.fileDropCached(fd), 0);
  assert.equal(addon.fileUnlock(fd), 0);
  const words = new Uint32Array(addon.clockMemory, 0, 2);
  for (const read of [addon.clockMonotonic, addon.clockWall]) {
    read();
    assert.ok(words[0] > 0 || words[1] > 0);
  }
  return fd;
}

const slots = 16;

class Ring {
  constructor(level) {
    const ring = addon.ringOpen(8, slots, 8, level, 100);
    assert.equal(typeof ring, "object");
    this.id = ring.id;
    this.descriptors = new Uint32Array(ring.descriptors);
    this.pending = new Uint32Array(ring.queue);
    this.control = new Uint32Array(ring.control);
    this.completions = new Int32Array(ring.completions);
    this.results = new Map();
  }

  start(slot, opcode, fields) {
    const at = (slot * layout.descriptorSize) / 4;
    this.descriptors.fill(0, at, at + 8);
    for (const [name, value] of Object.entries({ Opcode: opcode, ...fields })) {
      this.descriptors[at + layout[`descriptor${name}`] / 4] = value;
    }
    const tail = layout.controlQueueTail / 4;
    this.pending[this.control[tail] % slots] = slot;
    this.control[tail] += 1;
  }

  turn(waitMs) {
    const count = addon.ringEnter(this.id, waitMs);
    assert.ok(count >= 0);
    for (let index = 0; index < count; index += 1) {
      const at = (index * layout.completionSize) / 4;
      this.results.set(this.completions[at], this.completions[at + 1]);
    }
  }

  async result(slot, waitMs) {
    // A turn may not wait at all, so a count of turns would leave a busy disk almost no time.
    const endMs = performance.now() + 120_000;
    while (!this.results.has(slot)) {
      assert.ok(performance.now() < endMs, "the operation ends");
      this.turn(waitMs);
      await wait();
    }
    const result = this.results.get(slot);
    this.results.delete(slot);
    return result;
  }
}

async function exchange(ring, fd, waitMs) {
  const { id, memory } = addon.allocate(65_536, false);
  const bytes = new Uint8Array(memory);
  bytes.fill(5, 0, 4096);
  const range = { BufferId: id, BufferAt: 0, Length: 4096 };
  ring.start(0, layout.opcodeWrite, { Handle: fd, ...range, Flags: layout.flagDurable });
  assert.equal(await ring.result(0, waitMs), 4096);
  assert.equal(addon.ringRegisterFile(ring.id, 0, fd), 0);
  ring.start(0, layout.opcodeRead, {
    Handle: 0,
    ...range,
    BufferAt: 4096,
    Flags: layout.flagFixedFile,
  });
  assert.equal(await ring.result(0, waitMs), 4096);
  assert.equal(bytes[8191], 5);
  ring.start(0, layout.opcodeSync, { Handle: fd });
  assert.equal(await ring.result(0, waitMs), 0);

  const listener = addon.socketListen("127.0.0.1", 0, 8);
  const port = addon.socketPort(listener);
  assert.equal(addon.socketPeer(listener), "");
  ring.start(1, layout.opcodeAccept, { Handle: listener });
  ring.start(2, layout.opcodeNop, {});
  assert.equal(await ring.result(2, waitMs), 0);
  assert.ok(addon.ringConnect(ring.id, 2, "no address", port) < 0);
  const client = addon.ringConnect(ring.id, 2, "127.0.0.1", port);
  assert.equal(addon.socketConfigure(client), 0);
  const connectAt = (2 * layout.descriptorSize) / 4;
  ring.descriptors[connectAt + layout.descriptorOpcode / 4] = layout.opcodeConnect;
  ring.descriptors[connectAt + layout.descriptorHandle / 4] = client;
  const tail = layout.controlQueueTail / 4;
  ring.pending[ring.control[tail] % slots] = 2;
  ring.control[tail] += 1;
  assert.equal(await ring.result(2, waitMs), 0);
  const server = await ring.result(1, waitMs);
  assert.equal(addon.socketPeer(client), `127.0.0.1:${port}`);
  ring.start(3, layout.opcodeReceive, {
    Handle: server,
    ...range,
    BufferAt: 8192,
    Flags: layout.flagWhole,
  });
  ring.start(4, layout.opcodeSend, { Handle: client, ...range });
  assert.equal(await ring.result(4, waitMs), 4096);
  assert.equal(await ring.result(3, waitMs), 4096);
  assert.equal(bytes[8192 + 4095], 5);
  ring.start(3, layout.opcodeReceive, { Handle: server, ...range });
  ring.turn(0);
  ring.start(4, layout.opcodeCancel, { Handle: 3 });
  assert.equal(await ring.result(3, waitMs), -125);
  assert.equal(await ring.result(4, waitMs), 0);
  assert.equal(addon.socketShutdown(client), 0);
  ring.start(3, layout.opcodeClose, { Handle: client });
  assert.equal(await ring.result(3, waitMs), 0);
  assert.equal(addon.socketDiscard(server), 0);
  assert.equal(addon.socketDiscard(listener), 0);
}

async function rings(fd) {
  assert.equal(addon.ringProbe().error, 0);
  for (const level of [0, 1, 2]) {
    const owned = new Ring(level);
    let rounds = 0;
    const onRound = () => {
      rounds += 1;
    };
    assert.equal(addon.ringOwn(owned.id, onRound), 0);
    await exchange(owned, fd, 5);
    assert.ok(rounds > 0);
    addon.ringClose(owned.id);

    const guest = new Ring(level);
    let wakes = 0;
    let closed = false;
    const onReadable = () => {
      wakes += 1;
      if (!closed) guest.turn(0);
    };
    assert.equal(addon.ringWatch(guest.id, onReadable), 0);
    await exchange(guest, fd, 0);
    assert.ok(wakes > 0);
    // Closed from inside its own callback, as a backend does that stops.
    for (const drive of [addon.ringOwn, addon.ringWatch]) {
      await new Promise((resolve) => {
        const closing = new Ring(level);
        drive(closing.id, () => {
          closing.turn(0);
          addon.ringClose(closing.id);
          resolve();
        });
        closing.start(0, layout.opcodeNop, {});
        addon.ringEnter(closing.id, 0);
      });
    }
    closed = true;
    addon.ringClose(guest.id);
    await wait();
  }
}

/** A worker that ends with operations in flight and its ring open. */
async function abandonedWorker() {
  const worker = new Worker(
    `const { workerData, parentPort } = require("node:worker_threads");
     const addon = require(workerData.path);
     const ring = addon.ringOpen(8, 16, 8, 0, 0);
     addon.ringWatch(ring.id, () => {});
     const { id } = addon.allocate(4096, false);
     const at = addon.layout;
     const words = new Uint32Array(ring.descriptors);
     words[at.descriptorOpcode / 4] = at.opcodeAccept;
     words[at.descriptorHandle / 4] = addon.socketListen("127.0.0.1", 0, 8);
     new Uint32Array(ring.control)[at.controlQueueTail / 4] = 1;
     addon.ringEnter(ring.id, 0);
     parentPort.postMessage(id);`,
    { eval: true, workerData: { path, plan: buildPlan() } },
  );
  await new Promise((resolve, reject) => worker.once("message", resolve).once("error", reject));
  await worker.terminate();
}

/** A worker that ends while another thread commits pages for it. */
async function workerThatTouches() {
  const worker = new Worker(
    `const { workerData, parentPort } = require("node:worker_threads");
     const addon = require(workerData.path);
     const { id } = addon.allocate(256 * 1024 * 1024, false);
     addon.touch(id, 0, 256 * 1024 * 1024, () => {});
     parentPort.postMessage(id);`,
    { eval: true, workerData: { path, plan: buildPlan() } },
  );
  await new Promise((resolve, reject) => worker.once("message", resolve).once("error", reject));
  await worker.terminate();
}

const folder = mkdtempSync(join(tmpdir(), "pacioli-smoke-"));
try {
  checksums();
  checksumPieces();
  sortedRuns();
  ledger(addon);
  entryKernel(addon);
  await tls(addon);
  await work();
  await memory();
  const fd = filesAndClocks(folder);
  await rings(fd);
  closeSync(fd);
  await abandonedWorker();
  await workerThatTouches();
  await workerThatBuilds();
} finally {
  rmSync(folder, { recursive: true });
}
console.log("smoke test passed");
