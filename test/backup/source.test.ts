/** What a server does for backups that run from a timer. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { recorderLink } from "../../src/embedded/backup.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { BackupSource } from "../../src/server/backup-source/backup-source.ts";
import { cleanUp, freshDataFile, temporaryFolder } from "../support/processes/server.ts";
import { expectRestores, recorderOf, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

afterAll(cleanUp);

const ticksPerDay = 8_640_000;

test("a server keeps its spool from one nightly backup to the next, and has none before the first", async () => {
  // An embedded ledger is a server in this process, so the test can let a day of its ticks pass.
  const serve = vi.spyOn(BackupSource.prototype, "serve");
  onTestFinished(() => serve.mockRestore());
  const ledger = await openLedger(freshDataFile());
  const source = serve.mock.contexts[0] as BackupSource;
  const { links } = recorderLink({
    engine: { awaitsCopies: () => false, backups: () => source, stop() {} },
    cluster: new Uint32Array(4),
    closed: new AbortController().signal,
  });
  const folder = join(temporaryFolder(), "backup");
  const written = new Written(1);
  await written.open(ledger);
  expect(source["spool"]).toBe(null);
  expect(await recorderOf(folder, links).recorder.run()).toBe(true);

  for (let tick = 0; tick < ticksPerDay; tick += 1) source.tick();
  await written.write(ledger, 10, 2);
  const between = written.batches.at(-1)!.time;
  // These are more ops than the journal of a development file has slots.
  await written.write(ledger, 90, 2);
  expect(await recorderOf(folder, links).recorder.run()).toBe(true);
  await ledger.close();
  expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 0 });
  await expectRestores(folder, written, between);
});
