/**
 * The scrubber, under all the load and faults of a seed:
 *
 * - A complete pass has read every block that the checkpoint had on disk at its beginning and still has at its end.
 * - What it reports as damaged in the journal or the stored replies is damaged. A read beside a write is not.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { ZoneScrubber } from "../../../src/consensus/repair/zone-scrubber.ts";
import { RefCursor, visitAll } from "../../../src/storage/checkpoint/ref-cursor.ts";
import type { StorageEngine } from "../../../src/storage/engine.ts";
import { BlockRequest } from "../../../src/storage/grid/block-reader.ts";
import { DataFileLayout } from "../../../src/wal/data-file.ts";
import { type Atlas, Zone } from "../atlas.ts";
import type { Place } from "../place.ts";
import { SlotCopies, slotsOf } from "../slot-copies.ts";
import { watched } from "../watched.ts";
import type { Fail } from "./history.ts";

export interface ScrubWatch {
  readonly atlas: Atlas;
  readonly fail: Fail;
  readonly count: (name: string) => void;
}

export function watchScrubbing(place: Place, parts: ReplicaParts, watch: ScrubWatch): void {
  watchPasses(place, parts, watch);
  watchReports(place, parts, watch);
}

/** The checkpoint's blocks that are on disk: a word of the checksum by address. */
function writtenBlocks({ state, grid }: StorageEngine): Map<number, number> {
  const blocks = new Map<number, number>();
  const [cursor, request] = [new RefCursor(state, visitAll), new BlockRequest()];
  while (cursor.next(request)) {
    if (!grid.isUnwritten(request.ref[0]!)) blocks.set(request.ref[0]!, request.ref[1]!);
  }
  return blocks;
}

function watchPasses(place: Place, { scrubSchedule, storage }: ReplicaParts, watch: ScrubWatch) {
  scrubSchedule.start = watched(scrubSchedule.start, {
    after: () => {
      const scrubber = scrubSchedule["grid"]!;
      let unread = new Map<number, number>();
      scrubber.next = watched(scrubber.next, {
        after: (found, request) => {
          if (found) unread.delete(request.ref[0]!);
        },
      });
      scrubber.begin = watched(scrubber.begin, {
        before: () => {
          const blocks = writtenBlocks(storage);
          for (const [address, checksum] of unread) {
            if (blocks.get(address) !== checksum) continue;
            watch.fail(`${place.name} has ended a scrub pass without reading block ${address}`);
          }
          unread = blocks;
          watch.count("scrub passes");
        },
      });
    },
  });
}

function watchReports({ disk, index, name }: Place, parts: ReplicaParts, watch: ScrubWatch) {
  const { scrubSchedule, superblock } = parts;
  const layout = new DataFileLayout(superblock.formatOptions);
  const copies = new SlotCopies(layout);
  const zones = scrubSchedule["options"].zones as ZoneScrubber;
  const isSound = (zone: string, at: number): boolean => {
    const { atlas } = watch;
    if (zone === "replies") return !atlas.isDamaged(index, Zone.replies, at);
    if (zone === "headers") {
      if (atlas.isDamaged(index, Zone.headers, at)) return false;
      return slotsOf(at).every((slot) => copies.isHeaderSound(disk, slot));
    }
    if (zone !== "prepares") return false;
    const slot = layout.slotOf(at);
    return !atlas.isDamaged(index, Zone.prepares, slot) && copies.isPrepareSound(disk, slot);
  };
  zones["tell"] = watched(zones["tell"], {
    before: (zone, what) => {
      if (isSound(zone, zones["place"] - 1)) watch.fail(`${name} takes ${what} for damaged`);
      watch.count(`scrubbed damage to ${zone}`);
    },
  });
}
