/**
 * Bugs in what a replica believes about the end of a log: its own after a restart, damage, a state sync or the loss of
 * its file, and those of others in a view change. Most stay hidden until a second failure makes the cluster depend on
 * that belief.
 */
import type { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { pipelinePrepareMax } from "../../../src/core/limits.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { viewBodyHeaderAt } from "../../../src/wire/replica-messages.ts";
import { type Canary, inJournal } from "./canary.ts";

/** The journal's mark for a slot without an op. */
const noOp = -1;

/**
 * A follower acknowledges ops after a view change and restarts with the shorter log that it adopted. If the primary
 * fails before the follower has caught up, that log counts as a nack, and the next view drops committed ops.
 */
const staleIncludesLogView = inJournal(
  "stale-includes-log-view",
  "restart removes ops above the recorded head even if they were prepared in the log view",
  (journal) => {
    const removeCutOff = journal.removeCutOff.bind(journal);
    journal.removeCutOff = (log) => {
      removeCutOff(log);
      const head = headerOp(log.viewHeaders, 0);
      const ops = journal["ops"];
      for (const [slot, op] of ops.entries()) if (op > head) ops[slot] = noOp;
    };
  },
);

/**
 * The last prepare that a follower acknowledged rots, so it restarts with a log that ends one op earlier. If the
 * primary is down, that log and the log of a replica that never had the op form a nack quorum.
 */
const forgetDamagedHeader = inJournal(
  "forget-damaged-header",
  "recovery forgets the header of a damaged prepare",
  (journal) => {
    const load = journal["load"].bind(journal);
    journal["load"] = (recovery) => {
      load(recovery);
      for (const [slot, op] of recovery.faultyOps.entries()) {
        if (op !== noOp) journal["ops"][slot] = noOp;
      }
    };
  },
);

/**
 * A prepare rots while its replica runs, and is never repaired. A follower that has yet to execute it stays stuck until
 * a later checkpoint, and the op is lost when its other copy fails.
 */
const damagedStaysClean: Canary = {
  name: "damaged-stays-clean",
  what: "a prepare that a read finds damaged stays marked as present",
  objection: /has just found its prepare damaged/,
  replicasMin: 3,
  install({ journal }) {
    const lose = journal["lose"].bind(journal);
    journal["lose"] = (op) => {
      const slot = op % journal.slotCount;
      const dirty = journal["dirty"][slot]!;
      lose(op);
      journal["dirty"][slot] = dirty;
    };
  },
};

/**
 * A view change replaces an op while a slow disk is still writing its old prepare. The follower then acknowledges the
 * new prepare without having it, and the op commits with the primary's copy alone.
 */
const lateWriteCleans: Canary = {
  name: "late-write-cleans",
  what: "a finished write marks its op as present although the header was replaced meanwhile",
  replicasMin: 3,
  hasOwnTest: true,
  install({ journal }) {
    const onWritten = journal["onWritten"].bind(journal);
    journal["onWritten"] = (buffer, onDurable) => {
      const op = headerOp(buffer.words, 0);
      if (journal.hasHeader(op)) {
        const slot = op % journal.slotCount;
        journal["dirty"][slot] = 0;
        journal["faultyOps"][slot] = noOp;
      }
      onWritten(buffer, onDurable);
    };
  },
};

/**
 * A replica syncs into a newer view and reopens with that log view but without the end of its log. If the primary then
 * fails, this short log outranks the complete log of a replica from the view before, and committed ops are dropped.
 */
const syncKeepsOldHeaders: Canary = {
  name: "sync-keeps-old-headers",
  what: "a state sync records the new log view with the headers of the old log",
  objection: /but that view began with head/,
  replicasMin: 3,
  install({ superblock }) {
    const updateSync = superblock.updateSync.bind(superblock);
    superblock.updateSync = (state, at, view, logView, commitMax, _headers, _count, onDone) => {
      const { viewHeaders, viewHeaderCount } = superblock;
      updateSync(state, at, view, logView, commitMax, viewHeaders, viewHeaderCount, onDone);
    };
  },
};

/**
 * A replica crashes in a view change and needs a newer checkpoint to open. It then takes its old log for that of the
 * view it had entered, and the next view change prefers it to a log with more committed ops.
 */
const syncClaimsLogView: Canary = {
  name: "sync-claims-log-view",
  what: "an opening replica that moves to a newer checkpoint records its view as its log view",
  replicasMin: 3,
  hasOwnTest: true,
  install({ superblock }) {
    const updateSync = superblock.updateSync.bind(superblock);
    superblock.updateSync = (state, at, view, _logView, ...rest) =>
      updateSync(state, at, view, view, ...rest);
  },
};

/**
 * The last op was committed by the primary and the lost file. The replacement regains its vote without that prepare,
 * the primary fails, and the replacement and the third replica nack the op.
 */
const rebuiltOneShort: Canary = {
  name: "rebuilt-one-short",
  what: "a replacement votes without the last op that its lost file can have acknowledged",
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const finish = viewChange["finishRecovery"].bind(viewChange);
    viewChange["finishRecovery"] = () => {
      const recoverTo = viewChange["recoverTo"];
      if (recoverTo > 0) viewChange["recoverTo"] = recoverTo - 1;
      finish();
      viewChange["recoverTo"] = recoverTo;
    };
  },
};

