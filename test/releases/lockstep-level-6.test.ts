/**
 * Lists, branches and bundles, compared as in lockstep.test.ts. The log itself checks the status of each scripted case.
 * These tests check what its random days reach, and that neither kernels nor restarts show in the transcript.
 *
 * If the digest differs, do not update it: put the change behind a property of a new level.
 */
import { beforeAll, expect, test } from "vitest";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf, transcript } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { Level6Requests } from "./lockstep-level-6.ts";
import { type Way, wayOf } from "./lockstep-ways.ts";

const pinned = "653f77aabe4c2182009fc25010690489";

const upgrades = new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]);

function run(how: Way) {
  const { options, seen } = wayOf(how, 6);
  const requests = new Level6Requests();
  const lines = transcript(requests.all(), { ...options, upgrades });
  return { lines, requests, ...seen };
}

let twins: ReturnType<typeof run>;

beforeAll(() => {
  twins = run("twins");
});

test("the log has its pinned digest", () => {
  expect(digestOf(twins.lines.join("\n"))).toBe(pinned);
});

test("random bundles book, repeat and refuse entries, and omit sections", () => {
  expect([...twins.requests.bundled]).toEqual(
    expect.arrayContaining(["ok", "exists", "other_refused", "expectation_failed", "omitted"]),
  );
});

nightlyTest("kernels and restarts do not show", () => {
  const { lines, kernelEntries } = run("kernels and restarts");
  expect(lines).toEqual(twins.lines);
  if (loadAddon() !== null) expect(kernelEntries).toBeGreaterThan(1000);
});
