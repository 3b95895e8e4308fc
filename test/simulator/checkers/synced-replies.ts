/**
 * The stored replies of a checkpoint are on stable storage before the superblock calls it complete, whether the replica
 * has executed their ops or has synced past them. Without these checks, a lost reply shows only if the other copies go
 * too, and that very client then repeats its request.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { formatLevel } from "../../../src/core/format-level.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import { u128Equal } from "../../../src/core/u128.ts";
import { prepareLevel } from "../../../src/wire/upgrade.ts";
import { type Atlas, Zone } from "../atlas.ts";
import type { Place } from "../place.ts";
import { hit, situation } from "../reach/hits.ts";
import { watched } from "../watched.ts";
import type { Fail } from "./history.ts";

const late = situation("a stored reply is written after the checkpoint's blocks were synced");

const sector = new Uint32Array(sectorSize / 4);

export function watchStoredReplies(
  place: Place,
  { replies, storage, superblock }: ReplicaParts,
  atlas: Atlas,
  fail: Fail,
): void {
  /** By slot: the checksums of the replies that were written since the last checkpoint. */
  const written = new Map<number, Uint32Array>();
  replies.write = watched(replies.write, {
    before: (slot, buffer, at) => {
      if (storage.checkpointSynced) hit(late);
      written.set(slot, buffer.words.slice(at / 4, at / 4 + 4));
    },
  });
  const check = (op: number): void => {
    for (const [slot, checksum] of written) {
      if (atlas.isDamaged(place.index, Zone.replies, slot)) continue;
      place.disk.peekStable(atlas.startOf(Zone.replies, slot) / sectorSize, sector, 0);
      if (u128Equal(sector, 0, checksum, 0)) continue;
      fail(`${place.name} moves to checkpoint ${op}, but the reply in slot ${slot} is not durable`);
    }
    written.clear();
  };
  superblock.updateCheckpoint = watched(superblock.updateCheckpoint, { before: check });
  superblock.updateSyncComplete = watched(superblock.updateSyncComplete, {
    before: () => check(superblock.checkpointOp),
  });
}

/** No replica opens a checkpoint without a reply that is still its client's latest, unless that slot has had damage. */
export class LatestReplies {
  /** By slot: the op of its reply in the newest session table of the cluster; −1 if it is not checked. */
  private readonly ops: number[] = [];
  private newestOp = 0;

  constructor(
    private readonly wasDamaged: (slot: number) => boolean,
    private readonly fail: Fail,
  ) {}

  /** Call it for each start, because any of them may be the first to execute an op. */
  follow({ replica, journal, sessions, superblock }: ReplicaParts): void {
    sessions.setReply = watched(sessions.setReply, {
      after: (_, slot) => {
        if (sessions.replyOp(slot) < this.newestOp) return;
        this.newestOp = sessions.replyOp(slot);
        for (const each of this.ops.keys()) if (!sessions.isOccupied(each)) this.ops[each] = -1;
        const level = formatLevel(prepareLevel(journal.headers, journal.headerAt(this.newestOp)))!;
        // Below level 7, a state sync cannot wait for replies.
        this.ops[slot] = level.keepsLastCopies ? this.newestOp : -1;
      },
    });
    sessions.markReplyMissing = watched(sessions.markReplyMissing, {
      before: (slot) => {
        const op = sessions.replyOp(slot);
        if (superblock.syncing || op !== this.ops[slot] || this.wasDamaged(slot)) return;
        this.fail(
          `r${replica.replica} has a complete checkpoint ${superblock.checkpointOp} without the reply of op ${op}`,
        );
      },
    });
  }
}
