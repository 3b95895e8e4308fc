// @module-tag quick
import { expect, test } from "vitest";
import { formatAddress, parseAddresses } from "./addresses.ts";

test("link-local addresses name their interface, and are written as they were given", () => {
  const text = "[fe80::1%eth0]:3001,[fe80::1%eth1]:3001,[fe80::2%en0.100]";
  const parsed = parseAddresses(text);
  expect(parsed).toEqual([
    { host: "fe80::1%eth0", port: 3001 },
    { host: "fe80::1%eth1", port: 3001 },
    { host: "fe80::2%en0.100", port: 3001 },
  ]);
  if (typeof parsed === "string") return;
  expect(parsed.map(({ host, port }) => formatAddress(host, port)).join()).toBe(`${text}:3001`);
});

test.each([
  ["[fe80::1%]:3001", /does not name an interface after its %/],
  ["[fe80::1%br_lan]:3001", /letters, digits, dots, colons and dashes/],
  ["[fe80::g%eth0]:3001", /^'fe80::g%eth0' is not an IPv6 address\.$/],
  ["fe80::1%eth0", /in brackets: \[fe80::1%eth0\]:3001\.$/],
])("%s", (text, problem) => {
  expect(parseAddresses(text)).toMatch(problem);
});
