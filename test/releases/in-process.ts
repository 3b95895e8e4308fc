/** The replica code of a release, to run in this process over a file in memory. */
import { type ReleaseName, releasedModule } from "./modules.ts";

/** The parts whose signatures the last release shares with today's code. */
export interface Release {
  readonly Superblock: typeof import("../../src/wal/superblock.ts").Superblock;
  readonly composeReplica: typeof import("../../src/server/compose.ts").composeReplica;
  readonly openReplica: typeof import("../../src/consensus/open-replica.ts").openReplica;
  readonly checkFrame: typeof import("../../src/wire/frame-check.ts").checkFrame;
  readonly headerRule: typeof import("../../src/wire/frame-check.ts").headerRule;
}

const modules = ["wal/superblock", "server/compose", "consensus/open-replica", "wire/frame-check"];

export function loadRelease(name: ReleaseName): Release {
  return Object.assign(
    {},
    ...modules.map((module) => releasedModule<object>(name, `${module}.js`)),
  );
}
