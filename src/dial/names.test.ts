// @module-tag quick
import { expect, test, vi } from "vitest";
import { FakeNames } from "../../test/support/fake-names.ts";
import { namesMax } from "./names.ts";

test("an IP address is never looked up", () => {
  const names = new FakeNames();
  const onDone = vi.fn();
  for (const host of ["127.0.0.1", "fe80::1%eth0"]) names.of(host).refresh(onDone);
  expect(onDone).toHaveBeenCalledTimes(2);
  expect(names.asked).toEqual([]);
});

test("links share a lookup, and one that has left is not called", () => {
  const names = new FakeNames();
  const links = [vi.fn(), vi.fn(), vi.fn()];
  for (const link of links) names.of("ledger").refresh(link);
  names.of("ledger").leave(links[1]!);
  names.answer("10.0.0.1", "10.0.0.1");
  expect(names.asked).toEqual(["ledger"]);
  expect(names.of("ledger").hosts).toEqual(["10.0.0.1"]);
  expect(links.map((link) => link.mock.calls.length)).toEqual([1, 0, 1]);
});

test("one name beyond the limit makes a process forget the oldest", () => {
  const names = new FakeNames();
  const [first] = Array.from({ length: namesMax }, (_, at) => names.of(`ledger-${at}`));
  expect(names.of("ledger-0")).toBe(first);
  names.of("another");
  expect(names.of("ledger-0")).not.toBe(first);
});
