// @module-tag quick
import { createReadStream, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openText } from "./open-table.ts";

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return { ...fs, createReadStream: vi.fn(fs.createReadStream) };
});

test("a reader that stops early finds the file closed", async () => {
  for await (const _ of openText(import.meta.filename, null).chunks()) break;
  expect(vi.mocked(createReadStream).mock.results[0]!.value.closed).toBe(true);
});

test.each([
  ["windows-1252", "80", "€"],
  ["shift_jis", "93fa", "日"],
])("the head and the chunks of a long file in %s have the same text", async (name, hex, letter) => {
  const folder = mkdtempSync(join(tmpdir(), "pacioli-text-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "long.csv");
  // The first byte moves a letter of two bytes across the end of the head.
  writeFileSync(path, Buffer.from(`61${hex.repeat(70_000)}`, "hex"));
  const file = openText(path, name);
  let whole = "";
  for await (const { text } of file.chunks()) whole += text;
  expect(whole).toBe(`a${letter.repeat(70_000)}`);
  expect(whole.startsWith(file.head)).toBe(true);
});
