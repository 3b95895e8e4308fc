/** Counts the replacements that are one op short of their vote. */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { hit, situation } from "./hits.ts";

const lacksFirst = situation("replacement: lacks only the first op after its checkpoint");
const lacksLast = situation("replacement: lacks only its head");

/** Counts once per process. */
export function watchReplacement({ replica, journal, superblock }: ReplicaParts): void {
  if (!superblock.recovering) return;
  const { viewChange } = replica;
  const finishRecovery = viewChange["finishRecovery"].bind(viewChange);
  let counted = false;
  viewChange["finishRecovery"] = () => {
    if (!counted && replica.isNormalFollower) {
      const first = journal.checkpointed + 1;
      const last = viewChange["recoverTo"];
      const lacking: number[] = [];
      for (let op = first; op <= last; op += 1) if (!journal.hasPrepare(op)) lacking.push(op);
      counted = lacking.length === 1;
      if (counted && lacking[0] === first) hit(lacksFirst);
      if (counted && lacking[0] === last) hit(lacksLast);
    }
    finishRecovery();
  };
}
