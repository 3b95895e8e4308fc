/** The fixes for outages on full disks, taken out one at a time. */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Canary } from "./canary.ts";

export function stayOutWhileAbandoning({ replica }: ReplicaParts): void {
  const joinEarly = replica["joinEarly"].bind(replica);
  replica["joinEarly"] = () => {
    if (replica.fetching?.["abandoning"] !== true) joinEarly();
  };
}

export const roomCanaries: readonly Canary[] = [
  {
    name: "abandoning-has-no-vote",
    what: "a syncing replica stays out of elections until the writes of an abandoned fetch end, also on a full disk",
    replicasMin: 3,
    hasOwnTest: true,
    install: stayOutWhileAbandoning,
  },
];
