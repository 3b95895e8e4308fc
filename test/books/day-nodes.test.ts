/** The newest nodes of day trees stay in the row cache, so that a backdated entry does not wait for the disk. */
import { expect, test, vi } from "vitest";
import { RecordKind } from "../../src/protocol/books/format.ts";
import { BookOperation, dayAt } from "../reference/books/wire.ts";
import { entryItem, one, openRig, times } from "./items.ts";

test("a backdated entry caches its nodes as they are stored", () => {
  const rig = openRig();
  const { engine } = rig.harness.store;
  const { cells } = engine.books;
  rig.send(BookOperation.post, entryItem("today", [one]));
  const first = cells.count;
  rig.send(BookOperation.post, entryItem("late", [one], { date: dayAt(rig.harness.clock) - 3 }));
  const fetch = (row: number): Uint32Array | null => {
    const words = new Uint32Array(cells.rowWords);
    return engine.fetch(cells, [row], 1, words, null) ? words : null;
  };
  const rows = times(cells.count - first, (index) => first + index);
  const nodes = rows.filter((row) => fetch(row)![0] === RecordKind.dayNode);
  expect(nodes.length).toBeGreaterThan(0);
  const stored = nodes.map(fetch);
  // As if later rows had pushed their sheet out of memory.
  vi.spyOn(cells, "locate").mockReturnValue(-1);
  expect(nodes.map(fetch)).toEqual(stored);
});
