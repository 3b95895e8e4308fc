/** Counts what a replica does with sorted runs: nothing that it does is changed. */
import { candidateWords } from "../../src/native/sorted-runs/run-kernels.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import type { Counts } from "./trace.ts";

const written = "runs written";
const merged = "merges ended";
const found = "ids found in runs";
const mistaken = "filters mistaken";
const walked = "blocks of runs read for queries";
const together = "queries that began to read beside another";

export const runCounts: readonly string[] = [written, merged, found, mistaken, walked];

export function observeRuns(storage: StorageEngine, counts: Counts): void {
  const { indexes } = storage;
  for (const name of runCounts) counts[name] ??= 0;
  const add = (name: string): void => {
    counts[name] = (counts[name] ?? 0) + 1;
  };
  for (const index of indexes.group.indexes) {
    const completeSealed = index.completeSealed.bind(index);
    index.completeSealed = () => {
      if (index.sealedRun !== null) add(written);
      return completeSealed();
    };
    const completeMerge = index.completeMerge.bind(index);
    index.completeMerge = (merge, grid) => {
      add(merged);
      completeMerge(merge, grid);
    };
  }

  const finder = indexes["finder"];
  const search = finder["searchEntries"].bind(finder);
  finder["searchEntries"] = (group, words, at, count) => {
    const groups = finder["groups"];
    const known = new Set<number>();
    const ids: number[] = [];
    for (let member = groups.head[group]!; member >= 0; member = groups.next[member]!) {
      const id = finder["roundFirst"] + finder["candidates"][member * candidateWords]!;
      ids.push(id);
      if (finder["references"][id] !== 0) known.add(id);
    }
    search(group, words, at, count);
    for (const id of ids) {
      add(!known.has(id) && finder["references"][id] !== 0 ? found : mistaken);
    }
  };

  const beginWalk = (): void => {
    add(walked);
    const reading = storage["queries"]["readers"].some(
      (other) => (other["reader"]["source"] ?? other["partReader"]["source"]) !== null,
    );
    if (reading) add(together);
  };
  const createQueryStore = storage.createQueryStore.bind(storage);
  storage.createQueryStore = () => {
    const store = createQueryStore();
    const fetcher = store["blocks"];
    const read = fetcher.read.bind(fetcher);
    fetcher.read = (source, onDone) => {
      beginWalk();
      read(source, onDone);
    };
    const readParts = fetcher.readParts.bind(fetcher);
    fetcher.readParts = (source, onDone) => {
      beginWalk();
      readParts(source, onDone);
    };
    return store;
  };
}
