/** Which seeds consist of trials (trials.ts), and how their clusters differ from others. */
import { pipelineRequestQueueMax } from "../../src/core/limits.ts";
import { type Ailment, ailments } from "./sickness.ts";
import { Stream, stream } from "./streams.ts";
import type { Swarm, SwarmOverrides } from "./swarm.ts";

export type Trial =
  | readonly ["primary" | "follower", Ailment]
  | readonly ["all", "slow disk" | "starved"]
  | readonly ["planned", "handover" | "stop"]
  | readonly ["combined"];

export const allTrials: readonly Trial[] = [
  ...ailments.map((ailment): Trial => ["primary", ailment]),
  ...ailments.map((ailment): Trial => ["follower", ailment]),
  ["all", "slow disk"],
  ["all", "starved"],
  ["planned", "handover"],
  ["planned", "stop"],
];

export const combined: Trial = ["combined"];

/** In a fourth trial, a replica that has given way twice could still be resting. */
const trialsPerSeed = 3;

/** One seed in ten has single faults, and as many combine them, unless they are asked to be of another kind. */
export function drawTrials(seed: bigint, overrides: SwarmOverrides): readonly Trial[] {
  const { trials, replicas, streams, outages, calm, mixed, books, copies, without } = overrides;
  if (trials !== undefined) return trials;
  if ([replicas, streams, outages].some((given) => given !== undefined)) return [];
  if (overrides.fillings) return [];
  if (calm || mixed || books || copies || without?.includes("trials")) return [];
  const random = stream(seed, Stream.trials);
  if (!random.chance(0.1)) return random.chance(0.1) ? [combined] : [];
  return Array.from({ length: trialsPerSeed }, () => allTrials[random.below(allTrials.length)]!);
}

/** Turns a swarm without faults into one with fast machines, and with two steady clients of our own. */
export function withTrials(calm: Swarm, trials: readonly Trial[]): Swarm {
  // Only a busy cluster leaves a slow follower far behind.
  const thinkUs = trials.some(([kind]) => kind === "combined") ? 40_000 : 300_000;
  const timing = { readUs: 100, writeUs: 200, syncUs: 400 };
  return {
    ...calm,
    trials,
    streams: true,
    opsMin: 0,
    opsMax: 0,
    nightUs: 0,
    load: {
      ...calm.load,
      clients: 2,
      programs: 2,
      patient: true,
      thinkUs,
      burst: 0,
      retryUs: 250_000,
    },
    network: { ...calm.network, delayMinUs: 100, delayMeanUs: 100 },
    replicas: calm.replicas.map((replica) => ({
      ...replica,
      timing,
      // Two windows can overflow the small queue of other seeds. A dropped request would be a second fault.
      memory: { ...replica.memory, requestQueueMax: pipelineRequestQueueMax },
    })),
  };
}
