/**
 * Moves the primary from outside: finds it, asks it to hand over, and waits for the result.
 *
 * Invariant: success means that the wanted replica, or else another than the old primary, has said that it leads and
 * is ready, and that a quorum follows it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { UserError } from "../../core/user-error.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import type { HandoverRequest } from "../../wire/status-message.ts";
import { clusterSize, type ReplicaAnswer } from "./cluster-status.ts";
import { asksSome, judge } from "./judge.ts";

type Ask = (
  addresses: readonly SocketAddress[],
  request: HandoverRequest | null,
) => Promise<readonly ReplicaAnswer[]>;

/** A replica that has just started needs a moment to report to its primary. An election on slow disks needs longer. */
const patienceDefault = { beginMs: 3000, endMs: 30_000, retryMs: 50 };

const look = "run 'pacioli status' with the same options";

interface Leader {
  readonly replica: number;
  readonly view: number;
  /** Its position among the addresses. */
  readonly at: number;
}

/** @param wanted - Default: the primary chooses. */
export async function switchOver(
  addresses: readonly SocketAddress[],
  ask: Ask,
  wanted: number | undefined,
  { beginMs, endMs, retryMs } = patienceDefault,
): Promise<{ readonly from: number; readonly to: number; readonly view: number }> {
  /** Null if nothing is found in time. */
  async function within<T>(ms: number, find: () => Promise<T | null>): Promise<T | null> {
    const untilMs = performance.now() + ms;
    for (;;) {
      const found = await find();
      if (found !== null || performance.now() >= untilMs) return found;
      await sleep(retryMs);
    }
  }

  const old = await within(beginMs, async () => {
    const replies = await ask(addresses, null);
    checkCluster(replies, wanted);
    return readyLeader(replies);
  });
  if (old === null) throw new UserError(`no primary is ready, so none can hand over; ${look}.`);
  if (old.replica === wanted) return { from: wanted, to: wanted, view: old.view };

  const request = { view: old.view, successor: wanted ?? -1 };
  const begun = await within(beginMs, async () => {
    const [reply] = await ask([addresses[old.at]!], request);
    return hasBegun(reply!, old) || null;
  });
  if (begun === null) {
    const { replicas } = judge(await ask(addresses, null));
    const full = replicas.find(
      ({ replica, health }) =>
        health === "disk_full" && replica !== old.replica && replica === (wanted ?? replica),
    );
    if (full !== undefined) {
      throw new UserError(
        `the disk of replica ${full.replica} is full, so it cannot take over; free some space there first.`,
      );
    }
    const who = wanted === undefined ? "no follower is" : `replica ${wanted} is not`;
    throw new UserError(
      `${who} ready to take over: it must be up to date, reach a quorum and agree on the time; ${look}.`,
    );
  }

  const next = await within(endMs, async () => {
    const leader = readyLeader(await ask(addresses, null));
    return leader !== null && leader.view > old.view ? leader : null;
  });
  if (next === null) throw new UserError(`no new primary has become ready; ${look}.`);
  if (next.replica === old.replica || next.replica !== (wanted ?? next.replica)) {
    throw new UserError(`the election has made replica ${next.replica} the primary; ${look}.`);
  }
  return { from: old.replica, to: next.replica, view: next.view };
}

function checkCluster(replies: readonly ReplicaAnswer[], wanted: number | undefined): void {
  const unsupported = replies.find((reply) => reply.unsupported);
  if (unsupported) throw new UserError(`${unsupported.address} ${unsupported.trouble}.`);
  if (replies.every(({ answer, report }) => answer === null && report === undefined)) {
    const { address, reason } = judge(replies).replicas[0]!;
    throw new UserError(`no replica answers (${address}: ${reason}); check the options.`);
  }
  const size = clusterSize(replies);
  if (size === 1) throw new UserError("a single server has no other replica to hand over to.");
  if (asksSome(replies)) {
    throw new UserError(`the cluster has ${size} replicas; give all their addresses.`);
  }
  if (wanted !== undefined && wanted >= size) {
    throw new UserError(`--to: the cluster has ${size} replicas; name one from 0 to ${size - 1}.`);
  }
}

/** A primary whose disk is full still serves, and can hand over. */
function readyLeader(replies: readonly ReplicaAnswer[]): Leader | null {
  const { leader, replicas } = judge(replies);
  if (leader === null) return null;
  const at = replicas.findIndex(({ replica }) => replica === leader.replica);
  const { role, view, health } = replicas[at]!;
  const serves = health === "ready" || health === "disk_full" || health === "unknown";
  return role === "primary" && view === leader.view && serves ? { ...leader, at } : null;
}

/** A view that has ended counts: an earlier request may have been granted, and its answer lost. */
function hasBegun({ answer, report, trouble }: ReplicaAnswer, old: Leader): boolean {
  if (report !== undefined) return report.handoverBegun === true || report.view > old.view;
  if (answer !== null && trouble !== "") throw new UserError(`${trouble}.`);
  return false;
}
