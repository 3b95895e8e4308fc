/**
 * Rules of view changes, repair and recovery that are slightly wrong. Most of them harm nobody before a second
 * failure hits the right replica at the right time: the checkers of disks and messages (checkers/witness.ts) have to
 * find them without it.
 */
import type { Replica } from "../../../src/consensus/replica.ts";
import { Status } from "../../../src/consensus/replica-state.ts";
import { headerWords } from "../../../src/core/limits.ts";
import { u64ReadNumber, u128Equal } from "../../../src/core/u128.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { frame, prepareHeader } from "../../../src/wire/header.ts";
import { commitHeader } from "../../../src/wire/replica-headers.ts";
import type { Canary } from "./canary.ts";

/** Bypasses the assertions of `learnCommit`, which would fire even where the mistake changes nothing. */
function forceCommit(replica: Replica, op: number): void {
  replica["position"].commitMax = Math.max(replica.commitMax, op);
}

export const learnFromNewerView: Canary = {
  name: "learn-from-newer-view",
  what: "a commit number counts although it is of a newer view than the log",
  replicasMin: 3,
  install({ replica }) {
    const follower = replica.follower;
    const onCommit = follower.onCommit.bind(follower);
    follower.onCommit = (message) => {
      const { words } = message;
      if (words[frame.word.view]! > replica.view) {
        forceCommit(replica, u64ReadNumber(words, commitHeader.word.commit));
      }
      onCommit(message);
    };
  },
};

export const keepOneMore: Canary = {
  name: "keep-one-more",
  what: "a log that is taken over keeps the own op behind its end",
  replicasMin: 3,
  install({ replica, journal }) {
    const { viewChange } = replica;
    const adoptLog = viewChange["adoptLog"].bind(viewChange);
    const next = new Uint32Array(headerWords);
    viewChange["adoptLog"] = (op, words, at, count) => {
      const behind = op + 1;
      const known = behind > journal.checkpointed && journal.hasHeader(behind);
      if (known) {
        const from = journal.headerAt(behind);
        next.set(journal.headers.subarray(from, from + headerWords));
      }
      adoptLog(op, words, at, count);
      const parent = prepareHeader.word.parent;
      if (!known || !u128Equal(next, parent, replica.headChecksum, 0)) return;
      journal.installHeader(next, 0);
      replica["adoptHead"](behind, next, 0);
      replica.chain.reset();
    };
  },
};

export const joinBeforeDurable: Canary = {
  name: "join-before-durable",
  what: "a replica tells of its log for a new view, and makes that view durable afterwards",
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const persist = viewChange["persist"].bind(viewChange);
    viewChange["persist"] = () => {
      if (replica.logView < replica.view) viewChange["sendJoin"]();
      persist();
    };
  },
};

export const journalEarly: Canary = {
  name: "journal-early",
  what: "prepares of a new log are journaled before it is durable that it was taken over",
  replicasMin: 3,
  install({ replica }) {
    replica.repair["mayTake"] = () => replica.hasLog;
  },
};

export const ackInFlight: Canary = {
  name: "ack-in-flight",
  what: "a prepare that comes again is acknowledged while it is still being written",
  objection: /acknowledges op \d+ in view/,
  replicasMin: 3,
  install({ replica, journal }) {
    const follower = replica.follower;
    follower.onRepeated = (prepare) => {
      const op = headerOp(prepare.words, 0);
      if (!journal.hasHeader(op) || !replica.chain.trusts(op)) return;
      const at = journal.headerAt(op);
      if (!u128Equal(journal.headers, at, prepare.words, 0)) return;
      replica.peers.prepareOk(replica.primaryOf(replica.view), journal.headers, at);
    };
  },
};

export const countOwnEarly: Canary = {
  name: "count-own-early",
  what: "a primary counts its own copy while that is still being written",
  replicasMin: 3,
  install({ replica }) {
    const pipeline = replica.primary["pipeline"];
    const push = pipeline.push.bind(pipeline);
    pipeline.push = (op, words, at) => {
      const entry = push(op, words, at);
      entry.ackBits = 1 << replica.replica;
      return entry;
    };
  },
};

export const commitOverGap: Canary = {
  name: "commit-over-gap",
  what: "an op with a quorum is committed although one before it has none yet",
  replicasMin: 3,
  install({ replica }) {
    const { primary } = replica;
    const advanceCommit = primary["advanceCommit"].bind(primary);
    primary["advanceCommit"] = () => {
      const pipeline = primary["pipeline"];
      for (let index = pipeline.length - 1; index >= 0; index -= 1) {
        const { op, acks } = pipeline.at(index);
        if (acks < replica.quorums.replication) continue;
        forceCommit(replica, op - 1);
        break;
      }
      advanceCommit();
    };
  },
};

export const presentByHeader: Canary = {
  name: "present-by-header",
  what: "a replica tells a new primary that it has every prepare whose header it knows",
  replicasMin: 3,
  install({ replica, journal }) {
    const ownLog = replica.viewChange["ownLog"];
    const describe = ownLog.describe.bind(ownLog);
    ownLog.describe = (end) => {
      describe(end);
      for (let index = 0; index < end.headerCount; index += 1) {
        if (!journal.hasHeader(end.op - index)) continue;
        end.present |= 1 << index;
        end.nack &= ~(1 << index);
      }
    };
  },
};

export const ackFarAhead: Canary = {
  name: "ack-far-ahead",
  what: "a follower acknowledges ops however old its checkpoint is",
  replicasMin: 3,
  install({ replica }) {
    const follower = replica.follower;
    // A copy, because all parts share the options.
    const value = { ...follower["options"], checkpointInterval: 2 ** 40 };
    Object.defineProperty(follower, "options", { value });
  },
};

export const recordShortEnd: Canary = {
  name: "record-short-end",
  what: "the superblock records a log without its last header",
  replicasMin: 3,
  install({ superblock }) {
    const updateView = superblock.updateView.bind(superblock);
    superblock.updateView = (view, logView, commitMax, headers, count, onDone) => {
      if (count < 2) updateView(view, logView, commitMax, headers, count, onDone);
      else {
        const rest = headers.subarray(headerWords);
        updateView(view, logView, commitMax, rest, count - 1, onDone);
      }
    };
  },
};

export const beginWithOldLog: Canary = {
  name: "begin-with-old-log",
  what: "a follower begins to acknowledge in a new view before it is durable that it has its log",
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const persist = viewChange["persist"].bind(viewChange);
    viewChange["persist"] = () => {
      persist();
      const taken = replica.status === Status.viewChange && replica.logView === replica.view;
      if (taken && !replica.isPrimary) viewChange["beginAsFollower"]();
    };
  },
};

export const leadBeforeDurable: Canary = {
  name: "lead-before-durable",
  what: "a new primary begins its view before it is durable that it has the log",
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const persist = viewChange["persist"].bind(viewChange);
    viewChange["persist"] = () => {
      persist();
      const chosen = replica.status === Status.viewChange && replica.logView === replica.view;
      if (chosen && replica.isPrimary) replica.takingOver.start();
    };
  },
};

export const viewRuleCanaries: readonly Canary[] = [
  learnFromNewerView,
  keepOneMore,
  joinBeforeDurable,
  journalEarly,
  ackInFlight,
  countOwnEarly,
  commitOverGap,
  presentByHeader,
  ackFarAhead,
  recordShortEnd,
  beginWithOldLog,
  leadBeforeDurable,
];
