// @module-tag quick
import { expect, test } from "vitest";
import { prebuiltNames } from "./addon-places.ts";

const linux = { platform: "linux", arch: "arm64" };

test.each([
  ["/usr/lib/aarch64-linux-gnu/libc.so.6", "linux-arm64"],
  ["/home/musl/ld-musl-notes/libc-2.28.so", "linux-arm64"],
  ["/lib/ld-musl-aarch64.so.1", "linux-arm64-musl"],
  ["/lib/ld-musl-aarch64.so.1 (deleted)", "linux-arm64-musl"],
  ["/usr/lib/aarch64-linux-musl/libc.so", "linux-arm64-musl"],
])("a process with %s takes the addon for %s", (library, name) => {
  const maps = `1000-2000 r-xp 0 08:01 7 ${library}\n2000-3000 rw-p 0 00:00 0 [stack]\n`;
  expect(prebuiltNames(linux, () => maps)).toEqual([name]);
});

test("without /proc, Linux tries both C libraries, and other systems have only one", () => {
  const hidden = () => {
    throw new Error("access denied");
  };
  expect(prebuiltNames(linux, hidden)).toEqual(["linux-arm64-musl", "linux-arm64"]);
  expect(prebuiltNames({ platform: "darwin", arch: "x64" }, hidden)).toEqual(["darwin-x64"]);
});
