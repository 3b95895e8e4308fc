/**
 * Knows one history, and objects to what must not happen in it. The rules are the simulator's
 * (test/simulator/checkers/), and one more: an op number commits with one prepare only, and executes with that one.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { LogEnd } from "../../src/consensus/view/new-log.ts";
import { headerWords } from "../../src/core/limits.ts";
import type { FormatOptions } from "../../src/wal/data-file.ts";
import type { Canary } from "../simulator/canaries/canary.ts";
import type { Restarted } from "../simulator/checkers/after-power-cut.ts";
import { LogTree } from "../simulator/checkers/log-tree.ts";
import { checkSpareCopies, StateSyncs } from "../simulator/checkers/spare-copies.ts";
import { type Promised, VotesNow } from "../simulator/checkers/votes-now.ts";

export interface Letter {
  readonly to: number;
  readonly bytes: Uint8Array;
}

/** Something that has happened. Facts outlive their round, so they are plain data and refer to no replica. */
export type Fact =
  | { kind: "sent"; route: string; letter: Letter }
  | { kind: "prepared"; header: Uint32Array }
  | { kind: "chose log"; view: number; head: Uint32Array }
  | { kind: "committed"; promised: Promised }
  | { kind: "reported"; replica: number; view: number; end: LogEnd }
  | { kind: "has checkpoint"; replica: number; op: number }
  | { kind: "lost file"; replica: number };

export function fail(reason: string): never {
  throw new Error(reason);
}

export class Judge {
  readonly committed: Promised[] = [];
  private readonly tree = new LogTree((op) => this.committed[op]?.checksum, fail);
  private readonly votes: VotesNow;
  readonly syncs: StateSyncs;
  /** By sender, receiver and command: the latest message. */
  readonly letters = new Map<string, Letter>();

  constructor({ replicaCount, checkpointInterval }: FormatOptions, canary: Canary | undefined) {
    const quorums = quorumsFor(replicaCount);
    this.votes = new VotesNow(quorums, this.tree, fail);
    this.syncs = new StateSyncs(replicaCount, quorums.replication, checkpointInterval, fail);
    canary?.installChoice?.(this.votes.newLog);
  }

  learn(fact: Fact): void {
    switch (fact.kind) {
      case "sent":
        this.letters.set(fact.route, fact.letter);
        return;
      case "prepared":
        this.tree.add(fact.header, 0);
        return;
      case "chose log":
        this.tree.chose(fact.view, fact.head, 0);
        return;
      case "committed":
        this.commits(fact.promised);
        return;
      case "reported":
        this.checkHeaders(`r${fact.replica} reports in join_view`, fact.end);
        this.votes.reported(fact.replica, fact.view, fact.end);
        return;
      case "has checkpoint":
        this.syncs.hasComplete(fact.replica, fact.op);
        return;
      case "lost file":
        this.votes.diskLost(fact.replica);
    }
  }

  private commits(promised: Promised): void {
    const { op, view, checksum } = promised;
    this.committed[op] ??= promised;
    const first = this.committed[op];
    if (first.checksum === checksum) return;
    fail(`view ${view} commits another op ${op} than view ${first.view} has committed`);
  }

  executes(replica: number, op: number, checksum: number): void {
    if (this.committed[op]?.checksum === checksum) return;
    fail(`r${replica} executes an op ${op} that is not committed`);
  }

  private checkHeaders(
    claim: string,
    { logView, checkpointOp, headers, headerCount }: LogEnd,
  ): void {
    this.tree.check(claim, logView, checkpointOp, headers.subarray(0, headerCount * headerWords));
  }

  /**
   * Judges what these disks hold, and every election that could begin with them.
   * @param isHarmed - A disk has damage, or is being replaced.
   */
  checkDisks(disks: readonly Restarted[], isHarmed: boolean): void {
    const { committed, votes } = this;
    for (const [replica, { refusal, logView, checkpointOp, recorded, end }] of disks.entries()) {
      if (refusal !== null) fail(`r${replica} would not start: ${refusal}`);
      this.tree.check(`r${replica} records in its superblock`, logView, checkpointOp, recorded);
      if (end !== null) this.checkHeaders(`r${replica} would report`, end);
    }
    votes.check(disks, committed.slice(1));
    if (isHarmed) return;
    votes.checkDecides(disks);
    const checksumOf = (op: number) => committed[op]?.checksum;
    checkSpareCopies(disks, { max: committed.length - 1, checksumOf }, fail);
  }
}
