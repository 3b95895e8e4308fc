// @module-tag quick
/** What a server on a full disk takes, and when it goes on. */
import { expect, test } from "vitest";
import { Errno } from "../io/io.ts";
import { FullDisk, isWrite } from "./full-disk.ts";

/** @param results - Of the attempts to grow, in order. */
function make(results: number[] = []): { disk: FullDisk; said: string[] } {
  const said: string[] = [];
  const disk = new FullDisk({
    path: "books",
    log: (text) => said.push(text),
    probe: (onDone) => onDone(results.shift()!),
    onFatal: (text) => said.push(text),
    onRoom: () => said.push("room"),
  });
  return { disk, said };
}

test("changes count as writes, also those of old clients; questions and sessions do not", () => {
  const writes = Array.from({ length: 256 }, (_, operation) => operation).filter(isWrite);
  expect(writes).toEqual([129, 130, 138, 139, 146, 147, 240, 241, 244, 245, 246]);
});

test.each([
  ["goes on when the file can grow", 0, /^room$/],
  ["stops when the disk fails", Errno.io, /^growing 'books' failed: error 5 /],
])("it tries every second, and %s", (_, last, outcome) => {
  const { disk, said } = make([Errno.noSpace, Errno.fileTooBig, last]);
  for (let tick = 0; tick < 299; tick += 1) disk.tick();
  expect(said).toEqual([expect.stringMatching(/^there is no room for 'books' to grow: .*\.$/)]);
  disk.tick();
  expect(said).toEqual([expect.anything(), expect.stringMatching(outcome)]);
});
