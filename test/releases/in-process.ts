/** The replica code of a release, to run in this process over a file in memory. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { releasedMain } from "./released.ts";

/** The parts whose signatures all releases share. */
export interface Release {
  readonly Superblock: typeof import("../../src/wal/superblock.ts").Superblock;
  readonly composeReplica: typeof import("../../src/server/compose.ts").composeReplica;
  readonly openReplica: typeof import("../../src/consensus/open-replica.ts").openReplica;
  readonly checkFrame: typeof import("../../src/wire/frame-check.ts").checkFrame;
  readonly headerRule: typeof import("../../src/wire/frame-check.ts").headerRule;
}

const modules = [
  "wal/superblock",
  "server/compose",
  "consensus/open-replica",
  "consensus/replica",
  "wire/frame-check",
];

/** Unpacks the package; `cleanUp` removes it. */
export function loadRelease(name: "feb387d"): Release {
  const dist = join(releasedMain(name), "..", "..", "dist");
  const require = createRequire(import.meta.url);
  const release = Object.assign(
    {},
    ...modules.map((module) => require(join(dist, `${module}.js`))),
  );
  // `flush` had another name.
  const { prototype } = release.Replica;
  prototype.flush = prototype.turn;
  return release;
}
