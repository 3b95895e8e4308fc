/**
 * The real code of a release as a simulated replica. It comes from the package in test/releases/, with its own addon,
 * kernels, bus and header rules, so it shares no code with today's replicas.
 *
 * The checkers know today's names. If one of those changes, add it to the old objects here, as feb387d.ts does.
 */
import { portableRunKernels } from "../../../src/native/kernels/sorted-runs/kernels.ts";
import type { RunKernels } from "../../../src/native/kernels/sorted-runs/run-kernels.ts";
import { type ReleaseName, releasedLevel, releasedModule } from "../../releases/modules.ts";
import { crowdFilters, originOf } from "../kernels.ts";
import type { Release } from "./release.ts";

interface OldKernels {
  readonly portableRunKernels: RunKernels;
  runKernels(): RunKernels;
}

type RowKernelsModule = typeof import("../../../src/native/kernels/row-kernels.ts");

/** A release from 0.3.0 on. It is loaded on first use, because many seeds do without it. */
export function frozenRelease(name: ReleaseName): () => Release {
  let loaded: Release | null = null;
  return () => (loaded ??= loadWithRowKernels(name));
}

function loadWithRowKernels(name: ReleaseName): Release {
  const release = loadFrozen(name, "bus/message-bus.js");
  const own = releasedModule<RowKernelsModule>(name, "native/row-kernels.js");
  return {
    ...release,
    composeReplica: (options) => {
      // A place either names the portable kernels or leaves the choice to the release.
      const rowKernels = options.rowKernels === undefined ? undefined : own.portableRowKernels;
      return release.composeReplica({ ...options, rowKernels });
    },
  };
}

/** What all releases share. @param busPath - Of the release's `MessageBus`, below `dist/`. */
export function loadFrozen(name: ReleaseName, busPath: string): Release {
  const module = <T = Release>(path: string): T => releasedModule<T>(name, path);
  const { composeReplica } = module("server/compose.js");
  const { checkFrame, headerRule } = module("wire/frame-check.js");
  const kernels = module<OldKernels>("native/sorted-runs/kernels.js");
  return {
    name,
    levelMax: releasedLevel[name],
    Superblock: module("wal/superblock.js").Superblock,
    MessageBus: module(busPath).MessageBus,
    composeReplica: (options) => {
      const runs = { ...options.runs, kernels: sameKind(options.runs!.kernels!, kernels) };
      return composeReplica({ ...options, runs });
    },
    openReplica: module("consensus/open-replica.js").openReplica,
    formatDataFile: module("wal/format.js").formatDataFile,
    checkFrame,
    headerRule,
  };
}

/** The old kernels that correspond to those that the seed drew. */
function sameKind(drawn: RunKernels, old: OldKernels): RunKernels {
  const origin = originOf(drawn);
  const own = origin === portableRunKernels ? old.portableRunKernels : old.runKernels();
  return origin === drawn ? own : crowdFilters(own);
}
