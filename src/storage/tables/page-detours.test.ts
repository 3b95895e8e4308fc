// @module-tag quick
import { expect, test } from "vitest";
import { refWords } from "../format.ts";
import { PageDetours } from "./page-detours.ts";

test("detours at the edges of chunks and behind empty ones are found, walked and removed", () => {
  const pages = [0, 1023, 1024, 4096, 5119, 7168];
  const detours = new PageDetours();
  for (const page of pages)
    detours.set(page, page + 1, page % 15, Uint32Array.of(1, 2, 3, page), 0);
  while (pages.length > 0) {
    const walked: number[] = [];
    for (let page = detours.next(0); page >= 0; page = detours.next(page + 1)) walked.push(page);
    expect(walked).toEqual(pages);
    const page = pages.shift()!;
    const ref = new Uint32Array(refWords);
    expect([detours.locate(page, ref), ...ref]).toEqual([page % 15, page + 1, 1, 2, 3, page]);
    detours.remove(page);
    expect(detours.address(page)).toBe(0);
  }
  expect(detours.next(0)).toBe(-1);
});
