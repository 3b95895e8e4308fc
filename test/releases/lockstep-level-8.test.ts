/**
 * Shared limits and parent rows, compared as in lockstep.test.ts. The logs themselves check the outcome of each scripted
 * case. These tests check what else they reach, and that neither kernels nor restarts show.
 *
 * If a digest differs, do not update it: put the change behind a property of a new level.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf, releasedLedger } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { maskRead } from "./lockstep-level-5.ts";
import { Level8Requests } from "./lockstep-level-8.ts";
import { kernelShapes } from "./lockstep-level-8-limits.ts";
import { PreparesRun, releasedExecutor } from "./lockstep-prepares.ts";
import { opRowsMax, type Way, wayOf } from "./lockstep-ways.ts";

const pinned = {
  all: "94dcbd4a3f8550dd60c58b8d342f07b8",
  fresh: "aceefa706464dc1c8af2d8f490033eef",
  largest: "3c367968022cb3bffb32761ed581c810",
};

const logs = {
  all: { upgrades: new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]) },
  fresh: {},
  largest: { cutRows: 4096 },
};

function run(log: keyof typeof logs, how: Way) {
  const { options, seen } = wayOf(how, 8);
  const requests = new Level8Requests();
  /** The stages of the log in which the replica has restarted, and in which the kernel has booked an entry. */
  const stages = { restarts: new Set<string>(), kernel: new Set<string>() };
  /** The rows that each op has added to the table of book accounts. */
  const added = new Set<number>();
  let before = { kernelEntries: 0, rows: 0 };
  class Watched extends PreparesRun {
    protected override start(): void {
      super.start();
      stages.restarts.add(requests.stage);
    }

    protected override endOp(text: string): void {
      const now = { kernelEntries: seen.kernelEntries, rows: this.engine.books.accounts.count };
      if (now.kernelEntries > before.kernelEntries) stages.kernel.add(requests.stage);
      added.add(now.rows - before.rows);
      before = now;
      super.endOp(text);
    }
  }
  const lines = new Watched({ ...options, ...logs[log] }).play(requests[log]());
  return { lines, requests, stages, added };
}

describe("shared limits and parent rows", () => {
  let twins: ReturnType<typeof run>;

  beforeAll(() => {
    twins = run("all", "twins");
  });

  test("the log has its pinned digest", () => {
    expect(digestOf(twins.lines.join("\n"))).toBe(pinned.all);
  });

  test("random days reach both bounds of branches that were counted", () => {
    expect([...twins.requests.outcomes]).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^below_minimum sellers:\d$/),
        expect.stringMatching(/^above_maximum sellers:\d$/),
      ]),
    );
  });

  test("kernels and restarts do not show, even during the pass and a count", () => {
    const { lines, stages } = run("all", "kernels and restarts");
    expect(lines).toEqual(twins.lines);
    expect([...stages.restarts]).toEqual(expect.arrayContaining(["pass", "count"]));
    if (loadAddon() !== null)
      expect([...stages.kernel]).toEqual(expect.arrayContaining(Object.keys(kernelShapes)));
  });
});

describe.each(["twins", "kernels and restarts"] as const)("with %s", (how) => {
  test("the log of a new ledger has its pinned digest", () => {
    expect(digestOf(run("fresh", how).lines.join("\n"))).toBe(pinned.fresh);
  });

  test("the log of the largest cases has its pinned digest", () => {
    const { lines, added } = run("largest", how);
    // The largest count with its position, and a full pulse or entry.
    expect([...added]).toEqual(expect.arrayContaining([4 * 256 + 1, 8190]));
    expect(digestOf(lines.join("\n"))).toBe(pinned.largest);
  });
});

nightlyTest.each(["all", "fresh", "largest"] as const)(
  "965224d0 gives the pinned digest of the log of %s",
  (log) => {
    const options = {
      ...logs[log],
      code: releasedLedger("965224d0"),
      engine: { opRowsMax },
      maskRead,
    };
    const replica = new PreparesRun(options, releasedExecutor("965224d0"));
    expect(digestOf(replica.play(new Level8Requests()[log]()).join("\n"))).toBe(pinned[log]);
  },
);

test("level 8 has the properties of level 7, and three more", () => {
  expect(formatLevel(8)).toEqual({
    ...formatLevel(7),
    number: 8,
    fileVersion: 8,
    countsStarts: true,
    sharesLimits: true,
    keepsParents: true,
  });
});
