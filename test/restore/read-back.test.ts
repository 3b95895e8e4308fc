/** A new file whose disk has damaged a write never gets its name. Damage in the source is another matter. */
import { closeSync, copyFileSync, openSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { checkPageCache } from "../../src/native/system/page-cache.ts";
import { FileAtRest } from "../../src/server/at-rest/file-at-rest.ts";
import { copyChanged } from "../../src/tools/restore/new-files.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { newClient } from "../consensus/copies.ts";
import { begin, placeOf, wait } from "../consensus/schedules.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { stopAll } from "./restored-cluster.ts";
import { inspect, restore } from "./restoring.ts";
import { save } from "./saved-files.ts";

vi.mock("../../src/native/system/page-cache.ts", { spy: true });
const pageCache = await vi.importActual<typeof import("../../src/native/system/page-cache.ts")>(
  "../../src/native/system/page-cache.ts",
);
afterEach(() => vi.resetAllMocks());
afterAll(cleanUp);

function spoil(path: string, fileAt: number): void {
  const fd = openSync(path, "r+");
  writeSync(fd, Buffer.alloc(16, 0xa5), 0, 16, fileAt);
  closeSync(fd);
}

/** The disk has a bad write in this draft, which shows only once the page cache is dropped. */
function spoilOnDisk(name: string, ...offsets: number[]): void {
  vi.mocked(checkPageCache).mockImplementation((path, fd, directIo) => {
    const isHit = path.includes(name) && path.endsWith(".draft");
    if (isHit) for (const fileAt of offsets) spoil(path, fileAt);
    return pageCache.checkPageCache(path, fd, directIo);
  });
}

// A stopped cluster with a checkpoint, ops after it, and an idle client whose reply is only stored.
const [cluster, primary] = begin();
newClient(cluster);
const idleOp = primary.replica.op;
while (primary.parts!.superblock.checkpointOp <= idleOp) cluster.ask();
cluster.ask();
wait(cluster, 1.5);
const layout = new DataFileLayout(primary.format);
const places = {
  "the superblock": layout.superblockCopyAt(2),
  "a header": placeOf(primary, primary.replica.op, "header")[0],
  "a prepare": placeOf(primary, primary.replica.op, "prepare")[0] + 300,
  "a stored reply": layout.replyAt(1),
  "a block": layout.blockAt(primary.parts!.storage.state.paged[0]!.refs.address(0)) + 5000,
};
stopAll(cluster);
const sources = cluster.nodes.map(save);
const source = sources[primary.index]!;

test.each(Object.entries(places))(
  "a bad write to %s of the last file fails the restore",
  async (_, at) => {
    spoilOnDisk("2.pacioli", at);
    const { status, stderr } = await restore([source], 3);
    expect(stderr).toMatch(
      /2\.pacioli' does not hold what was written to it: .* is damaged; check/,
    );
    expect(status).toBe(1);
  },
);

test("a bad write to the first file is not handed on, and a resize retires no old file", async () => {
  // A resize writes further checkpoints, so the addresses in use change.
  const blocks = Array.from({ length: 63 }, (_, index) => layout.blockAt(1 + index) + 5000);
  spoilOnDisk("0.pacioli", ...blocks);
  const { stderr } = await restore(sources, 2, ["--replica-count=2"]);
  expect(stderr).toMatch(/does not hold what was written to it: grid block \d+ /);
  expect((await inspect(source)).superblock).toMatchObject({ retirement: null });
});

test("damage in the source that would stop every replica is not blamed on the new files' disk", async () => {
  const damaged = sources.map((path) => {
    const copy = join(temporaryFolder(), "damaged");
    copyFileSync(path, copy);
    spoil(copy, places["a block"]);
    return copy;
  });
  for (const from of [[damaged[primary.index]!], damaged]) {
    const { status, stdout, stderr } = await restore(from, 3, ["--damaged"]);
    expect([status, stderr]).toEqual([1, expect.stringContaining("did not start")]);
    expect(stdout).not.toMatch(/restored|is included/);
  }
});

test("the copy of a standby's file is compared with it", async () => {
  const folder = temporaryFolder();
  spoilOnDisk("promoted", places["a block"]);
  const file = new FileAtRest(source);
  const copying = copyChanged(
    source,
    file,
    join(folder, "promoted"),
    () => {},
    () => {},
  );
  await expect(copying.finally(() => file.close())).rejects.toThrow("it differs from its source");
  expect(readdirSync(folder)).toEqual([]);
});
