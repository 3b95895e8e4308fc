import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { KeySpans } from "./key-spans.ts";

test.each([4, 6])("a span has every entry of its key, with entries of %i words", (entryWords) => {
  const random = new Prng(entryWords);
  const entriesMax = 50;
  const spans = new KeySpans(entriesMax, entryWords);
  const entryOf = (key: number) => new Uint32Array(entryWords).with(entryWords - 1, key);
  for (let tail = 0; tail < 20; tail += 1) {
    const words = new Uint32Array(entriesMax * entryWords);
    const keys: number[] = [];
    while (keys.length < entriesMax) {
      words.set(entryOf(random.below(300)), keys.length * entryWords);
      keys.push(words[(keys.length + 1) * entryWords - 1]!);
      if (random.chance(0.7)) continue;
      for (const key of keys) {
        const { first, end } = spans.find(words, keys.length, entryOf(key));
        expect(first).toBeLessThanOrEqual(keys.indexOf(key));
        expect(end).toBeGreaterThan(keys.lastIndexOf(key));
        expect(end).toBeLessThanOrEqual(keys.length);
      }
    }
    spans.clear();
  }
});

test("a search in a full tail of distinct keys looks at a small part of it", () => {
  const count = 32_768;
  const words = new Uint32Array(4 * count);
  const random = new Prng(1);
  for (let entry = 0; entry < count; entry += 1) words[4 * entry + 2] = random.below(2 ** 32);
  const spans = new KeySpans(count, 4);
  let scanned = 0;
  for (let search = 0; search < 1000; search += 1) {
    const { first, end } = spans.find(words, count, Uint32Array.of(0, 0, search, 1));
    scanned += end - first;
  }
  expect(scanned / 1000).toBeLessThan(count / 50);
});
