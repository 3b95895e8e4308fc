/** The code that a simulated replica runs: today's, or that of the last release (frozen.ts). */
import { MessageBus } from "../../../src/bus/message-bus.ts";
import { openReplica } from "../../../src/consensus/open-replica.ts";
import { levelLatest } from "../../../src/core/format-level.ts";
import { composeReplica } from "../../../src/server/compose.ts";
import { formatDataFile } from "../../../src/wal/format.ts";
import { Superblock } from "../../../src/wal/superblock.ts";
import { checkFrame, headerRule } from "../../../src/wire/frame-check.ts";

export interface Release {
  readonly name: string;
  /** The highest format level that it can run. */
  readonly levelMax: number;
  readonly Superblock: typeof Superblock;
  readonly MessageBus: typeof MessageBus;
  readonly composeReplica: typeof composeReplica;
  readonly openReplica: typeof openReplica;
  readonly formatDataFile: typeof formatDataFile;
  readonly checkFrame: typeof checkFrame;
  readonly headerRule: typeof headerRule;
}

export const thisRelease: Release = {
  name: "this release",
  levelMax: levelLatest.number,
  Superblock,
  MessageBus,
  composeReplica,
  openReplica,
  formatDataFile,
  checkFrame,
  headerRule,
};

/** A release and the flags of its `start`. */
export interface Launch {
  readonly release: Release;
  readonly levelMax: number | undefined;
  readonly changedPagesMax: number | undefined;
}

/** `this release --level-max=8`. */
export function launchText({ release, levelMax, changedPagesMax }: Launch): string {
  const level = levelMax === undefined ? "" : ` --level-max=${levelMax}`;
  const pages = changedPagesMax === undefined ? "" : `, ${changedPagesMax} changed pages`;
  return `${release.name}${level}${pages}`;
}
