/** Stored keys depend on the internals of the hash library, so an update of it must not change them. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { bookLimits } from "../../protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../protocol/books/words.ts";
import { TextHash } from "./keys.ts";

test("a text's key is the SHA-256 of book, domain and text, at every length", () => {
  const hash = new TextHash();
  const memory = allocateWords(200);
  const text = "wallets:zoë:".repeat(50);
  new WordWriter().open(memory, 1).text(text);
  // Downwards, so that the rest of a longer text would show.
  for (let length = bookLimits.tagBytes + 3; length >= 0; length -= 1) {
    const domain = length % 3;
    const digest = createHash("sha256")
      .update(Uint8Array.of(0xe8, 3, domain))
      .update(Buffer.from(text).subarray(0, length))
      .digest();
    const word = (index: number) => digest.readUInt32BE(4 * index);
    expect(hash.of(1000, domain, memory, 1, length)).toEqual(
      Uint32Array.of(word(0), (word(1) & ~3) | domain, word(2), word(3) | 0x8000_0000),
    );
  }
});
