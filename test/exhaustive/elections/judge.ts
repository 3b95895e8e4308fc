/**
 * Knows one history, and objects to what must not happen in it. The rules are the simulator's
 * (test/simulator/checkers/), and one more: an op number commits with one prepare only, and executes with that one.
 *
 * Histories branch, so a judge is never shared. Each branch gets a new one, which learns the branch's facts.
 */
import { quorumsFor } from "../../../src/consensus/membership/quorums.ts";
import type { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { headerWords } from "../../../src/core/limits.ts";
import type { Canary } from "../../simulator/canaries/canary.ts";
import type { Restarted } from "../../simulator/checkers/after-power-cut.ts";
import { LogTree } from "../../simulator/checkers/log-tree.ts";
import { checkSpareCopies, StateSyncs } from "../../simulator/checkers/spare-copies.ts";
import { type Promised, VotesNow } from "../../simulator/checkers/votes-now.ts";
import { layout, replicas } from "./disk.ts";
import type { State } from "./state.ts";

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

const quorums = quorumsFor(replicas.length);

export function fail(reason: string): never {
  throw new Error(reason);
}

export class Judge {
  readonly committed: Promised[] = [];
  private readonly tree = new LogTree((op) => this.committed[op]?.checksum, fail);
  private readonly votes = new VotesNow(quorums, this.tree, fail);
  readonly syncs = new StateSyncs(
    replicas.length,
    quorums.replication,
    layout.options.checkpointInterval,
    fail,
  );
  /** By sender, receiver and command: the latest message. */
  readonly letters = new Map<string, Letter>();
  readonly disks: readonly Restarted[];

  constructor(
    private readonly state: State,
    canary: Canary | undefined,
  ) {
    canary?.installChoice?.(this.votes.newLog);
    this.disks = state.disks.map((disk) => disk.restarted(canary?.recovery ?? {}));
    for (const fact of state.facts) this.learn(fact);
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

  /** Judges the disks of its state, and every election that could begin with them. */
  checkDisks(): void {
    const { disks, committed, votes } = this;
    for (const [replica, { refusal, logView, checkpointOp, recorded, end }] of disks.entries()) {
      if (refusal !== null) fail(`r${replica} would not start: ${refusal}`);
      this.tree.check(`r${replica} records in its superblock`, logView, checkpointOp, recorded);
      if (end !== null) this.checkHeaders(`r${replica} would report`, end);
    }
    votes.check(disks, committed.slice(1));
    if (this.isHarmed) return;
    votes.checkDecides(disks);
    const checksumOf = (op: number) => committed[op]?.checksum;
    checkSpareCopies(disks, { max: committed.length - 1, checksumOf }, fail);
  }

  get isHarmed(): boolean {
    return this.state.faults.some((fault) => fault !== "late messages");
  }

  /**
   * With all replicas running, only faults on two disks excuse a cluster that does not serve: while one file is being
   * replaced, another has lost its head, or the last copy of a prepare.
   */
  get mayWait(): boolean {
    const { disks } = this;
    if (!disks.some(({ replacing }) => replacing)) return false;
    const isGone = (replica: number, op: number): boolean => {
      const wanted = this.state.disks[replica]!.slots.find(({ header }) => header?.op === op)
        ?.header?.checksum;
      return !disks.some(({ prepares }) => wanted !== undefined && prepares.get(op) === wanted);
    };
    return disks.some(
      ({ replacing, headUncertain, faulty }, replica) =>
        !replacing && (headUncertain || faulty.some((op) => isGone(replica, op))),
    );
  }
}
