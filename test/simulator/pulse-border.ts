/**
 * In some seeds, cluster time moves in steps of 2^32 ns, about 4.3 s. All holds of a step then expire in one pulse, and
 * the steps lie so that the timestamps of these expiries cross from one upper word to the next.
 *
 * The steps are applied to the agreed time, because a cluster would clamp a machine's clock that moved like this.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { pulseSpanNs } from "./pulse-aim.ts";

export function stepClusterTime(parts: ReplicaParts): void {
  const { clock } = parts.replica;
  const { wallNs } = clock;
  clock.wallNs = (target, at) => {
    if (!wallNs.call(clock, target, at)) return false;
    const high = target[at + 1]!;
    // The last one to three expiries of a pulse get the new word.
    target[at] = 2 ** 32 - pulseSpanNs(parts) + (high % 3);
    target[at + 1] = high - 1;
    return true;
  };
}
