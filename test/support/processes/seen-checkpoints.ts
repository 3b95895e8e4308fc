/** The checkpoints that the members of a cluster have had. Those at the same op must be equal. */
import { checkpointOf } from "./file-damage.ts";

export class SeenCheckpoints {
  private readonly byOp = new Map<number, { id: string; members: Set<number> }>();

  /** @param files - By member. */
  constructor(private readonly files: readonly string[]) {}

  /** Reads each member's checkpoint. @throws when two members have had different ones at the same op. */
  compare(): void {
    for (const [member, file] of this.files.entries()) {
      const { op, id } = checkpointOf(file);
      const known = this.byOp.get(op) ?? { id, members: new Set() };
      if (known.id !== id) {
        throw new Error(`members ${[...known.members]} and ${member} differ at checkpoint ${op}`);
      }
      known.members.add(member);
      this.byOp.set(op, known);
    }
  }

  /** Checkpoints that were seen on several members. */
  get compared(): number {
    return [...this.byOp.values()].filter(({ members }) => members.size > 1).length;
  }
}
