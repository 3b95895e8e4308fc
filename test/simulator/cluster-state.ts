/** Describes a stuck cluster, one line per replica, to help find the cause. */

import { Status } from "../../src/consensus/replica.ts";
import { formatTable } from "../../src/formats/terminal/output.ts";
import { launchText } from "./levels/release.ts";
import { type Place, PlaceState } from "./place.ts";
import type { Simulation } from "./simulation.ts";
import { namesOf } from "./words.ts";

const statusNames = namesOf(Status);

const head = [
  "",
  "is",
  "view",
  "head",
  "committed",
  "executed",
  "checkpoint",
  "starts",
  "runs",
  "disk",
];

export function clusterText(simulation: Simulation): string {
  const rows = simulation.places.map((place) => {
    const { parts, name, starts } = place;
    const cells = [name, stateOf(place)];
    if (parts === null) cells.push("", "", "", "", "");
    else {
      const { view, op, commitMax, commitMin } = parts.replica;
      const { checkpointOp } = parts.superblock;
      cells.push(...[view, op, commitMax, commitMin, checkpointOp].map(String));
    }
    return [...cells, String(starts), launchText(place.launch), diskOf(place, simulation)];
  });
  return formatTable(head, rows);
}

function stateOf({ parts, paused, standby, state }: Place): string {
  if (parts === null) return state === PlaceState.down ? "down" : "reading its superblock";
  const { replica } = parts;
  const role = standby ? "standby" : replica.isNormalPrimary ? "primary" : "follower";
  const normal = replica.status === Status.normal;
  const status = normal ? role : `${role}, ${statusNames.get(replica.status)}`;
  return paused ? `${status}, paused` : status;
}

function diskOf({ index, disk, volume }: Place, { atlas }: Simulation): string {
  const damaged = atlas.damaged(index);
  const facts = [
    atlas.isLost(index) ? "was lost" : "",
    damaged > 0 ? `${damaged} damaged places` : "",
    disk.failing ? "fails" : "",
    disk.slowness > 1 ? "slow" : "",
    volume.isFull ? "full" : "",
  ];
  return facts.filter((fact) => fact !== "").join(", ");
}
