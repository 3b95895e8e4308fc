/**
 * The journal of a replica that cannot take full part still serves elections. A seed rarely depends on that, because its
 * state syncs are short and its peers come back. So these rules are about the step that the cluster would wait for:
 *
 * - A syncing replica opens its journal when a peer votes to leave the view, unless its checkpoint is just moving.
 * - A new primary whose choice waits for a prepare has asked every peer for it, with or without a vote.
 */
import { type Replica, Status } from "../../../src/consensus/replica.ts";
import { u128IsZero } from "../../../src/core/u128.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { watched } from "../watched.ts";
import type { Fail } from "./history.ts";
import { names } from "./quorum-acks.ts";

export function watchSyncingVoter(replica: Replica, fail: Fail): void {
  const { journal, superblock, watch } = replica;
  if (!superblock.syncing) return;
  let opened = false;
  journal.open = watched(journal.open, {
    before: () => {
      opened = true;
    },
  });
  let from = 0;
  let isCalled = false;
  replica.onMessage = watched(replica.onMessage, {
    before: (message) => {
      from = message.bytes[frame.at.replica]!;
      isCalled =
        message.bytes[frame.at.command] === Command.exitView &&
        message.words[frame.word.view]! >= superblock.view &&
        replica.status === Status.recovering &&
        replica.fetching?.["moving"] === false &&
        !watch.isForeign(from);
    },
    after: () => {
      if (isCalled && !opened) fail(`stays out of r${from}'s election because it is syncing`);
    },
  });
}

export function watchWaitingPrimary(replica: Replica, fail: Fail): void {
  const { peers, viewChange } = replica;
  /** By op: a bit for each peer that was asked. */
  const asked = new Map<number, number>();
  peers.getPrepare = watched(peers.getPrepare, {
    before: (peer, op) => asked.set(op, (asked.get(op) ?? 0) | (1 << peer)),
  });
  viewChange.onJoinView = watched(viewChange.onJoinView, {
    after: () => {
      const { missingOp, missingChecksum } = viewChange["newLog"];
      if (missingOp === -1 || u128IsZero(missingChecksum, 0)) return;
      const others = (1 << replica.replicaCount) - 1 - (1 << replica.replica);
      const unasked = others & ~(asked.get(missingOp) ?? 0);
      if (unasked !== 0) fail(`waits for op ${missingOp}, but has not asked ${names(unasked)}`);
    },
  });
}
