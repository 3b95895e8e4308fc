// @module-tag quick
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { checksum, checksumPieces, useChecksumImplementation } from "./checksum.ts";
import { type CheckedKernels, wrongKernel } from "./known-answers.ts";
import { portableRunKernels } from "./sorted-runs/kernels.ts";

function shaAnswer(): number {
  let sum = 0;
  for (let index = 0; index < 20; index += 1) {
    const text = Uint8Array.from({ length: 7 * index }, (_, at) => at);
    sum += createHash("sha256").update(new Uint8Array(3)).update(text).digest().readUInt32BE();
  }
  return sum >>> 0;
}

useChecksumImplementation("portable");
const { buildFilter, sortEntries, mergeEntries, packEntries } = portableRunKernels;
const twins: CheckedKernels = {
  checksum,
  checksumPieces,
  buildFilter,
  sortEntries,
  mergeEntries,
  packEntries,
  shaAnswer: shaAnswer(),
};

test("the answers are those of the TypeScript twins and of node:crypto", () => {
  expect(wrongKernel(twins)).toBeNull();
});

test.each(Object.keys(twins))("a wrong %s is named", (name) => {
  expect(wrongKernel({ ...twins, [name]: () => 0 })).toBe(name);
});
