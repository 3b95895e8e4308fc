/** A single run tries seven times to copy a base. After that it must fail, and not report a backup that it has not made. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { folderAt, systemHost } from "../../src/backup/system-host.ts";
import { recorderLink } from "../../src/embedded/backup.ts";
import { backupAccess } from "../../src/embedded/engine.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Topic } from "../../src/wire/backup-message.ts";
import { cleanUp, freshDataFile, temporaryFolder } from "../support/processes/server.ts";
import { recorderOf } from "./backups.ts";
import { Written } from "./written.ts";

afterAll(cleanUp);

test("a single run outlasts six failed copies of a base, and fails at the seventh", async () => {
  const path = join(temporaryFolder(), "backup");
  const ledger = await openLedger(freshDataFile());
  onTestFinished(() => ledger.close());
  const [link] = recorderLink(backupAccess.get(ledger)!).links as [BackupLink];
  const sleep: typeof systemHost.sleep = (ms, signal) => systemHost.sleep(Math.min(ms, 5), signal);
  const backUp = (failures: number): Promise<boolean> => {
    let holds = 0;
    const ask: BackupLink["ask"] = async (question) =>
      question.topic === Topic.hold && holds++ < failures ? null : link.ask(question);
    const folder = folderAt(path, { ...systemHost, sleep });
    return recorderOf(path, [{ ...link, ask }], { folder, baseEveryMs: 0 }).recorder.run();
  };
  const written = new Written(5);
  await written.open(ledger);
  await backUp(0);
  // Enough ops for a second checkpoint.
  await written.write(ledger, 47, 3);
  await expect(backUp(7)).rejects.toThrow("run the backup again to continue");
  expect((await readCatalog(path)).bases).toHaveLength(1);
  expect(await backUp(6)).toBe(true);
  expect((await readCatalog(path)).bases).toHaveLength(2);
});
