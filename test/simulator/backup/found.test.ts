/** Bugs of src/backup that seeds have found, each reduced to its few steps on the simulated machine. */
import { expect, test } from "vitest";
import { lockFolder } from "../../../src/backup/folder-lock.ts";
import { checkIdentity, readIdentity, storeIdentity } from "../../../src/backup/identity.ts";
import { packName } from "../../../src/backup/names.ts";
import { packSize, readPackIndex } from "../../../src/backup/packs.ts";
import { storeText } from "../../../src/backup/stored-files.ts";
import { Prng } from "../../../src/core/prng.ts";
import { defaultPreset } from "../../../src/wal/data-file.ts";
import { type File, FileSystem } from "./file-system.ts";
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

test("a backup.json with a bad sector counts as damaged", async () => {
  const { folder, file } = await newBackup();
  expect(await readIdentity(folder)).toEqual(identity);
  file("backup.json").unreadable = true;
  expect(await readIdentity(folder)).toBeNull();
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
