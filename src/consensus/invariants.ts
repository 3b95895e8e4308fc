/**
 * Relations that hold between any two events of a replica. A broken one means that the replica may soon lose or deny
 * what it acknowledged, long before a client could notice. All checks take constant time, change nothing, and allocate
 * only when they fail.
 *
 * - Local invariants hold whatever peers send: `brokenLocalInvariant`, and `assertInvariants` of each part. Production
 *   checks them on every tick.
 * - `brokenInvariant` adds those that assume correct peers with the same history. Only tests check them, because a
 *   message must not be able to fail an assertion.
 */
import { pipelinePrepareMax } from "../core/limits.ts";
import { u128Equal } from "../core/u128.ts";
import { frame } from "../wire/header.ts";
import type { HeaderChain } from "./log/header-chain.ts";
import { type ReplicaState, Status } from "./replica-state.ts";

/** @returns What is wrong, in one clause; null: nothing. */
export function brokenInvariant(state: ReplicaState, chain: HeaderChain): string | null {
  if (!isRunning(state)) return null;
  const { op, commitMin } = state;
  if (commitMin > op) return `the log ends at op ${op}, and op ${commitMin} was executed`;
  return brokenLocalInvariant(state) ?? brokenHeaders(state, chain) ?? brokenRole(state);
}

/** For a running replica. Returns what is wrong, or null. */
export function brokenLocalInvariant(state: ReplicaState): string | null {
  return brokenLog(state) ?? brokenView(state);
}

/** Most invariants apply only now: the parts open one after another, and a stop can interrupt any step. */
export function isRunning({ status }: ReplicaState): boolean {
  return status !== Status.recovering && status !== Status.stopped;
}

/** checkpoint ≤ executed ≤ committed, and the log fits the journal. */
function brokenLog(state: ReplicaState): string | null {
  const { op, commitMin, commitMax, journal } = state;
  const { checkpointOp } = state.superblock;
  if (commitMin > commitMax) {
    return `op ${commitMin} was executed, and only op ${commitMax} is known to be committed`;
  }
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
      return `the head, op ${op}, differs from the journal's`;
    }
  }
  if (commitMin <= checkpointOp || !chain.trusts(commitMin)) return null;
  const at = journal.headerAt(commitMin) + frame.word.checksum;
  if (u128Equal(journal.headers, at, executedChecksum, 0)) return null;
  return `op ${commitMin} was executed, but the log holds a different prepare`;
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
