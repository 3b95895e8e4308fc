/** Mistakes about sick machines. They lose nothing, so only the trials find them (trials.ts). */
import type { Canary } from "./canary.ts";

export const fitnessCanaries: readonly Canary[] = [
  {
    name: "never-gives-way",
    what: "a primary stays, however slow its disk is",
    objection: /with a sick primary/,
    replicasMin: 3,
    overrides: { trials: [["primary", "slow disk"]] },
    install({ replica }) {
      replica.handover["giveWay"] = () => false;
    },
  },
  {
    name: "gives-way-to-equals",
    what: "a slow primary gives way without comparing its disk with those of its followers",
    objection: /the view changes too often with all machines alike/,
    replicasMin: 3,
    overrides: { trials: [["all", "slow disk"]] },
    install({ replica: { followers } }) {
      const reporting = followers.reporting.bind(followers);
      followers.reporting = (all, none) => reporting(all, none);
    },
  },
  {
    name: "fixed-election-timeout",
    what: "an election gets the same time, however slow the disks are",
    objection: /with a crashed primary/,
    replicasMin: 3,
    overrides: { trials: [["all", "slow disk"]] },
    install({ replica: { viewChange } }) {
      viewChange["pace"].tick = () => {};
      const leave = viewChange["leave"].bind(viewChange);
      viewChange["leave"] = (view, why) => {
        leave(view, why);
        viewChange["viewsFailed"] = 0;
      };
    },
  },
  {
    name: "deaf-primary-speaks",
    what: "a primary that hears nobody keeps sending heartbeats",
    objection: /no answer for over 2000 ms/,
    replicasMin: 3,
    overrides: { trials: [["primary", "deaf"]] },
    install({ replica }) {
      replica.progress["watchContact"] = () => {};
    },
  },
];
