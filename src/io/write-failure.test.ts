// @module-tag quick
import { expect, test } from "vitest";
import { Errno } from "./io.ts";
import { writeFailureText } from "./write-failure.ts";

test.each([
  [Errno.noSpace, /^cannot write: no space left \(error 28\); free some space/],
  [Errno.quotaExceeded, /^cannot write: no space left \(error 122\); free some space/],
  [Errno.io, /^cannot write: error 5 \(I\/O error\); check the disk/],
  [
    Errno.readOnly,
    /^cannot write: error 30 \(.* read-only\); check .* read-write again, then restart\.$/,
  ],
  [Errno.fileTooBig, /^cannot write: error 27 \(file too large\); raise the limit/],
])("the advice for errno %d fits its cause", (result, text) => {
  expect(writeFailureText("cannot write", result)).toMatch(text);
});
