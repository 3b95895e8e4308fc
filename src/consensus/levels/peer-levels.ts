/**
 * Remembers what each peer last reported about its format levels, and tells the operator which peers hold a raise back
 * or cannot follow the cluster. Nothing is decided from old reports: see level-poll.ts.
 */
import { levelFirst } from "../../core/format-level.ts";
import type { LogProblem } from "../../core/log.ts";
import type { LevelReport } from "../../wire/levels-message.ts";

/** A report is forgotten after this many seconds. */
const reportSeconds = 3;
/** The same peers must hold a raise back for this many seconds before that is logged. */
const waitingSeconds = 5;
/** A peer that pings but reports nothing for this many seconds runs early 0.1.0. */
const silentSeconds = 10;

interface PeerLevelsOptions {
  readonly replica: number;
  readonly memberCount: number;
  readonly log: (text: string) => void;
  readonly warn: LogProblem;
}

class PeerEntry {
  report: LevelReport | null = null;
  ageSeconds = 0;
  /** It has pinged within this second. */
  pinged = false;
  /** Seconds in which it has pinged since its last report. */
  silentSeconds = 0;
}

export class PeerLevels {
  private readonly peers: readonly PeerEntry[];
  private waitingText = "";
  private waitedSeconds = 0;

  constructor(private readonly options: PeerLevelsOptions) {
    this.peers = Array.from({ length: options.memberCount }, () => new PeerEntry());
  }

  /** Null if the member is this replica, is down, or runs early 0.1.0. */
  reportOf(member: number): LevelReport | null {
    return this.peers[member]!.report;
  }

  onReport(member: number, report: LevelReport): void {
    const peer = this.peers[member]!;
    peer.report = report;
    peer.ageSeconds = 0;
    peer.silentSeconds = 0;
  }

  onPing(member: number): void {
    this.peers[member]!.pinged = true;
  }

  onLost(member: number): void {
    this.peers[member]!.report = null;
  }

  /**
   * Once a second.
   * @param level - This replica's.
   * @param wanted - The level that this replica, as the primary, would raise the cluster to; otherwise `level`.
   */
  tickSecond(level: number, wanted: number): void {
    this.peers.forEach((peer, member) => {
      peer.ageSeconds += 1;
      if (peer.ageSeconds > reportSeconds) peer.report = null;
      const silent = peer.pinged && peer.report === null && level > levelFirst.number;
      peer.pinged = false;
      if (!silent) return;
      peer.silentSeconds += 1;
      if (peer.silentSeconds !== silentSeconds) return;
      this.options.warn(
        `replica ${member} runs a release that cannot follow format level ${level}: start a newer release there`,
        "peer_outdated",
      );
    });
    const text = wanted > level ? this.describeWait(wanted) : "";
    this.waitedSeconds = text === this.waitingText ? this.waitedSeconds + 1 : 0;
    this.waitingText = text;
    if (text !== "" && this.waitedSeconds === waitingSeconds) this.options.log(text);
  }

  /** Empty if no peer holds the level back. */
  private describeWait(wanted: number): string {
    const blockers = this.peers.flatMap(({ report }, member) => {
      if (member === this.options.replica || (report !== null && report.max >= wanted)) return [];
      return [`replica ${member} (${obstacleOf(report, wanted)})`];
    });
    return blockers.length === 0 ? "" : `format level ${wanted} waits for ${blockers.join(", ")}`;
  }
}

function obstacleOf(report: LevelReport | null, wanted: number): string {
  if (report === null) return "no answer: down, or an earlier release";
  return report.supported < wanted ? "an earlier release" : `--level-max=${report.max}`;
}
