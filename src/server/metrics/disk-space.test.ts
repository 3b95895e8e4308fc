// @module-tag quick
import { statSync } from "node:fs";
import { expect, test } from "vitest";
import { DiskSpace, type Space } from "./disk-space.ts";

test("reports a file and its file system, and nothing for a missing file", async () => {
  const disk = new DiskSpace(import.meta.filename);
  while (disk.space === null) await disk.refresh().then(() => new Promise(setImmediate));
  expect(disk.space.fileBytes).toBe(statSync(import.meta.filename).size);
  expect(disk.space.availableBytes).toBeLessThan(disk.space.sizeBytes);
  const missing = new DiskSpace(`${import.meta.filename}.none`);
  await missing.refresh();
  expect(missing.space).toBe(null);
});

test("a volume that hangs is asked once, and holds up no scrape", async () => {
  const answers: ((space: Space) => void)[] = [];
  const disk = new DiskSpace("", () => new Promise((resolve) => answers.push(resolve)));
  for (const _ of [1, 2, 3]) await disk.refresh();
  expect(answers).toHaveLength(1);
  const space = { sizeBytes: 3, availableBytes: 2, fileBytes: 1 };
  answers[0]!(space);
  await new Promise(setImmediate);
  await disk.refresh();
  expect(answers).toHaveLength(2);
  expect(disk.space).toEqual(space);
});
