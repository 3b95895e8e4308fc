import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { blockSize } from "../core/limits.ts";
import { refWords } from "../storage/format.ts";
import { BaseBlocks } from "./base-blocks.ts";
import type { Backup } from "./identity.ts";
import { PackWriter, packBlocksMax, readPack } from "./packs.ts";
import { isDamaged } from "./stored-files.ts";
import { folderAt } from "./system-host.ts";

const folder = folderAt(mkdtempSync(join(tmpdir(), "pacioli-packs-")));
mkdirSync(join(folder.path, "unfinished"));

afterAll(() => rmSync(folder.path, { recursive: true }));

test("a flush that fills a pack goes on in the next one, and each block is found again", async () => {
  const writer = new PackWriter(folder, () => {});
  const block = Buffer.alloc(blockSize);
  for (let address = 1; address <= packBlocksMax + 1; address += 1) {
    block.writeUInt32LE(address);
    writer.add(new Uint32Array(refWords).fill(address), block);
    if (address % 100 === 0) await writer.flush();
  }
  await writer.finish();
  const { packs } = writer;
  expect(packs.map(({ blocks }) => blocks)).toEqual([packBlocksMax, 1]);
  const numberIn = (bytes: Uint8Array) => Buffer.from(bytes.subarray(0, 4)).readUInt32LE();
  const read = [...(await readPack(folder, packs[0]!)), ...(await readPack(folder, packs[1]!))];
  const addresses = Array.from({ length: packBlocksMax + 1 }, (_, at) => at + 1);
  expect(read.map(({ address }) => address)).toEqual(addresses);
  expect(read.map(({ bytes }) => numberIn(bytes))).toEqual(addresses);
  const last = addresses.slice(-2);
  const reads = last.map((address) => ({ address, target: new Uint8Array(blockSize) }));
  expect(await (await BaseBlocks.open({ folder } as Backup, packs)).fetch(reads)).toBeNull();
  expect(reads.map(({ target }) => numberIn(target))).toEqual(last);
});

test.each([-1, 0, 1])(
  "a scrub reads the last byte of a file that ends %i bytes after a part",
  async (beyond) => {
    const bytes = Buffer.alloc(2 ** 20 + beyond);
    const file = { name: "file", digest: createHash("sha256").update(bytes).digest("hex") };
    for (const last of [0, 1]) {
      writeFileSync(join(folder.path, file.name), bytes.fill(last, bytes.length - 1));
      expect(await isDamaged(folder, file)).toBe(last === 1);
    }
  },
);
