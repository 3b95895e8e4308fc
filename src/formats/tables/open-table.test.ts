// @module-tag quick
import { createReadStream } from "node:fs";
import { expect, test, vi } from "vitest";
import { openText } from "./open-table.ts";

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return { ...fs, createReadStream: vi.fn(fs.createReadStream) };
});

test("a reader that stops early finds the file closed", async () => {
  for await (const _ of openText(import.meta.filename).chunks()) break;
  expect(vi.mocked(createReadStream).mock.results[0]!.value.closed).toBe(true);
});
