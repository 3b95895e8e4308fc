// @module-tag quick
/** Editors show these comments: every name that a program can write has one, and so has every status, flag and option. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (name: string): string[] =>
  readFileSync(new URL(`../../src/client/${name}.ts`, import.meta.url), "utf8").split("\n");

/** Lines that match and have no comment before them. */
function bare(lines: readonly string[], pattern: RegExp): string[] {
  return lines.filter((line, index) => pattern.test(line) && !lines[index - 1]!.endsWith("*/"));
}

test.each([
  "records",
  "statuses",
  "schema",
  "../core/request-error",
  "call",
  "client",
  "queue",
  "id",
])("what %s exports is explained", (name) => {
  const lines = read(name);
  const exported = /^export (?:type|interface|enum|class|function|const) /;
  expect(lines.some((line) => exported.test(line))).toBe(true);
  expect(bare(lines, exported)).toEqual([]);
});

test.each(["records", "statuses"])("each value of the enums in %s is explained", (name) => {
  const values = read(name).filter((line) => line !== "  none = 0,");
  expect(values.filter((line) => /^ {2}\w+ = \w+,$/.test(line)).length).toBeGreaterThan(20);
  expect(bare(values, /^ {2}\w+ = \w+,$/)).toEqual([]);
});

test.each([
  ["call", "export interface CallOptions {"],
  ["client", "export interface ClientInitArgs {"],
  ["client", "export interface Client {"],
  ["records", "export type Account = {"],
  ["records", "export type Transfer = {"],
  ["records", "export type AccountFilter = {"],
  ["records", "export type QueryFilter = {"],
])("each member is explained in %s: %s", (name, head) => {
  const lines = read(name);
  const from = lines.indexOf(head);
  const members = lines.slice(from, from + lines.slice(from).findIndex((line) => line[0] === "}"));
  expect(members.length).toBeGreaterThan(5);
  expect(bare(members, /^ {2}(?:readonly )?\w+[?:(]/)).toEqual([]);
});
