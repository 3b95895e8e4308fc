// @module-tag quick
import { expect, test } from "vitest";
import { ScriptedRing } from "../../../test/io/scripted-ring.ts";
import { Completion, Errno, type IoBuffer } from "../io.ts";
import { FileOperations } from "./file-operations.ts";
import { JointSyncs } from "./joint-syncs.ts";

const buffer: IoBuffer = {
  id: 0,
  sizeBytes: 4096,
  bytes: new Uint8Array(4096),
  words: new Uint32Array(1024),
};

/** Three durable writes at once, of which the kernel lets one see the error. */
function writeThree(fails: number, cached: boolean): number[] {
  let count = 0;
  const ring = new ScriptedRing(({ length }) => {
    count += 1;
    return count === fails ? Errno.io : length;
  });
  const files = new FileOperations(ring.engine, true, cached ? [7] : []);
  ring.engine.attach(files, { onResult: () => {}, onStuck: () => {}, closeAll: () => {} });
  const results: number[] = [0, 0, 0];
  for (const index of results.keys()) {
    const completion = new Completion((done) => {
      results[index] = done.result;
    });
    files.write(completion, 7, buffer, 0, 4096, 0, true);
  }
  ring.settle();
  return results;
}

test.each([1, 2, 3])("the error that write %d of three gets is every one's", (fails) => {
  expect(writeThree(fails, true)).toEqual([Errno.io, Errno.io, Errno.io]);
  // Direct writes each get their own.
  const direct = writeThree(fails, false);
  expect(direct.filter((result) => result === 4096)).toHaveLength(2);
});

test("a success waits for those that ran beside it, not for later ones", () => {
  const ended: string[] = [];
  const syncs = new JointSyncs((slot, result) => ended.push(`${slot}: ${result}`));
  syncs.begin(1);
  syncs.begin(2);
  expect(syncs.end(1, 10)).toBe(true);
  syncs.begin(3);
  expect(ended).toEqual([]);
  syncs.end(2, 20);
  expect(ended).toEqual(["1: 10"]);
  syncs.end(3, 30);
  expect(ended).toEqual(["1: 10", "2: 20", "3: 30"]);
  expect(syncs.end(4, 40)).toBe(false);
});
