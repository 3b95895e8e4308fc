// @module-tag quick
/** How long a chain of blocks is may be a peer's word: memory is taken for what comes, not for what was claimed. */
import { expect, test } from "vitest";
import { CheckpointReader } from "../../src/storage/checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "../../src/storage/checkpoint/checkpoint-state.ts";
import { encodeManifest, manifestWords } from "../../src/storage/checkpoint/manifest.ts";
import { encodeRoot } from "../../src/storage/checkpoint/root.ts";
import { blockHeaderWords, blockWords, rootWords } from "../../src/storage/format.ts";
import type { BlockReader, BlockSource } from "../../src/storage/grid/block-reader.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { FreeSet } from "../../src/storage/grid/free-set.ts";
import { IndexesState } from "../../src/storage/runs/index-state.ts";
import { runConstantsDefault } from "../../src/storage/runs/options.ts";

const blocksMax = 2 ** 28 - 1;
const emptyState = (): CheckpointState =>
  new CheckpointState(new IndexesState(runConstantsDefault));

test("a manifest whose free set takes more blocks than there are is refused with a sentence", () => {
  const state = emptyState();
  state.op = 960;
  const { manifest } = state;
  manifest.resize(manifestWords(state) * 4);
  encodeManifest(state);
  // The last entry is the free set's: length, blocks, and the address of the first one.
  const entryAt = manifest.length / 4 - 7;
  manifest.words[entryAt + 1] = blocksMax;
  manifest.words[entryAt + 2] = 5;
  manifest.addBlock(1);
  const root = new Uint32Array(rootWords);
  encodeRoot(state, root, 0);
  const block = new Uint32Array(blockWords);
  manifest.encode(0, block, blockHeaderWords);

  const reader = {
    run(source: BlockSource, onDone: () => void) {
      const request = new BlockRequest();
      while (source.next(request)) source.received(request, block, 0);
      onDone();
    },
  } as unknown as BlockReader;
  let answer: string | null = null;
  const freeSet = new FreeSet(blocksMax);
  new CheckpointReader(reader, emptyState(), freeSet, () => {}).read(root, (error) => {
    answer = error;
  });
  expect(answer).toContain("ends early");
});
