/**
 * The one case in which a healthy quorum may wait for the other replicas. A member needs a prepare that none of the
 * quorum has any more, so it can only go on by a state sync. That costs it its own checkpoint, which it gives up only
 * when enough others have shown one (src/consensus/repair/peer-checkpoints.ts).
 */
import type { Place } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";

const waited = situation("a quorum lacks a prepare, and waits for the other replicas");

/** Twice the time after which a replica would otherwise begin a state sync. */
const stuckTicksMin = 1000;

export function waitsForOthers(quorum: readonly Place[]): boolean {
  const waits = quorum.some(({ parts, standby }) => {
    if (parts === null || standby) return false;
    const { stateSync, commitMin, commitMax } = parts.replica;
    if (stateSync.ticksStuck < stuckTicksMin || commitMin === commitMax) return false;
    return !quorum.some((peer) => !peer.standby && peer.parts?.journal.hasPrepare(commitMin + 1));
  });
  if (waits) hit(waited);
  return waits;
}
