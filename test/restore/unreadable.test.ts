/** `restore` copies around unreadable sectors, but never leaves damage in what the new files need. */
import { fstatSync, readSync, statSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { sectorSize } from "../../src/core/limits.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { newClient } from "../consensus/copies.ts";
import { begin, damage, headOf, wait } from "../consensus/schedules.ts";
import { cleanUp } from "../support/processes/server.ts";
import { expectRestored, stopAll } from "./restored-cluster.ts";
import { restore } from "./restoring.ts";
import { save } from "./saved-files.ts";

vi.mock("node:fs", async (load) => {
  const fs = await load<typeof import("node:fs")>();
  return { ...fs, readSync: vi.fn(fs.readSync) };
});
vi.mock("node:fs/promises", async (load) => {
  const fs = await load<typeof import("node:fs/promises")>();
  return { ...fs, copyFile: vi.fn(fs.copyFile) };
});

const fs = await vi.importActual<typeof import("node:fs")>("node:fs");
afterEach(() => vi.resetAllMocks());
afterAll(cleanUp);

/** @param from - When the sectors at these offsets begin to fail. */
function failSectors(path: string, offsets: readonly number[], from: "start" | "copy" = "start") {
  const error = Object.assign(new Error("EIO"), { code: "EIO" });
  const { ino } = statSync(path);
  let fails = from === "start";
  vi.mocked(copyFile).mockImplementation(async (source, target) => {
    if (source !== path) return fs.copyFileSync(source, target);
    fails = true;
    throw error;
  });
  const read = (fd: number, bytes: Uint8Array, at: number, length: number, fileAt: number) => {
    const hits = offsets.some((bad) => bad < fileAt + length && fileAt < bad + sectorSize);
    if (fails && hits && fstatSync(fd).ino === ino) throw error;
    return fs.readSync(fd, bytes, at, length, fileAt);
  };
  vi.mocked(readSync).mockImplementation(read as typeof readSync);
}

/** With a checkpoint, and an idle client whose reply is only stored. */
function stopped() {
  const [cluster, primary, other] = begin();
  newClient(cluster);
  const { op } = primary.replica;
  while (primary.parts!.superblock.checkpointOp <= op) cluster.ask();
  cluster.askTimes(3);
  wait(cluster, 1.5);
  const head = headOf(primary);
  stopAll(cluster);
  const layout = new DataFileLayout(primary.format);
  const prepareAt = (at: number): number => layout.prepareAt(layout.slotOf(at));
  return { cluster, other, head, layout, prepareAt, path: save(primary) };
}

test("sectors that the restore does not need are skipped", async () => {
  const { cluster, head, layout, prepareAt, path } = stopped();
  const header = layout.headerSectorAt(layout.slotOf(head.op));
  failSectors(path, [0, header, prepareAt(head.op) + sectorSize, layout.blockAt(63)]);
  await expectRestored(cluster, [path], head);
});

test("an unreadable prepare is taken from another file", async () => {
  const { cluster, other, head, prepareAt, path } = stopped();
  damage(other, head.op - 2, "prepare");
  failSectors(path, [prepareAt(head.op - 1)]);
  expect(await expectRestored(cluster, [path, save(other)], head)).toContain(`taking '${path}'`);
});

test("a needed block or prepare that fails after its check stops the restore", async () => {
  const { head, layout, prepareAt, path } = stopped();
  const blocks = Array.from({ length: 63 }, (_, index) => layout.blockAt(index + 1));
  failSectors(path, blocks, "copy");
  expect((await restore([path], 3)).stderr).toContain(`'${path}'`);
  failSectors(path, [prepareAt(head.op)], "copy");
  expect((await restore([path], 3)).status).toBe(1);
});

test("a reply that fails after its check is not left missing", async () => {
  const { cluster, head, layout, path } = stopped();
  const replies = Array.from({ length: layout.clientsMax }, (_, slot) => layout.replyAt(slot));
  failSectors(path, replies, "copy");
  await expectRestored(cluster, [path], head);
});
