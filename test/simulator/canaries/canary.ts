/**
 * Deliberate mistakes, switched on by name, that the simulator must find: each changes one method
 * of a composed replica. A checker that has never caught anything proves nothing.
 */
import type { Queue } from "../../../src/client/queue.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Place } from "../place.ts";
import type { Simulation } from "../simulation.ts";
import type { SwarmOverrides } from "../swarm.ts";

export interface CanaryContext {
  readonly place: Place;
  readonly simulation: Simulation;
}

export interface Canary {
  readonly name: string;
  /** The mistake, in one clause. */
  readonly what: string;
  /** Fewest replicas with which it can show. */
  readonly replicasMin: number;
  /** Ordinary seeds rarely reach its situation, so the search uses seeds of this kind. */
  readonly overrides?: SwarmOverrides;
  /** Seeds find it too rarely, so a test builds its situation, and `--canaries` tries it only by name. */
  readonly hasOwnTest?: true;
  /** Called for every incarnation of every replica, before it opens its file. */
  install(parts: ReplicaParts, context: CanaryContext): void;
  /** Called for every client that a program makes, before it has connected. */
  installClient?(client: Queue): void;
}

/** Calls back later, unless the process has died by then. */
export function later(context: CanaryContext, callback: () => void): void {
  const { place, simulation } = context;
  const { generation } = place;
  simulation.callbacks.after(0, () => {
    if (generation === place.generation) callback();
  });
}
