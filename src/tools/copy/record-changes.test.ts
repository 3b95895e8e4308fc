// @module-tag quick
import { expect, test } from "vitest";
import { changedPaths, isChangeNote, withChanges } from "./record-changes.ts";

const wallets = (rule: object) => ({ accounts: { "w:*": { type: "liability", ...rule } } });

// A mistake turned the first value into the second, and the third followed it. The last is the third without the mistake.
test.each<[object, object, object, object]>([
  [{}, { min: "-9" }, { min: "-9", title: "T" }, { title: "T" }],
  [{ frozen: true }, {}, { title: "T" }, { frozen: true, title: "T" }],
  [{ max: "5" }, { max: "5", min: "-9" }, { min: "-9" }, {}],
  [{}, { tags: { a: "1" } }, { tags: { b: "2" } }, { tags: { b: "2" } }],
  [{}, { min: { A: "-9" } }, { min: { A: "-9", B: "0" } }, { min: { B: "0" } }],
  [{ min: "0" }, { min: "-9" }, { min: { A: "-9", B: "1" } }, { min: { A: "0", B: "1" } }],
  [{}, { title: "T", min: "0" }, { title: "T", min: { A: "0" } }, { min: { A: "0" } }],
  [wallets({ min: "0" }), wallets({}), wallets({ max: "5" }), wallets({ min: "0", max: "5" })],
])("%j, then %j, then %j", (first, mistake, later, wanted) => {
  const paths = changedPaths(mistake, later);
  expect(withChanges(mistake, later, paths)).toEqual(later);
  expect(withChanges(first, later, paths)).toEqual(wanted);
});

test.each([{ changed: "min" }, { changed: [[1]] }, { changed: [[..."abcde"]] }, { reopen: 1 }])(
  "%j is no note",
  (note) => expect(isChangeNote(note)).toBe(false),
);
