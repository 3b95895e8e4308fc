/** A backup that the next reboot would erase is refused, but one that lies in memory can be read. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { openLedger } from "../../src/embedded/index.ts";
import { memoryFileSystem } from "../../src/native/system/page-cache.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

afterEach(() => vi.unstubAllEnvs());
afterAll(cleanUp);

describe.runIf(memoryFileSystem("/dev/shm") !== null)("On tmpfs", () => {
  const refusal = /is stored in memory \(tmpfs\), so a reboot would erase the backup; move it/;
  const refused = { status: 1, stdout: "", stderr: expect.stringMatching(refusal) };

  test("no writer takes a backup", async () => {
    const [path, folder] = [freshDataFile(), join(temporaryFolder("/dev/shm"), "new", "backup")];
    vi.stubEnv("TMPDIR", temporaryFolder());
    expect(await pacioliHere(["backup", `--file=${path}`, folder])).toMatchObject(refused);

    const server = await ServerProcess.start(path);
    for (const follow of [[], ["--follow"]]) {
      const args = ["backup", `--addresses=${server.port}`, ...follow, folder];
      expect(await pacioliHere(args)).toMatchObject(refused);
    }
    await server.stop();

    const ledger = await openLedger(path);
    const failure = { code: "ERR_BACKUP", message: expect.stringMatching(refusal) };
    await expect(ledger.backup(folder)).rejects.toMatchObject(failure);
    await ledger.backup(temporaryFolder());
    await ledger.close();
    expect(readdirSync(folder)).toEqual([]);
  });

  test("the temporary folder is exempt, and a backup can be read anywhere", async () => {
    const [disk, folder] = [temporaryFolder(), temporaryFolder("/dev/shm")];
    const backup = ["backup", `--file=${freshDataFile()}`, folder];
    vi.stubEnv("TMPDIR", folder);
    expect(await pacioliHere(backup)).toMatchObject({ status: 0 });

    vi.stubEnv("TMPDIR", disk);
    expect(await pacioliHere(backup)).toMatchObject(refused);
    for (const args of [
      ["backup", "status", folder],
      ["backup", "verify", folder],
      ["restore", `--from=${folder}`, join(disk, "restored")],
    ]) {
      expect(await pacioliHere(args)).toMatchObject({ status: 0 });
    }
  });
});
