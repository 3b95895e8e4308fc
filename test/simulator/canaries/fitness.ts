/** Mistakes about sick machines. They lose nothing, so only the trials find them (trials.ts). */
import { combined } from "../trial-plans.ts";
import type { Canary } from "./canary.ts";

export const fitnessCanaries: readonly Canary[] = [
  {
    name: "never-gives-way",
    what: "a primary stays, however slow its disk is",
    objection: /with a sick primary/,
    replicasMin: 3,
    overrides: { trials: [["primary", "slow disk"]] },
    install({ replica }) {
      replica.leadership["giveWay"] = () => {};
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
      viewChange.patience["timeSteps"] = () => {};
    },
  },
  {
    name: "stall-never-forgotten",
    what: "a replica allows for its slowest steps until the election ends, even for a primary that is down",
    objection: /no answer for over 5000 ms|have not served/,
    replicasMin: 3,
    overrides: { trials: [combined], replicas: 3 },
    install({ replica: { viewChange, watch } }) {
      viewChange.patience["probe"] = () => {};
      watch.isAbsent = () => false;
    },
  },
  {
    name: "laggard-keeps-view",
    what: "a new primary with an open state keeps its view however slowly it catches up",
    objection: /no answer for over 5000 ms|have not served/,
    replicasMin: 3,
    overrides: { trials: [combined], replicas: 3 },
    install({ replica }) {
      const { leadership } = replica;
      const fitter = leadership["fitter"].bind(leadership);
      leadership["fitter"] = (handicap) =>
        replica.isNormalPrimary || !replica.stateOpen ? fitter(handicap) : 0;
    },
  },
  {
    name: "hung-io-unseen",
    what: "a replica notices a disk that waits only if no operation ends",
    objection: /with a sick primary/,
    replicasMin: 3,
    overrides: { trials: [["primary", "hung I/O"]] },
    install({ replica: { fitness } }) {
      Object.assign(fitness["options"], { ioAgeMs: () => 0 });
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
