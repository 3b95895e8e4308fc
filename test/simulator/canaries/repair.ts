/** Bugs in acknowledgements and log repair: an op has fewer durable copies than the cluster believes. */
import { headerOp } from "../../../src/wal/headers.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

const ackAdoptedHeaders: Canary = {
  name: "ack-adopted-headers",
  what: "a follower acknowledges adopted headers without their prepares",
  replicasMin: 3,
  install({ replica, journal }) {
    const { follower } = replica;
    const acknowledge = follower.acknowledgeUncommitted.bind(follower);
    follower.acknowledgeUncommitted = () =>
      replacing(journal, "hasPrepare", journal.hasHeader, acknowledge);
  },
};

const keepOldAcks: Canary = {
  name: "keep-old-acks",
  what: "pipeline entries keep their acknowledgements across views",
  replicasMin: 3,
  install({ replica }) {
    const pipeline = replica.primary["pipeline"];
    const clear = pipeline.clear.bind(pipeline);
    const push = pipeline.push.bind(pipeline);
    // As if entries were reset on execution instead of on reuse.
    const leftOver = new Map<object, number>();
    pipeline.clear = () => {
      for (let index = 0; index < pipeline.length; index += 1) {
        leftOver.set(pipeline.at(index), pipeline.at(index).ackBits);
      }
      clear();
    };
    pipeline.push = (op, words, at) => {
      const entry = push(op, words, at);
      entry.ackBits = leftOver.get(entry) ?? 0;
      leftOver.delete(entry);
      return entry;
    };
  },
};

const replacedStaysClean: Canary = {
  name: "replaced-stays-clean",
  what: "replacing an op's header leaves its old prepare marked as present",
  replicasMin: 3,
  install({ journal }) {
    const installHeader = journal.installHeader.bind(journal);
    journal.installHeader = (words, at) => {
      const op = headerOp(words, at);
      const present = journal.hasPrepare(op);
      installHeader(words, at);
      if (present) journal["dirty"][op % journal.slotCount] = 0;
    };
  },
};

const askOnce: Canary = {
  name: "ask-once",
  what: "an unanswered request for a prepare never expires",
  replicasMin: 3,
  install({ replica }) {
    const { repair } = replica;
    const expire = repair["expire"].bind(repair);
    repair["expire"] = () => {
      repair["wantedUntil"].fill(Number.POSITIVE_INFINITY);
      expire();
    };
  },
};

const skipExecutedRepair: Canary = {
  name: "skip-executed-repair",
  what: "lost prepares of executed ops are not repaired",
  objection: /has asked for none/,
  replicasMin: 3,
  install({ replica }) {
    const { repair } = replica;
    const ask = repair["ask"].bind(repair);
    repair["ask"] = (op) => op > replica.commitMin && ask(op);
  },
};

export const repairCanaries: readonly Canary[] = [
  ackAdoptedHeaders,
  keepOldAcks,
  replacedStaysClean,
  askOnce,
  skipExecutedRepair,
];
