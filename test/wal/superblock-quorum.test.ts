// @module-tag quick
/** Which copy of the superblock wins, and which copies are rewritten. */
import { describe, expect, test } from "vitest";
import { superblockCopySize } from "../../src/wal/data-file.ts";
import { scratchMemory } from "../../src/wal/headers.ts";
import { sealSuperblock, superblockLayout } from "../../src/wal/superblock-layout.ts";
import { chooseSuperblock } from "../../src/wal/superblock-quorum.ts";
import { formatted } from "./harness.ts";

const image = formatted();

describe("quorum", () => {
  const copyWords = superblockCopySize / 4;

  /**
   * Copies from a line such as "5a 5a 4 bad": sequence and history. Sequence n of history h has
   * sequence n − 1 of h as its parent; histories share nothing.
   */
  function choose(line: string): ReturnType<typeof chooseSuperblock> {
    const copies = scratchMemory(4 * superblockCopySize);
    line.split(" ").forEach((word, copy) => {
      if (word === "bad") return;
      const sequence = Number.parseInt(word, 10);
      const history = word.replace(/\d+/, "");
      const memory = scratchMemory(superblockCopySize);
      const parent = new Uint32Array(4);
      for (let index = 1; index <= sequence; index += 1) {
        memory.bytes.set(image.peek(0, superblockCopySize));
        memory.words[superblockLayout.word.sequence] = index;
        memory.words[superblockLayout.word.view] = history === "" ? 0 : history.charCodeAt(0);
        memory.words.set(parent, superblockLayout.word.parent);
        sealSuperblock(memory, copy);
        parent.set(memory.words.subarray(0, 4));
      }
      copies.words.set(memory.words, copy * copyWords);
    });
    return chooseSuperblock(copies, [false, false, false, false]);
  }

  test.each([
    ["3 3 3 3", "0, rewrite none"],
    ["4 3 3 3", "1, rewrite 0"],
    ["4 bad 3 3", "2, rewrite 0 1"],
    ["4 4 3 3", "0, rewrite 2 3"],
    ["4 4 bad 3", "0, rewrite 2 3"],
    ["4 4 4 bad", "0, rewrite 3"],
    ["bad bad 4 4", "2, rewrite 0 1"],
    ["4 4 2 1", "0, rewrite 2 3"],
    ["4 bad bad 3", "0, rewrite 1 2 3"],
    ["4 3 bad bad", "0, rewrite 2 3 1"],
    ["bad 3 bad 4", "3, rewrite 0 2 1"],
    ["4 bad 2 3", "0, rewrite 1 2 3"],
    ["5 bad bad 3", "ERR_SUPERBLOCK"],
    ["4x bad bad 3", "ERR_SUPERBLOCK"],
    ["bad 4 bad 4x", "ERR_SUPERBLOCK contradict"],
    ["4 bad bad bad", "ERR_SUPERBLOCK"],
    ["4 3 2 1", "ERR_SUPERBLOCK"],
    ["4 4 4 4x", "ERR_SUPERBLOCK contradict"],
    ["4 4 4x 4x", "ERR_SUPERBLOCK contradict"],
    ["4 4x 3 3", "ERR_SUPERBLOCK contradict"],
    ["5 3 3 3", "ERR_SUPERBLOCK history"],
    ["4x 3 3 3", "ERR_SUPERBLOCK history"],
    ["4 4 4 3x", "ERR_SUPERBLOCK history"],
    ["bad bad bad bad", "ERR_NOT_DATA_FILE"],
  ])("%s: %s", (line, expected) => {
    const choice = choose(line);
    if (choice.error === null) {
      const rewrite = choice.rewrite.length === 0 ? "none" : choice.rewrite.join(" ");
      expect(`${choice.winner}, rewrite ${rewrite}`).toBe(expected);
      return;
    }
    const [code, word] = expected.split(" ");
    expect(choice.error.code).toBe(code);
    if (word !== undefined) expect(choice.error.message).toContain(word);
  });
});
