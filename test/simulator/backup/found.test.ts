/** Bugs of src/backup that seeds have found, each reduced to its few steps on the simulated machine. */
import { expect, test } from "vitest";
import { lockFolder } from "../../../src/backup/folder-lock.ts";
import { Prng } from "../../../src/core/prng.ts";
import { FileSystem } from "./file-system.ts";
import { Loop } from "./loop.ts";
import { Process } from "./process.ts";
import { folderPath as path } from "./world.ts";

test("a folder that a killed backup has just created becomes durable", async () => {
  const disk = new FileSystem();
  disk.makeFolder(path);
  await lockFolder({ path, host: new Process(new Loop(), disk, new Prng(1)) });
  expect(disk.dependable().find(path)).toBeDefined();
});
