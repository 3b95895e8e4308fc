/** Bugs of a replica that has forgotten its head or lost its file. */

import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

const trustHiddenHead: Canary = {
  name: "trust-hidden-head",
  what: "a replica takes part although damage may hide its head",
  replicasMin: 3,
  install({ replica }) {
    const joinCluster = replica.joinCluster.bind(replica);
    replica.joinCluster = () => joinCluster(false);
  },
};

const headFromOldMessage: Canary = {
  name: "head-from-old-message",
  what: "a replica with an uncertain head accepts a log of its own view that it has not asked for",
  objection: /for its head, but has acknowledged/,
  replicasMin: 3,
  install({ replica: { questions }, superblock }) {
    const mayTellHead = questions.mayTellHead.bind(questions);
    questions.mayTellHead = (words, view) => mayTellHead(words, view) || !superblock.recovering;
  },
};

const sameNonce: Canary = {
  name: "same-nonce",
  what: "every start asks with the same nonce, so an old answer counts",
  replicasMin: 3,
  overrides: directed.echoes,
  install({ replica }) {
    replica.questions["nonce"].fill(1);
  },
};

const rebuiltFromOldMessage: Canary = {
  name: "rebuilt-from-old-message",
  what: "a replacement accepts a log that was sent to the lost file",
  replicasMin: 3,
  install({ replica: { questions }, superblock }) {
    const isAnswer = questions.isAnswer.bind(questions);
    questions.isAnswer = (words) => superblock.recovering || isAnswer(words);
  },
};

function overlooking(name: string, which: string, opOf: (parts: ReplicaParts) => number): Canary {
  return {
    name,
    what: `a replacement votes without the prepare of ${which}`,
    replicasMin: 3,
    install(parts) {
      const { journal } = parts;
      const { viewChange } = parts.replica;
      const finish = viewChange["finishRecovery"].bind(viewChange);
      const hasPrepare = journal.hasPrepare.bind(journal);
      const lenient = (op: number): boolean => op === opOf(parts) || hasPrepare(op);
      viewChange["finishRecovery"] = () => replacing(journal, "hasPrepare", lenient, finish);
    },
  };
}

export const amnesiaCanaries: readonly Canary[] = [
  trustHiddenHead,
  headFromOldMessage,
  sameNonce,
  rebuiltFromOldMessage,
  overlooking("rebuilt-without-first", "its first op", ({ journal }) => journal.checkpointed + 1),
  {
    ...overlooking(
      "rebuilt-without-head",
      "its head",
      ({ replica }) => replica.viewChange["recoverTo"],
    ),
    objection: /regains its vote, but its disk lacks/,
  },
];
