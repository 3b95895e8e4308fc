/**
 * Lists, branches and bundles, compared as in lockstep.test.ts. The log itself checks the status of each scripted case.
 * These tests check what its random days reach, and that neither kernels nor restarts show in the transcript.
 *
 * If the digest differs, do not update it: put the change behind a property of a new level.
 */
import { beforeAll, expect, test } from "vitest";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { StateMachine } from "../../src/ledger/state-machine.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { portableRowKernels } from "../../src/native/row-kernels.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf, releasedLedger, transcript } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { maskRead } from "./lockstep-level-5.ts";
import { Level6Requests } from "./lockstep-level-6.ts";

const pinned = "653f77aabe4c2182009fc25010690489";

const upgrades = new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]);
const opRowsMax = 8192;

function run(how: "twins" | "kernels and restarts") {
  let engine!: StorageEngine;
  let kernelEntries = 0;
  const addon = how === "twins" ? null : loadAddon();
  const bookEntries: NonNullable<typeof addon>["bookEntries"] = (...call) => {
    const booked = addon!.bookEntries(...call);
    if (engine.settings.level.number === 6) kernelEntries += booked;
    return booked;
  };
  const requests = new Level6Requests();
  const lines = transcript(requests.all(), {
    upgrades,
    releases: [{ StorageEngine, StateMachine }],
    restartCheckpoints: how === "twins" ? Number.POSITIVE_INFINITY : 13,
    machine: { kernels: addon && Object.create(addon, { bookEntries: { value: bookEntries } }) },
    engine: { opRowsMax, rowKernels: addon ?? portableRowKernels },
    onEngine: (opened) => {
      engine = opened;
    },
    maskRead,
  });
  return { lines, requests, kernelEntries };
}

let twins: ReturnType<typeof run>;

beforeAll(() => {
  twins = run("twins");
});

test("the log has its pinned digest", () => {
  expect(digestOf(twins.lines.join("\n"))).toBe(pinned);
});

nightlyTest("6217dd75 gives the pinned digest", () => {
  const lines = transcript(new Level6Requests().all(), {
    upgrades,
    releases: [releasedLedger("6217dd75")],
    restartCheckpoints: Number.POSITIVE_INFINITY,
    engine: { opRowsMax },
    maskRead,
  });
  expect(digestOf(lines.join("\n"))).toBe(pinned);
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
