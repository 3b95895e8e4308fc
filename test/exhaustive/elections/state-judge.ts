/** The judge of one state. Histories branch, so each branch gets a new one, which learns the branch's facts. */
import type { Canary } from "../../simulator/canaries/canary.ts";
import type { Restarted } from "../../simulator/checkers/after-power-cut.ts";
import { Judge } from "../judge.ts";
import { ViewBound } from "../view-bound.ts";
import { layout } from "./disk.ts";
import type { State } from "./state.ts";

export class StateJudge extends Judge {
  private readonly disks: readonly Restarted[];

  constructor(
    private readonly state: State,
    canary: Canary | undefined,
  ) {
    super(layout.options, canary);
    this.disks = state.disks.map((disk) => disk.restarted(canary?.recovery ?? {}));
    for (const fact of state.facts) this.learn(fact);
  }

  checkState(): void {
    this.checkDisks(this.disks, this.isHarmed);
    if (this.disks.some(({ replacing }) => replacing)) return;
    const bound = new ViewBound();
    for (const fact of this.state.facts) {
      if (fact.kind === "sent") bound.sent(fact.letter.to, fact.letter.bytes);
    }
    bound.check(this.disks);
  }

  get isHarmed(): boolean {
    return this.state.faults.some((fault) => fault === "damage" || fault === "lost file");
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
