// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseBody } from "./json-body.ts";
import type { Problem } from "./problem.ts";

function statusOf(body: string | Buffer): number {
  try {
    parseBody(Buffer.from(body));
    return 200;
  } catch (problem) {
    return (problem as Problem).status;
  }
}

test("whatever JSON.stringify writes is read as JSON.parse reads it", async () => {
  await fc.assert(
    fc.property(fc.json({ stringUnit: fc.constantFrom(...'"\\:[{1e\né💶') }), (text) => {
      expect(JSON.stringify(parseBody(Buffer.from(text)))).toBe(text);
    }),
  );
});

test.each([
  ["[1.50, 15e-1, 1E2, -0.0, 0e999, 0.1, 9007199254740992, 1000000000000000000000]", 200],
  ['{"a\\\\": "\\":9007199254740993[[", "__proto__": {"a": 1}}', 200],
  ["\ufeff{}", 200],
  ["9007199254740993", 400],
  ["[-0.10000000000000001]", 400],
  ["1e400", 400],
  ["1e-400", 400],
  ['{"a": 1, "\\u0061": 1}', 400],
  ['"open', 400],
  ["", 400],
])("%s gives %i", (body, status) => {
  expect(statusOf(body)).toBe(status);
});

test("other encodings and deep nesting are refused", () => {
  expect(statusOf(Buffer.from('"é"', "latin1"))).toBe(400);
  expect([72, 73].map((depth) => statusOf("[".repeat(depth) + "]".repeat(depth)))).toEqual([
    200, 413,
  ]);
});
