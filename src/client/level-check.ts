/**
 * Decides from pongs whether a session may use its server. A session registers only after one of two answers:
 *
 * - A pong shows a format level that this release serves. Such a ledger has books and windows.
 * - The server echoes the ping, as TigerBeetle does. It gets accounts and transfers, one request at a time.
 *
 * Any other server is refused, because it would ignore some requests and evict the client for others. But a low level
 * may only be a passing state: every log starts at level 1, a restore may bring back an old log, and a follower may lag.
 * So one replica at a served level outweighs all others, and the rest get time unless they cannot rise.
 *
 * Invariant: only a pong causes a refusal, and never one from this release or a later one. Those raise the level as soon
 * as they have a primary, so calls wait for them as in any outage.
 */
import { levelServed } from "../core/format-level.ts";
import { ErrorCodes } from "../core/request-error.ts";
import { readClusterSize, readPongLevels } from "../wire/cluster-size.ts";
import type { LevelRange } from "../wire/levels-message.ts";
import type { Link } from "./link.ts";

/** A cluster of 0.6.0 rises about a second after its last member has started. It gets this long. Milliseconds. */
export const raiseWaitMs = 3000;

const needed = levelServed.number;
const echoed: LevelRange = { level: 0, levelMin: 0, supported: 0, max: 0 };

export interface Refusal {
  readonly code: ErrorCodes;
  readonly detail: string;
}

function refusalAt(level: number): Refusal {
  const detail =
    level === 0
      ? "the server is TigerBeetle or an early Pacioli, so connect to a server of Pacioli 0.6.0 or later"
      : `it is ${level}, and this client needs ${needed}, so take a backup and run every replica and standby with ` +
        `this release, or with Pacioli 0.6.0 and --level-max=${needed}`;
  return { code: ErrorCodes.ERR_FORMAT_LEVEL, detail };
}

/** The answer to a request that only Pacioli knows. TigerBeetle would evict the client, and so end its other calls. */
export const refusalByTigerBeetle = refusalAt(0);

export class LevelCheck {
  /** The served level that the replicas have shown last. It is 0 for TigerBeetle, and null until either has answered. */
  level: number | null = null;
  /** By link: what the last pong on its present connection has shown. */
  private readonly shown = new Map<Link, LevelRange>();
  private lowSinceMs: number | null = null;

  /** @param linkCount - The number of links to replicas. Standbys decide nothing. */
  constructor(private readonly linkCount: number) {}

  onLost(link: Link): void {
    if (this.shown.delete(link)) this.lowSinceMs = null;
  }

  /** Returns a refusal if the calls that wait should fail. */
  onPong(link: Link, pong: Uint32Array, nowMs: number): Refusal | null {
    this.shown.set(link, readClusterSize(pong) === null ? echoed : readPongLevels(pong));
    const ranges = [...this.shown.values()];
    const level = Math.max(...ranges.map((range) => range.level));
    const isUsable = level >= needed || (level === 0 && !this.level);
    if (isUsable) this.level = level;
    // A few replicas say nothing about their cluster: a file from `recover` shows level 1 until it has caught up.
    const isOutage = 2 * ranges.length <= this.linkCount;
    if (isUsable || isOutage || ranges.every(({ supported }) => supported > needed)) {
      this.lowSinceMs = null;
      return null;
    }
    this.lowSinceMs ??= nowMs;
    // A single old member may be left over beside a cluster that has risen without it.
    const cannotRise = 2 * ranges.filter(({ max }) => max < needed).length > this.linkCount;
    if (!cannotRise && nowMs - this.lowSinceMs < raiseWaitMs) return null;
    this.lowSinceMs = null;
    return refusalAt(level);
  }
}
