/** The code that a simulated replica runs: today's, or that of an earlier release (frozen.ts). */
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

/**
 * Whether the release of this name is from before 0.4.0. Those lose writes under the wide fault budget, give up a
 * checkpoint without waiting for their peers, and let requests meet overdue holds.
 */
export function isEarlyRelease(name: string | null): boolean {
  return name === "feb387d" || name === "0514db22";
}

/** Whether the release of this name is from before 0.5.0. Those give up a damaged checkpoint, even if it is the last. */
export function givesUpLastCopies(name: string | null): boolean {
  return isEarlyRelease(name) || name === "6217dd75";
}

/** A release and the flags of its `start`. */
export interface Launch {
  readonly release: Release;
  readonly levelMax: number | undefined;
  readonly changedPagesMax: number | undefined;
}

/** `this release --level-max=1`. */
export function launchText({ release, levelMax, changedPagesMax }: Launch): string {
  const level = levelMax === undefined ? "" : ` --level-max=${levelMax}`;
  const pages = changedPagesMax === undefined ? "" : `, ${changedPagesMax} changed pages`;
  return `${release.name}${level}${pages}`;
}
