/** Memory for pages that come and go: a page that was released reads as garbage. */
import type { SparseMemory } from "../../src/storage/options.ts";

const garbage = 0xdead_beef;

export function garblingMemory(allocateWords: (count: number) => Uint32Array): SparseMemory {
  return {
    allocateWords,
    discard: (words) => {
      words.fill(garbage);
    },
  };
}
