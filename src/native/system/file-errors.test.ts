// @module-tag quick
import { expect, test } from "vitest";
import { fileError } from "./file-errors.ts";

test.each([
  ["EMFILE", "'ulimit -n'"],
  ["ENFILE", "'sysctl fs.file-max'"],
])("%s names the limit that was reached", (code, limit) => {
  expect(fileError("books.pacioli", code).message).toContain(limit);
});
