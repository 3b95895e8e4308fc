// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatTimestamp, readTime, type TimeRules } from "./timestamps.ts";
import { readZone } from "./zones.ts";

const inZone = (name: string): TimeRules => ({ zone: readZone(name) });
const berlin = inZone("Europe/Berlin");
const nsOf = (iso: string): bigint => BigInt(Date.parse(iso)) * 1_000_000n;

test.each([
  "2026-12-20T20:04Z",
  "20261220T200400Z",
  "2026-12-20T21:04:00,000000000+01:00",
  "2026-12-20T21:04+01:00[Europe/Berlin]",
  "2026-12-20 21:04:00+01",
  "2026-12-21 01:34:00 +0530 IST",
  "2026-12-20 15:04 America/New_York",
  "Sun Dec 20 20:04:00 UTC 2026",
  "Sun Dec 20 09:04:00 PM CET 2026",
  "Sun Dec 20 17:04:00 -03 2026",
  "Sun Dec 20 15:04:00 2026 EST",
  "Sun, 20 Dec 2026 21:04:00 +0100",
  "Sun Dec 20 2026 21:04:00 GMT+0100 (Central European Standard Time)",
  "December 20th, 2026 at 8:04\u202fp.m. UTC",
  "@1797797040",
  "1797797040000000000",
])("%s needs no zone, and ignores one", (text) => {
  for (const rules of [{}, inZone("Asia/Tokyo")])
    expect(readTime(text, rules)).toBe(nsOf("2026-12-20T20:04Z"));
});

test.each<[string, TimeRules, string]>([
  ["01.07.2026 9:30", berlin, "2026-07-01T07:30Z"],
  ["12/20/2026 12:04 AM", berlin, "2026-12-19T23:04Z"],
  ["20/12/2026, 12:04 PM", berlin, "2026-12-20T11:04Z"],
  ["20-Dec-26", inZone("-03:30"), "2026-12-20T03:30Z"],
  ["1/2/26", { ...berlin, dateOrder: "mdy" }, "2026-01-01T23:00Z"],
  ["1/2/26", { ...berlin, dateOrder: "dmy" }, "2026-01-31T23:00Z"],
  ["2026-03-29 03:00", berlin, "2026-03-29T01:00Z"],
  ["2026-10-25 02:30 CEST", berlin, "2026-10-25T00:30Z"],
  ["2026-12-20 10:00 CST", inZone("Asia/Shanghai"), "2026-12-20T02:00Z"],
  ["2026-12-20 10:00 CST", inZone("America/Chicago"), "2026-12-20T16:00Z"],
  // This day began at 01:00.
  ["2018-11-04", inZone("America/Sao_Paulo"), "2018-11-04T03:00Z"],
])("%s in a zone", (text, rules, iso) => {
  expect(readTime(text, rules)).toBe(nsOf(iso));
});

test("a date as an upper bound includes its day, also one of 25 hours", () => {
  expect(readTime("2026-10-25", { ...berlin, isEnd: true })).toBe(nsOf("2026-10-25T23:00Z") - 1n);
});

test.each([
  ["2026-03-29 02:30", "was skipped"],
  ["2026-10-25 02:30", "twice in Europe/Berlin; end it with +02:00 or +01:00"],
  ["01/02/2026", "--date-order"],
  ["26-12-20", "--date-order"],
  ["2026-12-20 10:00 CST", "can mean -06:00 or -05:00 or +08:00"],
  ["2026-12-20 10:00 XYZ", "unknown zone"],
  ["1797797040", "like seconds since 1970; append 9 zeros for 2026-12-20T20:04"],
  ["1797797040000", "like milliseconds"],
  ["1797797040000000", "like microseconds"],
  ["3 lis 2025", "depends on the language"],
  ["46376.5", "count of days"],
  ["1969-12-31", "before 1970"],
  ...[
    "2026-02-30",
    "0099-01-01",
    "2026-12-20 13:00 PM",
    "2026-12-20 10:00:61",

    "10:00",
    "Dec 20",
    "",
  ].map((text) => [text, "no valid time"]),
])("'%s' is refused", (text, message) => {
  expect(() => readTime(text!, berlin)).toThrow(message);
});

test("no zone is assumed, and an abbreviation is no --zone", () => {
  for (const text of ["2026-12-20", "2026-12-20 10:00"])
    expect(() => readTime(text)).toThrow("--zone");
  for (const name of ["BST", "EST5EDT", "SystemV/AST4", "Europe/Nowhere", "+25"])
    expect(readZone(name)).toBeUndefined();
});

test("every printed timestamp is read back", async () => {
  await fc.assert(
    fc.property(fc.bigInt(0n, 2n ** 64n - 1n), (ns) => readTime(formatTimestamp(ns)) === ns),
  );
});
