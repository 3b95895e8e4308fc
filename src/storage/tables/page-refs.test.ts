import { expect, test } from "vitest";
import { formatLevels, levelFirst } from "../../core/format-level.ts";
import { payloadSize, payloadWords } from "../format.ts";
import { PageRefs, pageIndexRefs } from "./page-refs.ts";

const checksum = Uint32Array.of(11, 12, 13, 14);

function listOf(pages: number, highest: number): PageRefs {
  const refs = new PageRefs();
  refs.extend(pages);
  for (let page = 0; page < pages; page += 1) {
    refs.place(page, highest - page, 1 + (page % 15));
    refs.set(page, highest - page, checksum, 0);
  }
  return refs;
}

test.each(formatLevels)("index blocks keep the highest addresses of level $number", (level) => {
  const perBlock = pageIndexRefs(level);
  const pages = 2 * perBlock + 7;
  const written = listOf(pages, level.gridBlocksMax);
  const read = new PageRefs();
  const payload = new Uint32Array(payloadWords).fill(0xdead_beef);
  // Blocks arrive in any order.
  for (const first of [perBlock, 2 * perBlock, 0]) {
    const count = Math.min(perBlock, pages - first);
    const length = written.encode(level, first, count, payload, 0);
    expect(length).toBeLessThanOrEqual(payloadSize);
    expect(new Uint8Array(payload.buffer, length).every((byte) => byte === 0)).toBe(true);
    read.decode(level, first, count, payload, 0);
  }
  const entries = (refs: PageRefs): number[] => {
    const ref = new Uint32Array(5);
    return Array.from({ length: refs.length }, (_, page) => {
      refs.copy(page, ref, 0);
      return [...ref, refs.unit(page)];
    }).flat();
  };
  expect(entries(read)).toEqual(entries(written));
});

test("level 1 packs address and unit as released", () => {
  const payload = new Uint32Array(payloadWords);
  expect(listOf(2, 9).encode(levelFirst, 0, 2, payload, 0)).toBe(40);
  expect([...payload.subarray(0, 10)]).toEqual([9 * 16 + 1, ...checksum, 8 * 16 + 2, ...checksum]);
});
