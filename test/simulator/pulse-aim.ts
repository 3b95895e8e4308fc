/**
 * Shifts a coarse clock by microseconds, so that a pulse gets exactly the timestamp at which a transfer expires.
 *
 * Chance almost never does this: a pulse's timestamp is `pulseSpanNs` after the reading that triggers it, so the
 * transfer is not due at that reading, and an earlier expiry must trigger the pulse.
 *
 * The shift is chosen once for each time that the clock shows. It is far below a step, so the clock still rises.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { opGapNs } from "../../src/protocol/books/format.ts";
import { pulseExpiryMax } from "../../src/protocol/operations.ts";

/** A pulse begins after the level's gap between two ops, and reserves a timestamp for each expiry. */
export function pulseSpanNs(parts: ReplicaParts | null): number {
  return (parts?.storage.settings.level.keepsBooks ? opGapNs : 1) + pulseExpiryMax;
}

const shiftNsMax = 1_000_000n;

export class PulseAim {
  private shownNs = -1n;
  private aimedNs = -1n;

  /** @param expiries - When the transfers that are pending now expire, in any order. */
  constructor(
    private readonly expiries: () => readonly bigint[],
    private readonly parts: () => ReplicaParts | null,
  ) {}

  /** The reading to give instead of `shownNs`. */
  reading(shownNs: bigint): bigint {
    if (shownNs !== this.shownNs) {
      this.shownNs = shownNs;
      this.aimedNs = this.aim(shownNs);
    }
    return this.aimedNs;
  }

  private aim(shownNs: bigint): bigint {
    const expiries = this.expiries();
    const spanNs = BigInt(pulseSpanNs(this.parts()));
    let best: bigint | null = null;
    for (const expiresAt of expiries) {
      const reading = expiresAt - spanNs;
      if (reading < shownNs - shiftNsMax || reading > shownNs + shiftNsMax) continue;
      // The earliest one leaves the others to trigger the pulse of the next step.
      if (best !== null && best <= reading) continue;
      if (expiries.some((trigger) => trigger <= reading)) best = reading;
    }
    return best ?? shownNs;
  }
}
