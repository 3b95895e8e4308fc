/**
 * Remembers what each peer last reported about its format levels, and tells the operator which peers hold a raise back
 * or cannot follow the cluster. Nothing is decided from old reports: see level-poll.ts.
 */
import { levelServed } from "../../core/format-level.ts";
import type { LogProblem } from "../../core/log.ts";
import type { LevelReport } from "../../wire/levels-message.ts";
import type { RaiseObstacle } from "../../wire/status-message.ts";

/** A report is forgotten after this many seconds. */
const reportSeconds = 3;
/** The same peers must hold a raise back for this many seconds before that is logged. */
const waitingSeconds = 5;

/** What each obstacle says about its member. */
export const obstacleText: Readonly<Record<RaiseObstacle, string>> = {
  no_answer: "no answer: down, or an earlier release",
  earlier_release: "an earlier release",
  level_max: "--level-max",
  backup: "a backup of an earlier release is connected; restart it with the new one",
  just_started: "just started, and a backup may reconnect",
};

interface PeerLevelsOptions {
  readonly replica: number;
  readonly memberCount: number;
  readonly ownReport: () => LevelReport;
  readonly log: (text: string) => void;
  readonly warn: LogProblem;
}

class PeerEntry {
  report: LevelReport | null = null;
  ageSeconds = 0;
}

export class PeerLevels {
  private readonly peers: readonly PeerEntry[];
  private waitingText = "";
  private waitedSeconds = 0;

  constructor(private readonly options: PeerLevelsOptions) {
    this.peers = Array.from({ length: options.memberCount }, () => new PeerEntry());
  }

  /** Null if the member has not reported lately. */
  reportOf(member: number): LevelReport | null {
    return member === this.options.replica ? this.options.ownReport() : this.peers[member]!.report;
  }

  onReport(member: number, report: LevelReport): void {
    const peer = this.peers[member]!;
    const fault = peer.report === null ? faultOf(report) : null;
    if (fault !== null) this.options.warn(`replica ${member} ${fault}`, "peer_outdated");
    peer.report = report;
    peer.ageSeconds = 0;
  }

  onLost(member: number): void {
    this.peers[member]!.report = null;
  }

  /** Once a second. @param wanted - The level that this replica, as the primary, would raise the cluster to. */
  tickSecond(wanted: number | null): void {
    for (const peer of this.peers) {
      peer.ageSeconds += 1;
      if (peer.ageSeconds > reportSeconds) peer.report = null;
    }
    const text = wanted === null ? "" : this.describeWait(wanted);
    this.waitedSeconds = text === this.waitingText ? this.waitedSeconds + 1 : 0;
    this.waitingText = text;
    if (text !== "" && this.waitedSeconds === waitingSeconds) this.options.log(text);
  }

  /** The members that hold a level back, this one included. */
  obstacles(wanted: number): { replica: number; cause: RaiseObstacle }[] {
    return this.peers.flatMap((_, replica) => {
      const report = this.reportOf(replica);
      if (report !== null && report.max >= wanted) return [];
      return [{ replica, cause: obstacleOf(report, wanted) }];
    });
  }

  /** Empty if no member holds the level back. */
  private describeWait(wanted: number): string {
    const blockers = this.obstacles(wanted).map(({ replica, cause }) => {
      const value = cause === "level_max" ? `=${this.reportOf(replica)!.max}` : "";
      return `replica ${replica} (${obstacleText[cause]}${value})`;
    });
    return blockers.length === 0 ? "" : `format level ${wanted} waits for ${blockers.join(", ")}`;
  }
}

/** Why the operator must see to a member with this report, or null. */
function faultOf({ supported, max, level, hold }: LevelReport): string | null {
  const served = levelServed.number;
  if (supported < served)
    return "runs a release before 0.6.0, which cannot follow this cluster: start a newer release there";
  if (Math.max(level, max) >= served || hold !== undefined) return null;
  return (
    `is held at format level ${max}, at which this replica serves nothing, and as the primary it raises the cluster to ` +
    `level ${served} all the same: remove --level-max there, or go back to Pacioli 0.6.0 here`
  );
}

function obstacleOf(report: LevelReport | null, wanted: number): RaiseObstacle {
  if (report === null) return "no_answer";
  return report.supported < wanted ? "earlier_release" : (report.hold ?? "level_max");
}
