/** `--damaged` with a checkpoint that has a damaged block: what a restore reports is what a start then finds. */
import { closeSync, openSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { FileAtRest } from "../../src/server/at-rest/file-at-rest.ts";
import { checkGrid } from "../../src/server/at-rest/grid.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectSuperblock } from "../../src/wal/inspect.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { inspect, restore } from "./restoring.ts";

afterAll(cleanUp);

let intact: string;
beforeAll(async () => {
  intact = freshDataFile();
  const server = await ServerProcess.start(intact);
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  for (let batch = 0; batch < 100; batch += 1) {
    const ids = Array.from({ length: 100 }, (_, index) => BigInt(100 * batch + index + 1));
    await client.createTransfers(ids.map((id) => makeTransfer(id, 1n, 2n, 1n)));
  }
  client.destroy();
  await server.stop();
});

/** A copy in which only the block with this content is damaged. */
async function damagedIn(content: string): Promise<string> {
  const file = new FileAtRest(intact);
  const superblock = inspectSuperblock(file).current!;
  const layout = new DataFileLayout(superblock.format);
  try {
    for (let address = 1; layout.blockAt(address) < file.sizeBytes; address += 1) {
      const at = layout.blockAt(address);
      const read: FileAtRest["read"] = (target, length, fileAt) =>
        fileAt !== at && file.read(target, length, fileAt);
      const failing: FileAtRest = Object.create(file, { read: { value: read } });
      const { damaged } = await checkGrid(failing, layout, superblock, () => {});
      if (!damaged[0]?.name.includes(`(${content}`)) continue;
      const copy = join(temporaryFolder(), "damaged");
      copyDataFile(intact, copy);
      const fd = openSync(copy, "r+");
      writeSync(fd, "rotten", at);
      closeSync(fd);
      return copy;
    }
  } finally {
    file.close();
  }
  throw new Error(`no block holds ${content}`);
}

/** A start reads the recent transfers, but no old balances. */
const [needed, spare] = ["transfers rows 0–", "balances rows 0–"];
const resize = ["--damaged", "--replica-count=2"];
const notRetired = { superblock: { retirement: null } };

test.each(["manifest", needed])("no file is made if a start needs the block (%s)", async (name) => {
  const source = await damagedIn(name);
  await expect(ServerProcess.start(source)).rejects.toThrow(name);
  for (const args of [[], ["--dry-run"], ["--replica-count=1", "--accept-loss"]]) {
    const { status, stdout, stderr } = await restore([source], 1, ["--damaged", ...args]);
    expect(status).toBe(1);
    expect(stdout).not.toMatch(/restore|retire/);
    expect(stderr).toMatch(/^pacioli: a trial copy of .* did not start.*grid block \d+ /);
  }
  await expect(ServerProcess.start(source)).rejects.toThrow(name);
});

test("a trial removes the copy that an interrupted one has left", async () => {
  const folder = temporaryFolder();
  copyDataFile(intact, join(folder, "0.pacioli.01234567.draft.89abcdef.draft"));
  const args = ["--damaged", "--dry-run"];
  expect((await restore([await damagedIn(spare)], 1, args, folder)).status).toBe(0);
  expect(readdirSync(folder)).toEqual([]);
});

test("a file that starts without the block is restored with a warning", async () => {
  const { status, stderr, files } = await restore([await damagedIn(spare)], 1, ["--damaged"]);
  expect(stderr).toMatch(/^warning: the new files get the damaged blocks, .*\n$/);
  expect(status).toBe(0);
  await (await ServerProcess.start(files[0]!)).stop();
});

test("a resize retires a file with damaged blocks only with --accept-loss", async () => {
  const source = await damagedIn(spare);
  const refused = await restore([source], 2, resize);
  expect(refused.stderr).toMatch(/could lose .* the damaged blocks of .*--accept-loss goes ahead/);
  expect(refused.status).toBe(1);
  expect(await inspect(source)).toMatchObject(notRetired);

  const { status, stdout, stderr } = await restore([source], 2, [...resize, "--accept-loss"]);
  expect(status).toBe(0);
  expect(stderr).toContain("acknowledged records may be lost with the damaged blocks");
  expect(stderr).not.toContain("may still be able to serve");
  expect(stdout).not.toContain("is included");
  expect(await inspect(source)).not.toMatchObject(notRetired);

  const again = await restore([source], 2, resize);
  expect(again.stderr).toMatch(/was already resized .*; also, .* the damaged blocks/);
});

test("a restored cluster with damaged blocks is not called complete", async () => {
  const { files } = await restore([await damagedIn(spare)], 2, [...resize, "--accept-loss"]);
  const { status, stdout } = await restore(files, 2, ["--damaged"]);
  expect(status).toBe(0);
  expect(stdout).toContain("acknowledged records may be lost with the damaged blocks");
  expect(stdout).not.toContain("is included");
});
