// @module-tag quick
import { expect, test } from "vitest";
import { dayText, momentText } from "../protocol/books/texts.ts";
import { dayOf, momentOf, Zone } from "./calendar.ts";

test("days count from 1500-01-01, and only real ones are accepted", () => {
  expect(["1500-01-01", "1970-01-01", "9999-12-31"].map((day) => dayOf("date", day))).toEqual([
    1, 171_665, 262_143,
  ]);
  for (const day of ["1582-10-10", "2000-02-29", "2024-02-29"])
    expect(dayText(dayOf("date", day))).toBe(day);
  for (const day of [
    "1499-12-31",
    "1900-02-29",
    "2023-02-29",
    "2024-04-31",
    "2024-13-01",
    "2024-1-1",
    "2024-01-01\n",
    new Date(0),
  ]) {
    expect(() => dayOf("date", day)).toThrow("date must be a day");
  }
});

test("a moment keeps its nanoseconds, and needs a zone", () => {
  const inUtc = (text: string) => momentText(momentOf("knownAt", text));
  expect(inUtc("2024-03-01T05:00:00.000000001+05:45")).toBe("2024-02-29T23:15:00.000000001Z");
  expect(inUtc("2024-03-01T05:00:00.5Z")).toBe("2024-03-01T05:00:00.500000000Z");
  expect(inUtc("1900-01-01T00:00Z")).toBe("1970-01-01T00:00:00.000000000Z");
  for (const rest of [
    "01",
    "01T12:00:00",
    "30T12:00Z",
    "01T25:00Z",
    "01T12:00.5Z",
    "01T12:00:00.0000000001Z",
  ]) {
    expect(() => inUtc(`2024-02-${rest}`)).toThrow("knownAt must be an ISO time");
  }
});

test.each([
  ["Europe/Berlin", "2024-03-30", "2024-03-30T22:59"],
  ["Europe/Berlin", "2024-03-31", "2024-03-31T21:59"],
  ["Asia/Kathmandu", "2024-02-29", "2024-02-29T18:14"],
  ["Pacific/Kiritimati", "2023-12-31", "2023-12-31T09:59"],
  ["Etc/GMT+12", "2024-02-29", "2024-03-01T11:59"],
  // The next day has no midnight, and this one has its last hour twice.
  ["America/Sao_Paulo", "2017-10-14", "2017-10-15T02:59"],
  ["America/Sao_Paulo", "2018-02-17", "2018-02-18T02:59"],
  // Samoa skipped this day.
  ["Pacific/Apia", "2011-12-30", "2011-12-30T09:59"],
])("the end of a day in %s: %s", (zone, day, minute) => {
  expect(momentText(new Zone(zone).endOf(dayOf("date", day)))).toBe(`${minute}:59.999999999Z`);
});

test("a zone that is asked again and again changes its day exactly at midnight", () => {
  const zone = new Zone("Asia/Kathmandu");
  const midnight = Date.UTC(2026, 0, 1, 18, 15);
  const before = zone.dayAt(midnight - 1000);
  const days = [-400, -1, 0, 1, -1].map((ms) => zone.dayAt(midnight + ms) - before);
  expect(days).toEqual([0, 0, 1, 1, 0]);
});
