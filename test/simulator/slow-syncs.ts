/**
 * The fault `slow-sync`: a state sync takes long, as that of a large ledger does, and the primary dies meanwhile.
 * Sometimes it loses its disk too.
 *
 * The syncing replica gets few of the blocks that are sent to it. They are dropped as they arrive, so that packets and
 * byte streams lose them alike. All other messages pass.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { Command, frame } from "../../src/wire/header.ts";
import type { Faults } from "./faults.ts";
import type { Place } from "./place.ts";
import { logarithmicRange } from "./streams.ts";

const second = 1_000_000;

/** One of so many blocks arrives. */
const blocksApart = 50;

export function slowDownSync(
  faults: Faults,
  place: Place,
  { replica, superblock }: ReplicaParts,
): void {
  const { random, options, moments, world } = faults;
  if (!faults.active || options.slowSyncShare === 0 || !superblock.syncing) return;
  moments.strike(`slow sync of ${place.name} after ${faults.deathOf(place)}`, () => {
    if (!random.chance(options.slowSyncShare)) return;
    const lastsUs = logarithmicRange(random, 2 * second, 40 * second);
    const untilUs = world.queue.nowUs + lastsUs;
    faults.happened("slow syncs", place, () => `for ${lastsUs} µs`);
    const { onMessage } = replica;
    let blocks = 0;
    replica.onMessage = (message, sender) => {
      if (
        message.bytes[frame.at.command] === Command.block &&
        faults.active &&
        world.queue.nowUs < untilUs
      ) {
        blocks += 1;
        if (blocks % blocksApart !== 0) return;
      }
      onMessage.call(replica, message, sender);
    };
    const name = `death of the primary in ${moments.origin}`;
    world.callbacks.after(random.below(lastsUs / 2), () => {
      if (faults.active && place.syncing) moments.strike(name, () => killPrimary(faults));
    });
  });
}

function killPrimary(faults: Faults): void {
  const { random, world } = faults;
  const primary = faults.primary();
  if (primary === undefined || !faults.mayStop(primary)) return;
  if (random.chance(0.3)) {
    faults.loseDisk(primary);
    return;
  }
  const downUs = logarithmicRange(random, 4 * second, 60 * second);
  faults.happened("kills during a sync", primary, () => `for ${downUs} µs`);
  world.crash(primary, random.chance(0.5), downUs);
}
