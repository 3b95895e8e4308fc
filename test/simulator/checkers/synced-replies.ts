/**
 * The stored replies of a checkpoint are on stable storage before the superblock names it. Without this check, a missing
 * sync shows only if power fails before the next one, and that very client then repeats its request.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import { u128Equal } from "../../../src/core/u128.ts";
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
  superblock.updateCheckpoint = watched(superblock.updateCheckpoint, {
    before: (op) => {
      for (const [slot, checksum] of written) {
        if (atlas.isDamaged(place.index, Zone.replies, slot)) continue;
        place.disk.peekStable(atlas.startOf(Zone.replies, slot) / sectorSize, sector, 0);
        if (u128Equal(sector, 0, checksum, 0)) continue;
        fail(
          `${place.name} moves to checkpoint ${op}, but the reply in slot ${slot} is not durable`,
        );
      }
      written.clear();
    },
  });
}
