/**
 * An addon may come from a compiler, and run on a processor, that no test has seen. A wrong checksum, key or filter
 * would go into the data file. So the loader runs the kernels that use special instructions, and the sort, on a fixed
 * input. known-answers.test.ts derives the answers without the addon.
 */
import type { NativeAddon } from "../addon.ts";
import { nativeLayout } from "../layout.ts";

export type CheckedKernels = Pick<
  NativeAddon,
  | "buildFilter"
  | "checksum"
  | "checksumPieces"
  | "mergeEntries"
  | "packEntries"
  | "shaAnswer"
  | "sortEntries"
>;

const { checksumPiecesMax, entryWordsLong, filterWords } = nativeLayout;
const entries = 256;

/** The name of the first kernel that gives a wrong answer, or null. */
export function wrongKernel(kernels: CheckedKernels): string | null {
  const input = new Uint32Array(entries * entryWordsLong);
  for (let at = 0; at < input.length; at += 1) input[at] = Math.imul(at * at + 1, 0x9e37_79b1);
  const output = new Uint32Array(filterWords);
  const [source, target] = [new Uint8Array(input.buffer), new Uint8Array(output.buffer)];

  kernels.checksum(target, 0, source, 1, source.length - 2);
  if (fold(output, 4) !== 0x4195_8f7e) return "checksum";
  kernels.checksumPieces(target, 0, 16, source, 0, 256, checksumPiecesMax);
  if (fold(output, 4 * checksumPiecesMax) !== 0x3e23_8aa6) return "checksumPieces";
  kernels.buildFilter(output, 0, input, 0, entryWordsLong, entries, 1);
  if (fold(output, filterWords) !== 0xd3d1_9eaa) return "buildFilter";

  const half = input.length / 2;
  for (const at of [0, half]) kernels.sortEntries(input, at, entries / 2, entryWordsLong, output);
  if (fold(input, input.length) !== 0xfa23_a992) return "sortEntries";
  const cursors = Uint32Array.of(0, half, 0, half, input.length, 0);
  kernels.mergeEntries(output, 0, entries, entryWordsLong, [input, input], cursors);
  if (fold(output, input.length) !== 0x4df3_5dae) return "mergeEntries";
  const used = kernels.packEntries(output, 0, output.length, input, 0, entries, entryWordsLong);
  if (fold(output, used) !== 0x9ff4_f0ed) return "packEntries";
  return kernels.shaAnswer === 0xa2f1_07ce ? null : "shaAnswer";
}

function fold(words: Uint32Array, count: number): number {
  let hash = 0;
  for (let at = 0; at < count; at += 1)
    hash = Math.imul(hash ^ (hash >>> 15) ^ words[at]!, 0x0100_0193);
  return hash >>> 0;
}
