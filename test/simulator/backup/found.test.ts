/** Bugs of src/backup that seeds have found, each reduced to its few steps on the simulated machine. */
import { expect, test } from "vitest";
import { readCatalog } from "../../../src/backup/catalog.ts";
import type { LogCopy } from "../../../src/backup/copy-log.ts";
import { lockFolder } from "../../../src/backup/folder-lock.ts";
import { Health } from "../../../src/backup/health.ts";
import { checkIdentity, readIdentity, storeIdentity } from "../../../src/backup/identity.ts";
import { endName, packName } from "../../../src/backup/names.ts";
import { packSize, readPackIndex } from "../../../src/backup/packs.ts";
import type { RecorderOptions } from "../../../src/backup/recorder.ts";
import { makeFolder, storeText } from "../../../src/backup/stored-files.ts";
import { Prng } from "../../../src/core/prng.ts";
import { defaultPreset } from "../../../src/wal/data-file.ts";
import { File, FileSystem } from "./file-system.ts";
import { Loop } from "./loop.ts";
import { Process } from "./process.ts";
import { folderPath as path } from "./world.ts";

const identity = checkIdentity({
  ...defaultPreset,
  cluster: "1",
  history: "0".repeat(16),
  file: "1",
  replicaCount: 1,
  backupId: "1".repeat(20),
})!;

async function newBackup(disk = new FileSystem()) {
  const folder = { path, host: new Process(new Loop(), disk, new Prng(1)) };
  await lockFolder(folder);
  await storeIdentity({ folder, identity });
  return { folder, disk, file: (name: string) => disk.find(`${path}/${name}`) as File };
}

test("a folder that a killed backup has just created becomes durable", async () => {
  const disk = new FileSystem();
  disk.makeFolder(path);
  await newBackup(disk);
  expect(disk.dependable().filesBelow(path)).toEqual([`${path}/backup.json`]);
});

test("a survey reports no file whose name is not durable yet", async () => {
  const { folder, disk } = await newBackup();
  const copy = { saved: null, gaps: 0, end: null } as LogCopy;
  const { signal } = new AbortController();
  const health = new Health(await readCatalog(folder), copy, {} as RecorderOptions, signal);
  const name = endName(identity.backupId, { op: 1, time: 1n }, "0".repeat(64), false);
  await makeFolder(folder, "ends");
  disk.create(`${path}/${name}`, new File());
  expect((await health.survey()).ends).toMatchObject([{ name }]);
  expect(disk.dependable().find(`${path}/${name}`)).toBeDefined();
});

test("a backup.json with a bad sector counts as damaged", async () => {
  const { folder, file } = await newBackup();
  expect(await readIdentity(folder)).toEqual(identity);
  file("backup.json").unreadable = true;
  expect(await readIdentity(folder)).toBeNull();
  await expect(readCatalog(folder)).rejects.toThrow("(EIO); check the disk");
});

test("one failed read does not make backup.json damaged", async () => {
  const { folder } = await newBackup();
  const failures = [true];
  folder.host.operationUs = 1;
  folder.host.onOperation = () => failures.pop() ?? false;
  expect(await folder.host.loop.run(readIdentity(folder))).toEqual(identity);
  expect(failures).toEqual([]);
});

test("a flipped bit in the version of backup.json is not taken for a newer release", async () => {
  const { folder, file } = await newBackup();
  const stated = file("backup.json");
  const fields = { ...JSON.parse(Buffer.from(stated.bytes).toString()), pacioliBackup: 3 };
  stated.bytes = Buffer.from(JSON.stringify(fields));
  expect(await readIdentity(folder)).toBeNull();
  stated.bytes = Buffer.from(JSON.stringify({ ...fields, digest: "another" }));
  await expect(readIdentity(folder)).rejects.toThrow("newer release");
});

test("a bad sector in the index of a pack names the pack for repair", async () => {
  const { folder, file } = await newBackup();
  const { name, digest } = await storeText(folder, "x".repeat(packSize(1)), packName);
  file(name).unreadable = true;
  await expect(readPackIndex(folder, digest, packSize(1))).rejects.toMatchObject({
    damaged: digest,
  });
});
