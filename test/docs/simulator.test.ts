// @module-tag quick
/** The pages about the simulator leave the lists to the code. What they point to must be there. */
import { expect, test } from "vitest";
import { canaries } from "../simulator/canaries/all.ts";
import { exists, pagesIn } from "./pages.ts";

const { prose } = pagesIn("docs/testing/simulator.md")[0]!;

test("every canary has a name of its own and describes its bug", () => {
  const names = canaries.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect(canaries.filter(({ what }) => !what.includes(" "))).toEqual([]);
  expect(names).toContain(/--canary=([a-z-]+)/.exec(prose)?.[1]);
});

test("the places to which a failed seed leads exist", () => {
  const paths = prose.match(/(?<=^\|.*`)[a-z]+\/[\w./-]*(?=`)/gm) ?? [];
  expect(paths.length).toBeGreaterThan(10);
  const fromRoot = (path: string) => (path.startsWith("test/") ? path : `src/${path}`);
  expect(paths.filter((path) => !exists(fromRoot(path)))).toEqual([]);
});
