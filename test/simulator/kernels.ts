/** Kernels of sorted runs whose filters are often mistaken. */
import { filterWords, type RunKernels } from "../../src/native/kernels/sorted-runs/run-kernels.ts";

const origins = new WeakMap<RunKernels, RunKernels>();

/**
 * The same kernels with filters that let half of all ids pass: as they are, so small blocks have
 * filters that are never mistaken.
 */
export function crowdFilters(kernels: RunKernels): RunKernels {
  const { sortEntries, mergeEntries, probeFilter, probeRuns, searchEntries, passRows } = kernels;
  const crowded: RunKernels = {
    columnEntries: kernels.columnEntries,
    packEntries: kernels.packEntries,
    unpackEntries: kernels.unpackEntries,
    sortEntries,
    mergeEntries,
    probeFilter,
    probeRuns,
    searchEntries,
    passRows,
    buildFilter(filters, filterAt, ...rest) {
      kernels.buildFilter(filters, filterAt, ...rest);
      filters.fill(0xffff_ffff, filterAt, filterAt + filterWords / 2);
    },
  };
  origins.set(crowded, kernels);
  return crowded;
}

/** The kernels that these were crowded from, or themselves. */
export function originOf(kernels: RunKernels): RunKernels {
  return origins.get(kernels) ?? kernels;
}
