/** Mistakes in reads that skip the log. Each lets a client see an older state than one that was seen before. */
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

export const readCanaries: readonly Canary[] = [
  {
    name: "read-unconfirmed-view",
    what: "a primary answers reads without asking whether its view still stands",
    objection: /is a stale read/,
    replicasMin: 3,
    overrides: directed.staleReads,
    install({ replica }) {
      Object.defineProperty(replica.readIndex, "hasQuorum", { value: true });
    },
  },
  {
    name: "read-index-too-low",
    what: "a new primary answers reads before it has committed the log that its view began with",
    objection: /is a stale read/,
    replicasMin: 3,
    overrides: directed.staleReads,
    install({ replica }) {
      const { primary } = replica;
      const begin = primary.begin.bind(primary);
      primary.begin = () => {
        begin();
        primary["readFloor"] = 0;
      };
    },
  },
  {
    name: "read-before-execution",
    what: "a follower answers a read before it has executed the op of its index",
    objection: /is a stale read/,
    replicasMin: 3,
    install({ replica }) {
      const { reads } = replica;
      const onIndex = reads.onIndex.bind(reads);
      reads.onIndex = (round, op) => onIndex(round, replica.isPrimary ? op : 0);
    },
  },
];
