/**
 * Books at level 5, compared as in lockstep.test.ts. A digest protects only what its requests reach, so these tests check
 * that reach, and that neither kernels nor restarts show in the transcript.
 *
 * If a digest differs, do not update it: put the change behind a property of a new level.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import { rollupRowsMin } from "../../src/ledger/books/totals/upkeep.ts";
import { StateMachine } from "../../src/ledger/state-machine.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { BookStatus, ItemKind } from "../../src/protocol/books/format.ts";
import { TotalsFlag } from "../../src/protocol/books/items.ts";
import { FeedKind, FeedStart } from "../../src/protocol/feed.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { byDifferences } from "../../src/storage/format.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf, transcript } from "./lockstep.ts";
import { plainRequestsFirst } from "./lockstep-books.ts";
import { Level5Requests, type Stage } from "./lockstep-level-5.ts";
import { type Way, wayOf } from "./lockstep-ways.ts";

const pinned = {
  all: "9bb374373e0ac31cc8a38960c04dbc53",
  fresh: "017d46a56ceb4182dd3251b4572fdde7",
};

const logs = {
  all: { upgrades: new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]) },
  fresh: { cutRows: 4096 },
};

function stateOf({ books, indexes }: StorageEngine, { hasBacklog, awaitsCopies }: StateMachine) {
  return {
    hasBacklog,
    awaitsCopies,
    unenrolled: books.accounts.count - books.members.count,
    rollups: books.rollups.count,
    uncoveredCells: books.uncoveredCells,
    padding: indexes.group.padding,
  };
}
type State = ReturnType<typeof stateOf>;

/** Runs a log, and notes what it has reached. */
function run(log: keyof typeof logs, how: Way) {
  const { options, seen } = wayOf(how, 5);
  let machine!: StateMachine;
  const merged = new Set<number>();
  const stages = new Map<Stage, State>();
  const checkpoints: State[] = [];
  const restarts: State[] = [];
  class Watched extends StateMachine {
    override snapshot(target: Uint32Array, at: number): void {
      super.snapshot(target, at);
      checkpoints.push(stateOf(seen.engine!, this));
    }
    override open(onDone: () => void) {
      machine = this;
      restarts.push(...checkpoints.slice(-1));
      return super.open(onDone);
    }
  }
  const requests = new Level5Requests((stage) => stages.set(stage, stateOf(seen.engine!, machine)));
  const lines = transcript(requests[log](), {
    ...options,
    ...logs[log],
    code: { StorageEngine, StateMachine: Watched },
    onMerge: (id) => {
      if (seen.engine!.settings.level.number === 5) merged.add(id);
    },
  });
  return { ...seen, engine: seen.engine!, lines, requests, merged, stages, checkpoints, restarts };
}

describe("books that are raised from level 4", () => {
  let twins: ReturnType<typeof run>;

  beforeAll(() => {
    twins = run("all", "twins");
  });

  test("the log has its pinned digest", () => {
    expect(digestOf(twins.lines.join("\n"))).toBe(pinned.all);
  });

  test("the requests reach every kind of item, status, event and total", () => {
    const { kinds, statuses, feedKinds } = twins.requests.reached;
    const { count: _count, readSums: _readSums, ...beforeLevel8 } = ItemKind;
    expect(kinds).toEqual(new Set([...Object.values(beforeLevel8), ...Object.values(FeedStart)]));
    // The statuses from `otherRefused` on belong to level 6.
    expect(statuses.size).toBe(BookStatus.otherRefused - 1);
    const { balances: _balances, ...beforeLevel9 } = FeedKind;
    expect(feedKinds).toEqual(new Set(Object.values(beforeLevel9)));
    const incoming = [0, TotalsFlag.hasIncoming, TotalsFlag.lacksIncoming];
    expect(twins.requests.totalsFlags).toEqual(
      new Set(incoming.flatMap((flag) => [flag, flag | TotalsFlag.isSum])),
    );
  });

  test("every table has rows, every index merges, and blocks store differences", () => {
    const { engine, merged } = twins;
    expect(engine.summary().tables.filter(({ rows }) => rows === 0)).toEqual([]);
    expect(merged).toEqual(new Set(engine.indexes.group.indexes.keys()));
    for (const { refs } of [engine.transfers, engine.books.cells, engine.books.postings]) {
      const forms = Array.from({ length: refs.length }, (_, sheet) =>
        refs.omittedFrom(refs.firstOf(sheet)),
      );
      expect(forms[0]).not.toBe(byDifferences);
      expect(forms).toContain(byDifferences);
    }
  });

  test("pulses build the totals, and idle ones pad the indexes", () => {
    const { stages } = twins;
    expect(stages.get("built")).toMatchObject({ hasBacklog: false, unenrolled: 0, padding: 0 });
    expect(stages.get("busy")!.uncoveredCells).toBeGreaterThan(0);
    expect(stages.get("idle")!.uncoveredCells).toBe(0);
    expect(stages.get("idle")!.padding).toBeGreaterThan(stages.get("busy")!.padding);
  });

  nightlyTest("kernels and restarts do not show, even while the totals are built", () => {
    const { lines, restarts, kernelEntries } = run("all", "kernels and restarts");
    expect(lines).toEqual(twins.lines);
    if (loadAddon() !== null) expect(kernelEntries).toBeGreaterThan(600);
    const behind = restarts.filter(({ hasBacklog }) => hasBacklog);
    expect(behind.some(({ unenrolled }) => unenrolled > 0 && unenrolled < 2048)).toBe(true);
    expect(behind.some(({ rollups }) => rollups > 0)).toBe(true);
  });
});

describe("a ledger that begins at level 5", () => {
  let twins: ReturnType<typeof run>;

  beforeAll(() => {
    twins = run("fresh", "twins");
  });

  test("the log has its pinned digest", () => {
    expect(digestOf(twins.lines.join("\n"))).toBe(pinned.fresh);
  });

  test("the requests reach an unfinished copy, the threshold of padding and the limit on groups", () => {
    const { checkpoints, engine } = twins;
    expect(checkpoints[0]!.awaitsCopies).toBe(true);
    expect(checkpoints.at(-1)).toMatchObject({ awaitsCopies: false, hasBacklog: false });
    expect(checkpoints.find(({ padding }) => padding > 0)!.uncoveredCells).toBeGreaterThanOrEqual(
      32,
    );
    // 1,000 groups are kept for the remaining accounts of each book, and the last book has taken one.
    expect(engine.books.groups.count).toBe(2 ** 16 - 1000 + 1);
  });

  test("kernels and restarts do not show", () => {
    const { lines, restarts } = run("fresh", "kernels and restarts");
    expect(lines).toEqual(twins.lines);
    expect(restarts).not.toEqual([]);
  });
});

// Neither log has an op whose rollups write so many sums, so the digests would not notice a change.
test("the room that an op needs for another rollup is pinned", () => {
  expect(rollupRowsMin).toBe(4095);
});
