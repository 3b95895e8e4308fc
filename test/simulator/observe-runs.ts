/** Counts what a replica does with sorted runs: nothing that it does is changed. */
import { candidateWords } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import type { Run } from "../../src/storage/runs/run.ts";
import type { Counts } from "./trace.ts";
import { watched } from "./watched.ts";

const written = "runs written";
const merged = "merges ended";
const mixed = "merges of plain and packed runs";
const found = "ids found in runs";
const mistaken = "filters mistaken";
const walked = "blocks of runs read for queries";
const together = "queries that began to read beside another";

export const runCounts: readonly string[] = [written, merged, found, mistaken, walked];

/** It reads only what the last release has too. */
function isPacked({ refs }: Run): boolean {
  return refs.address(0) === refs.address(1);
}

export function observeRuns(storage: StorageEngine, counts: Counts): void {
  const { indexes } = storage;
  for (const name of runCounts) counts[name] ??= 0;
  const add = (name: string): void => {
    counts[name] = (counts[name] ?? 0) + 1;
  };
  for (const index of indexes.group.indexes) {
    index.completeSealed = watched(index.completeSealed, {
      before: () => {
        if (index.sealedRun !== null) add(written);
      },
    });
    index.completeMerge = watched(index.completeMerge, {
      before: ({ inputs }) => {
        add(merged);
        const long = inputs.filter(({ blocks }) => blocks > 1);
        if (long.some(isPacked) && !long.every(isPacked)) add(mixed);
      },
    });
  }

  const finder = indexes["finder"];
  const known = new Set<number>();
  const ids: number[] = [];
  finder["search"] = watched(finder["search"], {
    before: (group) => {
      const groups = finder["groups"];
      known.clear();
      ids.length = 0;
      for (let member = groups.head[group]!; member >= 0; member = groups.next[member]!) {
        const id = finder["roundFirst"] + finder["candidates"][member * candidateWords]!;
        ids.push(id);
        if (finder["references"][id] !== 0) known.add(id);
      }
    },
    after: () => {
      for (const id of ids) {
        add(!known.has(id) && finder["references"][id] !== 0 ? found : mistaken);
      }
    },
  });

  const beginWalk = (): void => {
    add(walked);
    const reading = storage["queries"]["readers"].some(
      (other) => (other["reader"]["source"] ?? other["partReader"]["source"]) !== null,
    );
    if (reading) add(together);
  };
  storage.createQueryStore = watched(storage.createQueryStore, {
    after: (store) => {
      const fetcher = store["blocks"];
      fetcher.read = watched(fetcher.read, { before: beginWalk });
      fetcher.readParts = watched(fetcher.readParts, { before: beginWalk });
    },
  });
}