/**
 * Two replicas commit ops in a new view while the old primary is cut off, and one of them loses its file. The
 * replacement rebuilds from the old primary, and those two commit other ops under the same numbers.
 */
const rebuiltFromOldView: Canary = {
  name: "rebuilt-from-old-view",
  what: "a replacement follows the first primary that answers, without ruling out newer views",
  objection: /ruled out a newer one/,
  replicasMin: 3,
  install({ replica }) {
    replica.watch.nothingAfter = () => true;
  },
};

/** Changes each offered log for the duration of a decision. */
function misreading(
  name: string,
  what: string,
  misread: (end: LogEnd, canonical: boolean) => void,
): Canary {
  return {
    name,
    what,
    replicasMin: 3,
    install({ replica }) {
      const log = replica.viewChange["newLog"];
      const decide = log.decide.bind(log);
      log.decide = (ends, nackQuorum) => {
        const known = ends.filter((end) => end.known);
        const offered = known.map(({ commitMax, nack, present }) => ({ commitMax, nack, present }));
        const logView = Math.max(...known.map((end) => end.logView));
        for (const end of known) misread(end, end.logView === logView);
        const decision = decide(ends, nackQuorum);
        for (const [index, end] of known.entries()) Object.assign(end, offered[index]);
        return decision;
      };
    },
  };
}

/**
 * A primary fails with a full pipeline, and only the next primary holds the oldest op in it. That replica executes the
 * op without a quorum and fails too, and the others begin a view without the op.
 */
const pipelineOneShort: Canary = {
  ...misreading(
    "pipeline-one-short",
    "a new primary takes the oldest op of a full pipeline for committed",
    (end, canonical) => {
      if (canonical) end.commitMax = Math.max(end.commitMax, end.op - pipelinePrepareMax + 1);
    },
  ),
  // Reads take no place in the pipeline, so only busy clients fill it.
  objection: /and no primary does/,
  overrides: { outages: 6 },
};

/**
 * Replicas 0 and 2 commit an op and replica 0 fails. Replica 1 adopts the op's header, but its view ends before it has
 * the prepare, so in the next view its true nack and the false one of replica 2 drop the op.
 */
const olderLogNacks: Canary = {
  ...misreading(
    "older-log-nacks",
    "a log from an older view counts as a nack even where it holds the same prepare",
    (end, canonical) => {
      if (canonical) return;
      for (let index = 0; index < end.headerCount; index += 1) {
        if (end.headerAt(end.op - index) !== -1) end.nack |= 1 << index;
      }
      // A copy that counted would outrank the nack.
      end.present = 0;
    },
  ),
  objection: /it may be committed/,
};

/**
 * A `view` message is delayed, or comes from a lagging follower, and ends before an op that the receiver has
 * acknowledged. The receiver forgets that op, and if the primary fails now, the next view drops it.
 */
const lateViewShortens: Canary = {
  name: "late-view-shortens",
  what: "a follower takes the head of a view message of its own view even if that is lower",
  replicasMin: 3,
  install({ replica, journal }) {
    const { viewChange } = replica;
    const extendLog = viewChange["extendLog"].bind(viewChange);
    viewChange["extendLog"] = (message, op, commitMax, passedOn) => {
      if (op < replica.op && op >= replica.commitMin) {
        const at = viewBodyHeaderAt(0);
        journal.removeAbove(op);
        if (op > journal.checkpointed) journal.installHeader(message.words, at);
        replica["adoptHead"](op, message.words, at);
        replica.chain.reset();
      }
      extendLog(message, op, commitMax, passedOn);
    };
  },
};

export const logEndCanaries: readonly Canary[] = [
  staleIncludesLogView,
  forgetDamagedHeader,
  damagedStaysClean,
  lateWriteCleans,
  syncKeepsOldHeaders,
  syncClaimsLogView,
  rebuiltOneShort,
  rebuiltFromOldView,
  pipelineOneShort,
  olderLogNacks,
  lateViewShortens,
];
