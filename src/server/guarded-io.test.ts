// @module-tag quick
/** What a replica may still do when its data file belongs to another machine: nothing that the others could see. */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { sectorSize } from "../core/limits.ts";
import { Completion, Errno, type Io, type IoBuffer } from "../io/io.ts";
import { PortableIo } from "../io/portable/portable-io.ts";
import { guardIo } from "./guarded-io.ts";

let folder = "";
let path = "";
let fd = 0;
let inner: Io;
let io: Io;
let ours = true;
let ones: IoBuffer;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-guarded-"));
  path = join(folder, "file");
  writeFileSync(path, new Uint8Array(2 * sectorSize));
  fd = openSync(path, "r+");
  ours = true;
  inner = new PortableIo();
  io = guardIo(inner, () => ours);
  io.start(() => undefined);
  ones = io.files.allocate(sectorSize);
  ones.bytes.fill(1);
});

afterEach(async () => {
  await new Promise<void>((done) => io.stop(done));
  closeSync(fd);
  rmSync(folder, { recursive: true });
});

/** The end of an operation, which is never told from inside of the call. */
function ended(start: (completion: Completion) => void): Promise<number> {
  return new Promise((resolve) => {
    let inside = true;
    const completion = new Completion(({ result, busy }) => {
      expect([inside, busy]).toEqual([false, false]);
      resolve(result);
    });
    start(completion);
    expect(completion.busy).toBe(true);
    inside = false;
  });
}

const write = (at: number): Promise<number> =>
  ended((completion) => io.files.write(completion, fd, ones, 0, sectorSize, at, true));

test("while the file is ours, all is as without the guard; one completion serves many operations", async () => {
  expect(await write(0)).toBe(sectorSize);
  const results: number[] = [];
  await new Promise<void>((done) => {
    const completion = new Completion(({ result }) => {
      results.push(result);
      if (results.length === 3) done();
      else io.files.sync(completion, fd);
    });
    io.files.write(completion, fd, ones, 0, sectorSize, sectorSize, false);
  });
  expect(results).toEqual([sectorSize, 0, 0]);
  expect(readFileSync(path).every((byte) => byte === 1)).toBe(true);
});

test("when it is not, nothing is written, synced or sent", async () => {
  const { port, listener } = io.sockets.listen("127.0.0.1", 0);
  const accepted = ended((completion) => io.sockets.accept(completion, listener));
  const socket = await ended((completion) => io.sockets.connect(completion, "127.0.0.1", port));
  const other = await accepted;
  ours = false;
  expect(await write(0)).toBe(Errno.canceled);
  expect(await ended((completion) => io.files.sync(completion, fd))).toBe(Errno.canceled);
  expect(await ended((completion) => io.sockets.send(completion, socket, ones, 0, 100))).toBe(
    Errno.canceled,
  );
  expect(readFileSync(path).every((byte) => byte === 0)).toBe(true);
  expect([inner.stats.writes, inner.stats.syncs, inner.stats.sends]).toEqual([0, 0, 0]);
  for (const handle of [socket, other, listener]) {
    await ended((completion) => io.sockets.closeSocket(completion, handle));
  }
});

test("a write that ends when the file is ours no more does not count as done", async () => {
  const result = write(0);
  ours = false;
  expect(await result).toBe(Errno.canceled);
});
