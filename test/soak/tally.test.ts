// @module-tag quick
import { expect, test } from "vitest";
import { profiles } from "./clients.ts";
import { lookupOf, readMethods } from "./history.ts";
import { Tally } from "./tally.ts";

test("a run falls short without enough faults, a kind of fault, or a client's calls", () => {
  const tally = new Tally();
  tally.faults.add("kill", 99);
  tally.other.add("expired holds");
  for (const method of [...Object.keys(lookupOf), ...readMethods]) tally.methods.add(method, 50);
  for (const { name } of profiles) tally.clients.add(name, name === "official" ? 24 : 25);
  expect(tally.shortfalls(["kill"], 90)).toEqual([]);
  expect(tally.shortfalls(["kill", "pause"], 100)).toEqual([
    "faults: 99 of 100",
    "pause: 0 of 1",
    "calls of 'official': 24 of 25",
  ]);
});
