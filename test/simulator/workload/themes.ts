/**
 * Batches whose transfers have something in common. Code that looks at a whole batch or block takes shortcuts there,
 * and events that are drawn one by one almost never allow them.
 *
 * Themes change a batch after it was made, and draw from their own stream.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { type Transfer, TransferFlag } from "../../reference/records.ts";
import { drawClocks } from "../clock.ts";
import type { LoadOptions } from "../interfaces.ts";
import { stream } from "../streams.ts";
import { anyOf, IdPattern, type Mix, SizePattern } from "./mix.ts";

export type UserData = Pick<Transfer, "user_data_128" | "user_data_64" | "user_data_32">;

export function sameUserData(one: UserData, other: UserData): boolean {
  return (
    one.user_data_128 === other.user_data_128 &&
    one.user_data_64 === other.user_data_64 &&
    one.user_data_32 === other.user_data_32
  );
}

const noUserData: UserData = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0 };

/** For each of the seven words of user data, a value that uses no other. In no palette. */
export const loneUserData: readonly UserData[] = [
  ...[0n, 32n, 64n, 96n].map((shift) => ({ ...noUserData, user_data_128: 77n << shift })),
  ...[0n, 32n].map((shift) => ({ ...noUserData, user_data_64: 77n << shift })),
  { ...noUserData, user_data_32: 77 },
];

/** Requests of this many events fill a few sheets of 510 rows within a seed. */
export const narrowEventsMax = 40;

export class Themes {
  /** Many transfers that use few words, so that their blocks are packed. */
  readonly narrow: boolean;
  /** Share of the batches with a single word of user data. */
  private readonly loneShare: number;
  /** Share of the batches of holds with one timeout. */
  private readonly holdsShare: number;
  private readonly random: Prng;

  constructor(seed: bigint, given: Pick<LoadOptions, "narrow" | "clocks"> = {}) {
    const random = stream(seed, "load.themes");
    this.random = random;
    const narrow = random.chance(0.15);
    this.narrow = given.narrow ?? narrow;
    this.loneShare = this.narrow ? 0.15 : random.chance(0.25) ? 0.6 : 0;
    this.holdsShare = drawClocks(seed, given.clocks).pulseBorder ? 0.3 : 0;
  }

  adjust(mix: Mix): Mix {
    if (!this.narrow) return mix;
    return {
      ...mix,
      idPattern: IdPattern.rising,
      sizePattern: SizePattern.full,
      vastShare: 0,
      badShare: mix.badShare / 4,
    };
  }

  /** @param events - The new transfers of a batch. */
  apply(events: readonly Transfer[]): void {
    const { random } = this;
    const lone = random.chance(this.loneShare);
    if (lone || this.narrow) for (const event of events) Object.assign(event, noUserData);
    if (lone && events.length > 0) {
      const value = anyOf(random, loneUserData);
      // A block must keep a word that only one row uses, and a scan most easily misses its ends.
      const end = random.chance(0.3) ? events[0]! : events.at(-1)!;
      const bearers = this.narrow || random.chance(0.5) ? [end] : events;
      for (const event of bearers) Object.assign(event, value);
    }
    if (!random.chance(this.holdsShare)) return;
    const timeout = random.range(1, 8);
    for (const event of events) {
      if (event.flags === 0) Object.assign(event, { flags: TransferFlag.pending, timeout });
    }
  }
}
