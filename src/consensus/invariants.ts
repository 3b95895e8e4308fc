/**
 * Relations between view, log, commit numbers, checkpoint and role that hold between any two calls of a
 * replica. A broken one means that the replica may soon lose or deny what it acknowledged, long before a
 * client could notice. Nothing is changed, and nothing allocated unless a relation is broken, so that the
 * check may run after every message.
 */
import { pipelinePrepareMax } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { frame } from "../wire/header.ts";
import type { HeaderChain } from "./log/header-chain.ts";
import { type ReplicaState, Status } from "./replica-state.ts";

/** @returns What is wrong, in one clause; null: nothing. */
export function brokenInvariant(state: ReplicaState, chain: HeaderChain): string | null {
  // While it opens, the parts are not of one moment; once stopped, it says and does nothing more.
  if (state.status === Status.recovering || state.status === Status.stopped) return null;
  return brokenLog(state) ?? brokenHeaders(state, chain) ?? brokenView(state) ?? brokenRole(state);
}

/** checkpoint ≤ executed ≤ committed, executed ≤ head ≤ what the journal has room for. */
function brokenLog(state: ReplicaState): string | null {
  const { op, commitMin, commitMax, journal } = state;
  const { checkpointOp } = state.superblock;
  if (commitMin > commitMax) {
    return `op ${commitMin} was executed, and only op ${commitMax} is known to be committed`;
  }
  if (commitMin > op) return `the log ends at op ${op}, and op ${commitMin} was executed`;
  if (checkpointOp > commitMin) {
    return `the checkpoint covers op ${checkpointOp}, and only op ${commitMin} was executed`;
  }
  if (journal.checkpointed > checkpointOp) {
    return `the journal gives up ops to ${journal.checkpointed}, and the durable checkpoint covers ${checkpointOp}`;
  }
  if (op > journal.opMax) {
    return `the log ends at op ${op}, and the journal has room to op ${journal.opMax}`;
  }
  return null;
}

/** The journal's table ends with the head, and has the op that was executed. */
function brokenHeaders(state: ReplicaState, chain: HeaderChain): string | null {
  const { op, commitMin, journal, headChecksum, executedChecksum } = state;
  const { checkpointOp } = state.superblock;
  if (chain.next > op) return `headers are connected from op ${chain.next}, above the head ${op}`;
  if (journal.hasHeader(op + 1))
    return `the log ends at op ${op}, and the journal has the next one`;
  if (op > checkpointOp) {
    if (!journal.hasHeader(op)) return `the header of the head, op ${op}, is unknown`;
    if (!u128Equal(journal.headers, journal.headerAt(op) + frame.word.checksum, headChecksum, 0)) {
      return `the head, op ${op}, is another one in the journal`;
    }
  }
  if (commitMin <= checkpointOp || !chain.trusts(commitMin)) return null;
  const at = journal.headerAt(commitMin) + frame.word.checksum;
  if (u128Equal(journal.headers, at, executedChecksum, 0)) return null;
  return `op ${commitMin} was executed, and the log has another one there`;
}

/** Views rise in memory first; a replica in normal status has the log of its view, durably. */
function brokenView(state: ReplicaState): string | null {
  const { view, logView, status, superblock } = state;
  if (logView > view) return `the log is of view ${logView}, and the replica in view ${view}`;
  if (superblock.view > view) {
    return `view ${superblock.view} is durable, and the replica in view ${view}`;
  }
  if (superblock.logView > logView) {
    return `the log of view ${superblock.logView} is durable, and the replica has that of ${logView}`;
  }
  if (status !== Status.normal) return null;
  if (logView < view) return `normal in view ${view} with the log of view ${logView}`;
  if (!state.viewDurable) {
    return `normal in view ${view}, and view ${superblock.view} with the log of ${superblock.logView} is durable`;
  }
  return null;
}

function brokenRole(state: ReplicaState): string | null {
  const { op, commitMin, commitMax, view, status } = state;
  if (status !== Status.normal) {
    if (state.replicaCount === 1) return "a cluster of one left its view";
    if (status === Status.viewChange && state.isStandby && state.logView < view) {
      return `a standby went to view ${view} without its log`;
    }
    return null;
  }
  if (!state.isPrimary) return null;
  if (!state.stateOpen) return `primary of view ${view} without the checkpoint's state`;
  if (state.superblock.recovering) return `primary of view ${view} in place of a lost file`;
  if (commitMax > op) return `primary whose log ends at op ${op}, and op ${commitMax} is committed`;
  if (op > commitMin + pipelinePrepareMax) {
    return `primary that numbered op ${op}, and executed only op ${commitMin}`;
  }
  return null;
}
