/**
 * Ways to lose an acknowledged write, or to stop for good, that releases up to 0.3.0 had. Each canary takes one fix out.
 * None does harm without further faults, so the checks of states have to find them (checkers/durable-states.ts).
 */
import type { OwnLog } from "../../../src/consensus/log/own-log.ts";
import { Status } from "../../../src/consensus/replica-state.ts";
import { headerWords, pipelinePrepareMax } from "../../../src/core/limits.ts";
import { u64Compare } from "../../../src/core/u128.ts";
import type { IoBuffer } from "../../../src/io/io.ts";
import { headersPerSector } from "../../../src/wal/data-file.ts";
import { copyHeader, Fault, headerOp, headerView } from "../../../src/wal/headers.ts";
import { JournalScan, type Recovery } from "../../../src/wal/journal-scan.ts";
import { Decision } from "../../../src/wal/slot-state.ts";
import { type Canary, inChoice, inJournal, later } from "./canary.ts";

/** The journal's mark for a slot without an op. */
const noOp = -1;

// ── A nack needs proof ─────────────────────────────────────────────────────────────────────────

const ackBeforeHeader: Canary = {
  name: "ack-before-header",
  what: "a cluster member acknowledges a prepare before its redundant header is durable",
  objection: /before its redundant header is durable/,
  replicasMin: 2,
  install({ journal }) {
    const writes = journal["writes"];
    const options = writes["options"];
    const { onWritten } = options;
    const reported = (): void => {};
    const onPrepareWritten = writes["onPrepareWritten"].bind(writes);
    writes["onPrepareWritten"] = (write, result) => {
      onPrepareWritten(write, result);
      const { buffer, onDurable } = write;
      if (writes["failed"] || writes["single"]) return;
      write.onDurable = reported;
      onWritten(buffer!, onDurable!);
    };
    const once: typeof onWritten = (buffer, onDurable) => {
      if (onDurable !== reported) onWritten(buffer, onDurable);
    };
    Object.assign(options, { onWritten: once });
  },
};

const headerBesidePrepare: Canary = {
  name: "header-beside-prepare",
  what: "a prepare is written while its header sector is being written",
  objection: /at the same time/,
  replicasMin: 2,
  install({ journal }) {
    const writes = journal["writes"];
    writes.holds = () => false;
    // The assertion shares the bug, so that a checker has to find it.
    writes.headerRing.isBusy = () => false;
  },
};

/** Changes what recovery has concluded, before the journal and the replica see it. */
function concluding(name: string, what: string, change: (recovery: Recovery) => void): Canary {
  return inJournal(name, what, (journal) => {
    rememberScans();
    const load = journal["load"].bind(journal);
    journal["load"] = (recovery) => {
      change(recovery);
      load(recovery);
    };
  });
}

/** By their ring, which a recovery shares with its scan. */
let scans: WeakMap<IoBuffer, JournalScan> | null = null;

function rememberScans(): void {
  if (scans !== null) return;
  scans = new WeakMap();
  const { checkRing } = JournalScan.prototype;
  JournalScan.prototype.checkRing = function (slot) {
    if (slot === 0) scans!.set(this.ring, this);
    checkRing.call(this, slot);
  };
}

function hidesOpAbove({ decisions, faultyOps }: Recovery, head: number): boolean {
  return faultyOps.some((op, slot) => decisions[slot] === Decision.unknown && op > head);
}

const badSlotIsTorn: Canary = {
  ...concluding(
    "bad-slot-is-torn",
    "near the head, a bad prepare under a wholly bad header sector counts as a torn write",
    (recovery) => {
      const { decisions, faultyOps, opHead, commitKnown, ring } = recovery;
      const { ringFaults } = scans!.get(ring)!;
      for (const [slot, op] of faultyOps.entries()) {
        const first = slot - (slot % headersPerSector);
        const sector = ringFaults.subarray(first, first + headersPerSector);
        if (decisions[slot] !== Decision.unknown || sector.includes(Fault.none)) continue;
        if (op > commitKnown && Math.abs(op - opHead) <= pipelinePrepareMax) faultyOps[slot] = noOp;
      }
      recovery.headUncertain = hidesOpAbove(recovery, opHead);
    },
  ),
  objection: /went bad now it nacks the op/,
};

const truncatedIsHead: Canary = {
  ...concluding(
    "truncated-is-head",
    "damage beneath a truncated prepare does not make the head uncertain",
    (recovery) => {
      recovery.headUncertain = hidesOpAbove(recovery, Math.max(recovery.opHead, ...recovery.ops));
    },
  ),
  objection: /went bad now it is certain that its log ends/,
};

const higherViewWins = concluding(
  "higher-view-wins",
  "a prepare of a higher view than its redundant header counts as the later write",
  ({ decisions, faultyOps, headers, ring }) => {
    const { prepares, prepareFaults } = scans!.get(ring)!;
    for (const [slot, op] of faultyOps.entries()) {
      const at = slot * headerWords;
      if (decisions[slot] !== Decision.lost || prepareFaults[slot] !== Fault.none) continue;
      if (headerOp(prepares.words, at) !== op) continue;
      if (headerView(prepares.words, at) <= headerView(ring.words, at)) continue;
      copyHeader(headers, at, prepares.words, at);
      copyHeader(ring.words, at, prepares.words, at);
      faultyOps[slot] = noOp;
    }
  },
);

