// @module-tag quick
import { expect, test } from "vitest";
import { isLoopback, isPrivate } from "./address-ranges.ts";

test.each([
  ["127.0.0.1", true, true],
  ["127.200.0.9", true, true],
  ["::1", true, true],
  ["::ffff:127.0.0.1", true, true],
  ["10.1.2.3", false, true],
  ["172.31.255.255", false, true],
  ["192.168.0.1", false, true],
  ["fd00::7", false, true],
  ["fe80::1%eth0", false, true],
  ["172.32.0.1", false, false],
  ["192.0.2.1", false, false],
  ["0.0.0.0", false, false],
  ["::", false, false],
  ["::ffff:0.0.0.0", false, false],
  ["2001:db8::1", false, false],
  ["localhost", false, false],
])("%s: loopback %s, private %s", (host, loopback, closed) => {
  expect([isLoopback(host), isPrivate(host)]).toEqual([loopback, closed]);
});
