import { expect, test } from "vitest";
import { Prng } from "../../../src/core/prng.ts";
import { File, FileSystem } from "./file-system.ts";

function outcomes(disk: FileSystem): string[] {
  const random = new Prng(1);
  const found = Array.from({ length: 1000 }, () => disk.afterPowerLoss(random).find("/a/f"));
  return [
    ...new Set(found.map((file) => (file instanceof File ? file.bytes.join("") : "absent"))),
  ].sort();
}

test.each([
  [["/", "/a", "/a/f"], ["12"]],
  [
    ["/", "/a"],
    ["", "00", "1", "10", "12"],
  ],
  [
    ["/", "/a/f"],
    ["12", "absent"],
  ],
  [
    ["/a", "/a/f"],
    ["12", "absent"],
  ],
])("after syncs of %j, a power loss leaves one of %j", (synced, expected) => {
  const disk = new FileSystem();
  disk.makeFolder("/a");
  disk.write(disk.create("/a/f", new File()), Uint8Array.of(1, 2), 0);
  for (const path of synced) disk.sync(disk.find(path)!);
  expect(outcomes(disk)).toEqual(expected);
  expect(disk.dependable().find("/a/f") !== undefined).toBe(expected.length === 1);
});

test("a full disk takes a part of a write, and more only after a removal", () => {
  const disk = new FileSystem();
  const [first, second] = [disk.create("/f", new File()), disk.create("/g", new File())];
  disk.freeBytes = 3;
  expect(disk.write(first, new Uint8Array(5), 0)).toBe(3);
  expect(() => disk.write(second, new Uint8Array(2), 0)).toThrow("ENOSPC");
  disk.remove("/f");
  expect(disk.write(second, new Uint8Array(2), 0)).toBe(2);
});
