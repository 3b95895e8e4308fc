/** What the official client exports at run time is here as well, with the same numbers. */
import { createRequire } from "node:module";
import { expect, test } from "vitest";
import * as own from "../../src/client/index.ts";

const official = createRequire(import.meta.url)("tigerbeetle-node") as Record<string, unknown>;

test.each(Object.keys(official))("%s", (name) => {
  const [theirs, ours] = [official[name], (own as Record<string, unknown>)[name]];
  expect(typeof ours).toBe(typeof theirs);
  if (typeof theirs === "object") expect(ours).toMatchObject(theirs as object);
  else if (typeof theirs !== "function") expect(ours).toBe(theirs);
});
