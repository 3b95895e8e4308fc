/** The faults at the edge of the fault model (budget.ts), and how often they strike. */
import { logarithmicRange, Stream, stream } from "./streams.ts";

const second = 1_000_000;

/** Times are means between two faults, in microseconds. 0: never. */
export interface WideFaults {
  /** A run of journal slots is damaged. */
  readonly slotRotUs: number;
  /** Whole zones of one disk are damaged. */
  readonly zoneRotUs: number;
  /** A prepare or a header sector is written to the wrong place. */
  readonly misplacedJournalUs: number;
  /** Share of the damage that strikes a disk which has some already. The budget allows more on one disk than on two. */
  readonly sameDiskShare: number;
  /** Share of a single server's clean stops after which its journal is damaged. */
  readonly stopRotShare: number;
  /** Messages arrive that were sent long ago. */
  readonly stragglerUs: number;
  /** Share of the power cuts after which the monotonic clock begins again. */
  readonly rebootShare: number;
  /** Share of the state syncs that take long. */
  readonly slowSyncShare: number;
}

export const noWideFaults: WideFaults = {
  slotRotUs: 0,
  zoneRotUs: 0,
  misplacedJournalUs: 0,
  sameDiskShare: 0,
  stopRotShare: 0,
  stragglerUs: 0,
  rebootShare: 0,
  slowSyncShare: 0,
};

export function drawWideFaults(seed: bigint, replicaCount: number): WideFaults {
  const random = stream(seed, Stream.wide);
  const every = (probability: number, minSeconds: number, maxSeconds: number): number =>
    random.chance(probability)
      ? logarithmicRange(random, minSeconds * second, maxSeconds * second)
      : 0;
  const share = (probability: number): number =>
    random.chance(probability) ? random.range(5, 10) / 10 : 0;
  const rebootShare = random.chance(0.8) ? 1 : 0;
  if (replicaCount === 1) return { ...noWideFaults, rebootShare, stopRotShare: share(0.7) };
  return {
    slotRotUs: every(0.5, 2, 20),
    zoneRotUs: every(0.3, 10, 60),
    misplacedJournalUs: every(0.4, 1, 15),
    sameDiskShare: random.chance(0.6) ? 1 : 0,
    stopRotShare: 0,
    stragglerUs: every(0.5, 2, 20),
    rebootShare,
    slowSyncShare: share(0.5),
  };
}
