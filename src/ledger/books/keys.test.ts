// @module-tag quick
/** Stored keys depend on the internals of the hash library, so an update of it must not change them. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { bookLimits } from "../../protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../protocol/books/words.ts";
import { Domain, TextHash } from "./keys.ts";

function keyOf(book: number, domain: number, text: string, length: number) {
  const digest = createHash("sha256")
    .update(Uint8Array.of(book, book >> 8, domain))
    .update(Buffer.from(text).subarray(0, length))
    .digest();
  const word = (index: number) => digest.readUInt32BE(4 * index);
  return Uint32Array.of(word(0), (word(1) & ~3) | domain, word(2), word(3) | 0x8000_0000);
}

test("a text's key is the SHA-256 of book, domain and text, at every length", () => {
  const hash = new TextHash();
  const memory = allocateWords(200);
  const text = "wallets:zoë:".repeat(50);
  new WordWriter().open(memory, 1).text(text);
  // Downwards, so that the rest of a longer text would show.
  for (let length = bookLimits.tagBytes + 3; length >= 0; length -= 1) {
    const domain = length % 3;
    expect(hash.of(1000, domain, memory, 1, length)).toEqual(keyOf(1000, domain, text, length));
  }
});

test("names that are remembered keep their keys, across books, ancestors and shared slots", () => {
  const hash = new TextHash();
  const memory = allocateWords(40);
  const wrong: string[] = [];
  for (let turn = 0; turn < 20_000; turn += 1) {
    const number = turn % 10_000;
    const text = "wallets:".padEnd(number % 113, "x") + (number >> 1);
    const [book, length] = [1 + (number & 1), text.length - (number % 5)];
    new WordWriter().open(memory).text(text);
    const key = hash.of(book, Domain.name, memory, 0, length);
    if (key.join() !== keyOf(book, Domain.name, text, length).join()) wrong.push(text);
  }
  expect(wrong).toEqual([]);
});
