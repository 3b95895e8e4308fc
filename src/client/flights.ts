/**
 * The requests that a session has in flight, in the order of their numbers (docs/protocol/wire.md §7.6).
 *
 * Invariants:
 * - A flight's `after` has only earlier flights that are still here. For a write, that is the write before it.
 * - A flight that does not run to its end takes all behind it along.
 */
import { assert } from "../core/assert.ts";
import { lanesMax } from "../wire/window.ts";
import type { Flight, Request } from "./flight.ts";

export class Flights {
  /** Replaced at each change, so a loop over it may make changes. */
  all: readonly Flight[] = [];

  get isEmpty(): boolean {
    return this.all.length === 0;
  }

  get writes(): Flight[] {
    return this.all.filter(({ reads }) => !reads);
  }

  of(request: Request): Flight | undefined {
    return this.all.find((flight) => flight.request === request);
  }

  /** The flights of these requests, and those that they wait for. A read that ran before the latter would be stale. */
  before(requests: readonly Request[]): Flight[] {
    const named = this.all.filter(({ request }) => requests.includes(request));
    return this.all.filter((flight) =>
      named.some((later) => later === flight || later.after.includes(flight)),
    );
  }

  freeLane(reads: boolean): number {
    let lane = 1;
    while (this.all.some((flight) => flight.reads === reads && flight.lane === lane)) lane += 1;
    assert(lane <= lanesMax, "the window has room");
    return lane;
  }

  add(flight: Flight): void {
    this.all = [...this.all, flight];
  }

  /** Those behind it go on. */
  complete(flight: Flight, view: number, op: number): void {
    this.all = this.all.filter((other) => other !== flight);
    for (const other of this.all) {
      if (!other.after.includes(flight)) continue;
      other.after = other.after.filter((earlier) => earlier !== flight);
      other.viewMin = Math.max(other.viewMin, view);
      other.opMin = Math.max(other.opMin, op);
    }
  }

  /** Ends a request and those behind it. Without a window, a read that passes a write ends with it. */
  breakAt(flight: Flight): void {
    this.drop((other) => other === flight || (flight.lane === 0 && !flight.reads));
  }

  /** Whether the session's later requests depend on what becomes of this one. TigerBeetle logs reads too. */
  isInChain(flight: Flight): boolean {
    return !flight.reads || (flight.lane === 0 && flight === this.all[0]);
  }

  /** Removes those that match, and all behind them. */
  drop(matches: (flight: Flight) => boolean): void {
    const kept: Flight[] = [];
    for (const flight of this.all) {
      if (!matches(flight) && flight.after.every((earlier) => kept.includes(earlier)))
        kept.push(flight);
    }
    this.all = kept;
  }
}
