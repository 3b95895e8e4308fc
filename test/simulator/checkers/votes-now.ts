/**
 * What if they voted now? For every quorum of disks, the real `NewLog.decide` gets what those replicas would report
 * after a power cut. It must wait, or keep every op that is committed or that a replication quorum has acknowledged.
 * Nor may it end just before an op of the newest log that a voter offers intact: a copy outranks any nack.
 * Voters without damage may wait only for a prepare that one of them can send.
 *
 * A `join_view` outlives a lost file, so it takes part too, as long as the primary of its view could still count it.
 */
import { LogDecision, LogEnd, NewLog } from "../../../src/consensus/view/new-log.ts";
import { uncounted } from "../reach/hits.ts";
import type { Restarted } from "./after-power-cut.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import type { LogTree } from "./log-tree.ts";
import { bitCount, names } from "./quorum-acks.ts";

/** A prepare that the logs of all views above `view` must have. */
export interface Promised {
  readonly op: number;
  readonly view: number;
  readonly checksum: number;
}

interface Report {
  readonly replica: number;
  readonly view: number;
  readonly end: LogEnd;
}

const silent = new LogEnd();

export class VotesNow {
  readonly newLog = new NewLog();
  /** By replica: its latest report for each view. */
  private readonly reports: Map<number, LogEnd>[] = [];
  private ofLostFiles: Report[] = [];

  constructor(
    private readonly quorums: { readonly viewChange: number; readonly nack: number },
    private readonly tree: LogTree,
    private readonly fail: Fail,
  ) {}

  /** A replica sends `join_view`. */
  reported(replica: number, view: number, end: LogEnd): void {
    this.reports[replica] ??= new Map();
    this.reports[replica].set(view, end);
  }

  diskLost(replica: number): void {
    for (const [view, end] of this.reports[replica] ?? []) {
      this.ofLostFiles.push({ replica, view, end });
    }
    this.reports[replica]?.clear();
  }

  /** @param disks - By voter; null for one that is left out. */
  check(disks: readonly (Restarted | null)[], promised: readonly Promised[]): void {
    const ends = disks.map((disk) => disk?.end ?? silent);
    // One of two replicas changes views alone while the other has no vote.
    const alone = disks.length === 2 && disks.some((disk) => disk?.replacing);
    this.tryQuorums(ends, 0, alone ? 1 : this.quorums.viewChange, promised, "");

    const mayJoin = (replica: number, view: number): boolean => {
      const disk = disks[replica]!;
      return disk !== null && disk.view <= view && disk.logView < view;
    };
    this.ofLostFiles = this.ofLostFiles.filter(({ view }) => mayJoin(view % disks.length, view));
    for (const { replica, view, end } of this.ofLostFiles) {
      const joining = ends.map((own, voter) => (mayJoin(voter, view) ? own : silent));
      joining[replica] = end;
      const primary = view % disks.length;
      if (primary === replica) continue;
      this.tryQuorums(
        joining,
        (1 << replica) | (1 << primary),
        this.quorums.viewChange,
        promised.filter((each) => each.view < view),
        `, with the join_view of r${replica}'s lost file for view ${view}`,
      );
    }
  }

  /** @param undamaged - By voter; null for one that is left out, or has had damage. */
  checkDecides(undamaged: readonly (Restarted | null)[]): void {
    const { newLog } = this;
    for (let voters = 1; voters < 1 << undamaged.length; voters += 1) {
      const disks = undamaged.filter((_, voter) => (voters & (1 << voter)) !== 0);
      if (disks.length < this.quorums.viewChange || !disks.every((disk) => disk?.end)) continue;
      const heard = disks.map((disk) => disk!.end!);
      if (uncounted(() => newLog.decide(heard, this.quorums.nack)) === LogDecision.decided)
        continue;
      const wanted = checksumNumber(newLog.missingChecksum, 0);
      if (disks.some((disk) => disk!.prepares.get(newLog.missingOp) === wanted)) continue;
      const what = newLog.missingOp === -1 ? "another log" : `op ${newLog.missingOp}`;
      this.fail(
        `${names(voters)} have no damage, but if they voted now, they would wait for ${what}`,
      );
    }
  }

  /** @param required - A bit for each replica that every quorum includes. */
  private tryQuorums(
    ends: readonly LogEnd[],
    required: number,
    sizeMin: number,
    promised: readonly Promised[],
    detail: string,
  ): void {
    const { newLog } = this;
    for (let voters = 1; voters < 1 << ends.length; voters += 1) {
      if (bitCount(voters) < sizeMin || (voters & required) !== required) continue;
      const heard = ends.map((end, voter) => ((voters & (1 << voter)) === 0 ? silent : end));
      if (heard.filter(({ known }) => known).length < bitCount(voters)) continue;
      const decision = uncounted(() => newLog.decide(heard, this.quorums.nack));
      if (decision !== LogDecision.decided) continue;
      const log = this.tree.pathTo(newLog.headers, 0);
      for (const { op, view, checksum } of promised) {
        if (log.has(op, checksum)) continue;
        const result = op > log.head ? `end at op ${log.head}` : `have another op ${op}`;
        this.fail(
          `a quorum has acknowledged op ${op} in view ${view}, but if ${names(voters)} voted now${detail}, ` +
            `the log would ${result}`,
        );
      }
      if (!offersOp(heard, log.head + 1)) continue;
      this.fail(
        `if ${names(voters)} voted now${detail}, they would drop op ${log.head + 1}, which one of them offers intact`,
      );
    }
  }
}

/** Whether a replica with the highest log view has the prepare of this op. */
function offersOp(ends: readonly LogEnd[], op: number): boolean {
  const known = ends.filter((end) => end.known);
  const logView = Math.max(...known.map((end) => end.logView));
  return known.some((end) => {
    const index = end.indexOf(op);
    return end.logView === logView && index !== -1 && (end.present & (1 << index)) !== 0;
  });
}
