// @module-tag quick
import { expect, test } from "vitest";
import { Errno } from "./io.ts";
import { writeFailureText } from "./write-failure.ts";

test.each([
  [Errno.noSpace, /^cannot write: no space left \(error 28\)\. Free some space/],
  [Errno.quotaExceeded, /^cannot write: no space left \(error 122\)\. Free some space/],
  [Errno.io, /^cannot write: error 5\. Check the disk before you restart/],
])("the advice for errno %d fits its cause", (result, text) => {
  expect(writeFailureText("cannot write", result)).toMatch(text);
});