const nackOutranksCopy: Canary = {
  ...inChoice(
    "nack-outranks-copy",
    "a nack quorum drops an op although a replica offers an intact copy",
    (log) => {
      const decide = log.decide.bind(log);
      const isHeld = log["isHeld"].bind(log);
      log.decide = (ends, nackQuorum) => {
        const logView = Math.max(...ends.map((end) => (end.known ? end.logView : 0)));
        log["isHeld"] = (_, op) =>
          log["countNacks"](ends, logView, op) < nackQuorum && isHeld(ends, op);
        return decide(ends, nackQuorum);
      };
    },
  ),
  objection: /offers intact/,
};

const stopRecordsNothing: Canary = {
  name: "stop-records-nothing",
  what: "a single server does not record its head at a clean stop",
  objection: /after this clean stop/,
  replicasMin: 1,
  overrides: { replicas: 1 },
  install({ replica, superblock }, context) {
    const updateView = superblock.updateView.bind(superblock);
    superblock.updateView = (...update) => {
      if (replica.status === Status.stopped) later(context, update[5]);
      else updateView(...update);
    };
  },
};

// ── A header belongs to one log ────────────────────────────────────────────────────────────────

function trustTable(ownLog: OwnLog): void {
  ownLog["belongs"] = () => true;
}

const reportStaleHeader: Canary = {
  name: "report-stale-header",
  what: "a header that an earlier view left in the journal is reported as part of the log",
  replicasMin: 3,
  hasOwnTest: true,
  recovery: { ownLog: trustTable },
  install: ({ replica }) => trustTable(replica.viewChange["ownLog"]),
};

// ── A replica without a vote keeps its promises ────────────────────────────────────────────────

const syncSkipsVote: Canary = {
  name: "sync-skips-vote",
  what: "a syncing replica stays out of the cluster until it has all blocks",
  objection: /because it is syncing/,
  replicasMin: 3,
  install({ replica }) {
    const joinEarly = replica["joinEarly"].bind(replica);
    replica["joinEarly"] = () => {
      if (replica.fetching === null) joinEarly();
    };
  },
};

const syncAcksAhead: Canary = {
  name: "sync-acks-ahead",
  what: "a syncing replica acknowledges as far as if its checkpoint were complete",
  objection: /while it syncs/,
  replicasMin: 3,
  install({ replica, superblock }) {
    const get = (): number =>
      superblock.checkpointOp + 2 * superblock.formatOptions.checkpointInterval;
    Object.defineProperty(replica.follower, "opAcknowledgedMax", { get });
  },
};

const syncUnguarded: Canary = {
  name: "sync-unguarded",
  what: "a stuck replica gives up its checkpoint although the cluster may depend on it",
  replicasMin: 3,
  hasOwnTest: true,
  install({ replica }) {
    replica.stateSync["mustKeepCheckpoint"] = () => false;
  },
};

const votelessNotAsked: Canary = {
  name: "voteless-not-asked",
  what: "a new primary waits for an op without asking the peers that have reported no log",
  objection: /but has not asked/,
  replicasMin: 3,
  install({ replica }) {
    replica.viewChange["askForMissing"] = () => {};
  },
};

// ── Messages belong to one file and one start ──────────────────────────────────────────────────

const rebuiltInSameView: Canary = {
  name: "rebuilt-in-same-view",
  what: "a replacement that all peers have answered votes without a new view",
  objection: /its lost file had entered/,
  replicasMin: 3,
  install({ replica: { watch, replicaCount } }) {
    const nothingAfter = watch.nothingAfter.bind(watch);
    watch.nothingAfter = (view) => {
      const heard = watch["views"].filter((each) => each !== -1);
      const all = heard.length === replicaCount - 1;
      return nothingAfter(view) || (all && view >= Math.max(...heard));
    };
  },
};

const oldPongCounts: Canary = {
  name: "old-pong-counts",
  what: "only the monotonic clock, which restarts at boot, tells a pong of an earlier start",
  objection: /a pong to an earlier start/,
  replicasMin: 3,
  install({ replica }) {
    const stamps = replica.watch["stamps"];
    const openedAt = stamps["openedAt"];
    stamps["offset"].fill(0);
    stamps.sentAt = (words, at) => {
      const isOld = u64Compare(words[at]!, words[at + 1]!, openedAt[0]!, openedAt[1]!) < 0;
      return isOld ? null : words.slice(at, at + 2);
    };
  },
};

export const promiseCanaries: readonly Canary[] = [
  ackBeforeHeader,
  headerBesidePrepare,
  badSlotIsTorn,
  truncatedIsHead,
  { ...higherViewWins, hasOwnTest: true },
  nackOutranksCopy,
  stopRecordsNothing,
  reportStaleHeader,
  syncSkipsVote,
  syncAcksAhead,
  syncUnguarded,
  votelessNotAsked,
  rebuiltInSameView,
  oldPongCounts,
];
