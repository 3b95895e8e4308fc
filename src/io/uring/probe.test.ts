// @module-tag quick
import { expect, test } from "vitest";
import { addonError } from "../../../test/support/error-numbers.ts";
import { uringRefusal } from "./probe.ts";

const kernel = { release: "6.1.0-18-amd64", filtered: false, disabled: "0" };

test.each([
  ["ENOSYS", kernel, /^kernel 6\.1\.0-18-amd64 has no usable io_uring/],
  ["ENOSYS", { ...kernel, filtered: true }, /^io_uring is hidden here/],
  [
    "ENOSYS",
    { ...kernel, filtered: true, release: "5.10.0" },
    /^kernel 5\.10\.0 has no usable io_uring; use Linux 5\.11 or newer/,
  ],
  ["EPERM", { ...kernel, disabled: "2" }, /kernel\.io_uring_disabled is 2/],
  ["EPERM", { ...kernel, disabled: "", filtered: true }, /a seccomp profile forbids it/],
  ["EPERM", kernel, /a kernel security module/],
] as const)("%s from %o", (name, facts, reason) => {
  expect(uringRefusal(addonError(name), facts)).toMatch(reason);
});
