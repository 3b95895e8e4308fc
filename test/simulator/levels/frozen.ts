/** What the adapters of all old releases share: a replica's code from the package in test/releases/. */
import { portableRunKernels } from "../../../src/native/sorted-runs/kernels.ts";
import type { RunKernels } from "../../../src/native/sorted-runs/run-kernels.ts";
import { type ReleaseName, releasedLevel, releasedModule } from "../../releases/modules.ts";
import { crowdFilters, originOf } from "../kernels.ts";
import type { Release } from "./release.ts";

interface OldKernels {
  readonly portableRunKernels: RunKernels;
  runKernels(): RunKernels;
}

/** @param busPath - Of the release's `MessageBus`, below `dist/`. */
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
