/**
 * The real code of the last release as a simulated replica. It comes from the package in test/releases/, with its own
 * addon, kernels, bus and header rules, so it shares no code with today's replicas.
 *
 * The checkers know today's names. If one of those changes, add it to the old objects here.
 */
import { portableRunKernels } from "../../../src/native/kernels/sorted-runs/kernels.ts";
import type { RunKernels } from "../../../src/native/kernels/sorted-runs/run-kernels.ts";
import { lastRelease, releasedLevel, releasedModule } from "../../releases/modules.ts";
import { crowdFilters, originOf } from "../kernels.ts";
import type { Release } from "./release.ts";

interface OldKernels {
  readonly portableRunKernels: RunKernels;
  runKernels(): RunKernels;
}

type RowKernelsModule = typeof import("../../../src/native/kernels/row-kernels.ts");

let loaded: Release | null = null;

/** The package is loaded on first use, because many seeds do without it. */
export function oldRelease(): Release {
  loaded ??= load();
  return loaded;
}

function load(): Release {
  const module = <T = Release>(path: string): T => releasedModule<T>(lastRelease, path);
  const { composeReplica } = module("server/compose.js");
  const { checkFrame, headerRule } = module("wire/frame-check.js");
  const kernels = module<OldKernels>("native/sorted-runs/kernels.js");
  const { portableRowKernels } = module<RowKernelsModule>("native/row-kernels.js");
  return {
    name: lastRelease,
    levelMax: releasedLevel[lastRelease],
    Superblock: module("wal/superblock.js").Superblock,
    MessageBus: module("bus/message-bus.js").MessageBus,
    composeReplica: (options) => {
      const runs = { ...options.runs, kernels: sameKind(options.runs!.kernels!, kernels) };
      // A place either names the portable kernels or leaves the choice to the release.
      const rowKernels = options.rowKernels === undefined ? undefined : portableRowKernels;
      return composeReplica({ ...options, runs, rowKernels });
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
