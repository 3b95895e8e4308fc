/** A backup that has much to catch up on closes each segment when it is full, because readers refuse larger files. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { SegmentWriter } from "../../src/backup/log-files.ts";
import { messageSizeMax } from "../../src/core/limits.ts";
import { recorderLink } from "../../src/embedded/backup.ts";
import { backupAccess } from "../../src/embedded/engine.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { cleanUp, freshDataFile, temporaryFolder } from "../support/processes/server.ts";
import { recorderOf, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

afterAll(cleanUp);

test("a full segment takes no further answer, although the next answer ends within a prepare", async () => {
  const ledger = await openLedger(freshDataFile());
  onTestFinished(() => ledger.close());
  const written = new Written(1);
  await written.open(ledger);
  await written.write(ledger, 2, 8189);
  const isFull = vi.spyOn(SegmentWriter.prototype, "isFull", "get");
  onTestFinished(() => isFull.mockRestore());
  isFull.mockImplementation(function (this: SegmentWriter) {
    return this["file"] !== null;
  });
  const path = join(temporaryFolder(), "backup");
  const { links } = recorderLink(backupAccess.get(ledger)!);
  expect(await recorderOf(path, links, { intervalMs: 2 ** 40 }).recorder.run()).toBe(true);
  const sizes = (await readCatalog(path)).segments.map(({ size }) => size);
  expect(sizes.filter((size) => size > messageSizeMax / 2)).toHaveLength(2);
  // The limit of readers allows for this much beyond a full segment.
  expect(Math.max(...sizes)).toBeLessThanOrEqual(2 * messageSizeMax);
  expect(await statusOf(path, "verify")).toMatchObject({ status: 0, gaps: 0 });
});
