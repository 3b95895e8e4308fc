/** The oracle: what has really happened, which no disk image shows. */
import type { Prepare } from "./prepares.ts";

export interface Facts {
  /** By op. One ends when a checkpoint covers it, or when the replica adopts a log without it. */
  readonly acknowledged: readonly Prepare[];
  /** The log of the replica's log view is the path to this prepare, and then the prepares of that view. */
  readonly adopted: Prepare;
  /** Sectors that faults have struck. */
  readonly faults: number;
  /** Slots of which a copy has missed a write, because that was lost or misplaced. */
  readonly missed: readonly number[];
  readonly isStopped: boolean;
}

export function factsKey({ acknowledged, adopted, faults, missed, isStopped }: Facts): string {
  return `${acknowledged.map(({ id }) => id)} ${adopted.id} ${faults} ${missed} ${isStopped}`;
}

/** Frozen, so that a snapshot keeps only the reference. */
export function changed<T extends object>(value: T, change: Partial<T>): T {
  return Object.freeze({ ...value, ...change });
}
