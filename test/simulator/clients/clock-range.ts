/** The range of replicas' clock readings at a moment of a seed, under any clock faults. */
import type { ClockRange } from "../checkers/timestamps.ts";
import { ReplicaClock, skewUsMax, type WallClocks } from "../clock.ts";
import type { EventQueue } from "../event-queue.ts";

/** More than any clock drifts. Parts per million. */
const driftPpmMax = 1000;

export function createClockRange(clocks: WallClocks): (nowUs: number) => ClockRange {
  /** A clock reads nothing of its queue but the time. */
  const moment = { nowUs: 0 };
  const fast = new ReplicaClock(moment as unknown as EventQueue, clocks);
  const slow = new ReplicaClock(moment as unknown as EventQueue, clocks);
  fast.driftPpm = driftPpmMax;
  fast.skewUs = skewUsMax;
  slow.driftPpm = -driftPpmMax;
  slow.skewUs = -skewUsMax;
  return (nowUs) => {
    moment.nowUs = nowUs;
    return { min: wallOf(slow), max: wallOf(fast) };
  };
}

const words = new Uint32Array(2);

function wallOf(clock: ReplicaClock): bigint {
  clock.wallNs(words, 0);
  return (BigInt(words[1]!) << 32n) | BigInt(words[0]!);
}
