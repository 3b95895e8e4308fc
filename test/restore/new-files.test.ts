/** One run creates all files of a cluster or none, also as root and on a share that lacks some calls. */
import { chownSync, linkSync, statSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { syncDirectory } from "../../src/native/system/create-data-file.ts";
import { cleanUp, freshDataFile, temporaryFolder } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";
import { inspect, restore } from "./restoring.ts";

vi.mock("node:fs", async (load) => {
  const fs = await load<typeof import("node:fs")>();
  return { ...fs, linkSync: vi.fn(fs.linkSync) };
});
vi.mock("node:fs/promises", async (load) => {
  const fs = await load<typeof import("node:fs/promises")>();
  return { ...fs, copyFile: vi.fn(fs.copyFile) };
});
vi.mock("../../src/native/system/create-data-file.ts", { spy: true });

const source = freshDataFile({ replica: 0, replicaCount: 2 });
afterEach(() => vi.resetAllMocks());
afterAll(cleanUp);

function fail(code: string): never {
  throw Object.assign(new Error(code), { code });
}

test("the files must suit the cluster", async () => {
  expect((await restore([source], 3)).stderr).toContain("3 files do not suit a cluster of 2");
  expect((await restore([source], 2, ["--replica=0"])).stderr).toContain("for a single FILE");
  expect((await restore([source], 0, ["--dry-run", "a", "./a"])).stderr).toContain("the same name");
});

test("if the last file cannot get its name, none stays", async () => {
  vi.mocked(linkSync).mockImplementation((_, to) =>
    fail(`${to}`.endsWith("1.pacioli") ? "ENOSPC" : "EPERM"),
  );
  expect((await restore([source], 2)).stderr).toMatch(/not enough space for '.*1\.pacioli'/);
});

test("a share needs neither hard links nor the system's copy", async () => {
  vi.mocked(linkSync).mockImplementation(() => fail("ENOSYS"));
  vi.mocked(copyFile).mockImplementation(() => fail("EPERM"));
  const { stderr, files } = await restore([source], 2);
  expect(stderr).toBe("");
  expect((await inspect(files[1]!)).superblock).toMatchObject({ format: { replica: 1 } });
});

test("a share that cannot sync a folder is named", async () => {
  vi.mocked(syncDirectory).mockImplementation(() => fail("EINVAL"));
  expect((await restore([source], 2)).stderr).toMatch(
    /cannot sync a folder.*restore to a local disk/,
  );
});

test("root gives the files to the owner of their folder", needs("root"), async () => {
  const folder = temporaryFolder();
  chownSync(folder, 65534, 65534);
  const { files } = await restore([source], 2, [], folder);
  for (const file of files)
    expect(statSync(file)).toMatchObject({ uid: 65534, gid: 65534, mode: 0o100600 });
});
