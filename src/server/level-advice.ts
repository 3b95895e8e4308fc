/** What a server tells its operator about its format level. A cluster reports its own raise. */
import { type FormatLevel, formatLevel, levelLatest } from "../core/format-level.ts";
import type { Log } from "../core/log.ts";

interface Levels {
  /** The level at the end of the log. */
  readonly level: number;
  /** The highest level that this replica raises to. */
  readonly max: number;
  /** `--level-max`, if it was given. */
  readonly asked: number | undefined;
  readonly alone: boolean;
  /** TLS is on, so clients have identities. */
  readonly secured?: boolean;
}

export function levelAdvice({ level, max, asked, alone, secured = false }: Levels, log: Log): void {
  if (asked !== undefined && asked < level) {
    log(
      "warn",
      `the ledger is at format level ${level}, and a level is never lowered; --level-max=${asked} only ` +
        "prevents further raises.",
      "option_ignored",
    );
  }
  const staysAt = Math.max(level, max);
  if (secured && !formatLevel(staysAt)!.limitsSessions) {
    log(
      "warn",
      `at format level ${staysAt}, the sessions of an identity are not limited`,
      "sessions_unlimited",
    );
  }
  if (staysAt >= levelLatest.number) return;
  const cause = alone ? "" : "unless it was raised already, ";
  log(
    "info",
    `${cause}this ledger stays at format level ${staysAt}; to raise it, restart ${alone ? "" : "every replica "}with ` +
      `--level-max=${levelLatest.number}. Earlier releases then cannot open the file.`,
  );
}

/** The share of a level's grid from which the server warns. */
const gridShareHigh = 0.9;

/**
 * A warning if the grid is nearly as large as its level allows and a later level allows more; otherwise null. The raise
 * must come first: an op that finds the grid full stops the replica, also at every replay.
 */
export function gridLimitAdvice(level: FormatLevel, blocks: number): string | null {
  const { gridBlocksMax } = level;
  if (gridBlocksMax === levelLatest.gridBlocksMax || blocks < gridShareHigh * gridBlocksMax) {
    return null;
  }
  const percent = Math.floor((100 * blocks) / gridBlocksMax);
  return (
    `the data file has ${percent}% of the size that format level ${level.number} allows, and the ` +
    "replica stops for good at the limit; raise the format level now."
  );
}
