/**
 * Chooses the kernels of sorted runs (`run-kernels.ts` describes each): the addon's if it loads, otherwise their
 * TypeScript equivalents. Both produce identical output, so the choice never affects a data file.
 */
import { loadAddon } from "../../addon.ts";
import { columnEntriesPortable } from "./column-entries.ts";
import { packEntriesPortable, unpackEntriesPortable } from "./entry-groups.ts";
import { buildFilterPortable, probeFilterPortable } from "./filter.ts";
import { mergeEntriesPortable } from "./merge-entries.ts";
import { passRowsPortable } from "./pass-rows.ts";
import { probeRunsPortable } from "./probe-runs.ts";
import type { RunKernels } from "./run-kernels.ts";
import { searchEntriesPortable } from "./search-entries.ts";
import { sortEntriesPortable } from "./sort-entries.ts";

export const portableRunKernels: RunKernels = {
  columnEntries: columnEntriesPortable,
  sortEntries: sortEntriesPortable,
  mergeEntries: mergeEntriesPortable,
  buildFilter: buildFilterPortable,
  probeFilter: probeFilterPortable,
  probeRuns: probeRunsPortable,
  searchEntries: searchEntriesPortable,
  passRows: passRowsPortable,
  packEntries: packEntriesPortable,
  unpackEntries: unpackEntriesPortable,
};

/** The kernels to use. */
export function runKernels(): RunKernels {
  return loadAddon() ?? portableRunKernels;
}
