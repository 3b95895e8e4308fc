/** Counts the states in which replicas run out of room, and the ticks that they make up for. */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { type Place, PlaceState } from "../place.ts";
import { watched } from "../watched.ts";
import { hit, situation } from "./hits.ts";

const syncing = situation("full disk: the grid waits during a state sync");
const rebuilding = situation("full disk: the grid waits while a lost file is rebuilt");
const leading = situation("full disk: a primary takes no writes");
const serving = situation("full disk: the grid of an open member waits");
const madeUp = situation("a starting replica makes up for a missed tick");

export function watchRoom(place: Place, { replica, superblock }: ReplicaParts): void {
  const seen = new Set<number>();
  const once = (number: number): void => {
    if (!seen.has(number)) hit(number);
    seen.add(number);
  };
  replica.tick = watched(replica.tick, {
    before: (isMadeUp) => {
      if (isMadeUp) once(madeUp);
      if (!place.driver!.servesOnlyReads) return;
      if (replica.isNormalPrimary) once(leading);
      if (place.driver!["room"]?.["gridWaits"] !== true) return;
      if (superblock.syncing) once(syncing);
      if (superblock.recovering) once(rebuilding);
      if (place.state === PlaceState.up) once(serving);
    },
  });
}
