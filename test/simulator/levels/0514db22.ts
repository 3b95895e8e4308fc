/**
 * The real code of release 0.3.0 (commit 0514db22) as a simulated replica. It comes from the release's package, with its
 * own addon, kernels, bus and header rules, so it shares no code with today's replicas.
 *
 * The checkers know today's names. If one of those changes, add it to the old objects here, as feb387d.ts does.
 */
import { releasedModule } from "../../releases/modules.ts";
import { loadFrozen } from "./frozen.ts";
import type { Release } from "./release.ts";

type RowKernelsModule = typeof import("../../../src/native/row-kernels.ts");

let loaded: Release | null = null;

/** Loaded on first use, because many seeds do without it. */
export function release0514db22(): Release {
  loaded ??= load();
  return loaded;
}

function load(): Release {
  const release = loadFrozen("0514db22", "bus/message-bus.js");
  const own = releasedModule<RowKernelsModule>("0514db22", "native/row-kernels.js");
  return {
    ...release,
    composeReplica: (options) => {
      // A place either names the portable kernels or leaves the choice to the release.
      const rowKernels = options.rowKernels === undefined ? undefined : own.portableRowKernels;
      return release.composeReplica({ ...options, rowKernels });
    },
  };
}
