/**
 * Some faults of a seed can be left out, and the others stay what they were: so a seed with all of them is the seed,
 * to the last event.
 */
import { expect, test } from "vitest";
import { everyNth, nightlyTest, sweep } from "../support/sweeps.ts";
import { createLoad } from "./clients/load.ts";
import { type Cuts, messageFaultKinds } from "./cuts.ts";
import { Tape } from "./moments.ts";
import { Simulation, type SimulationOptions } from "./simulation.ts";
import { drawSwarm, type FaultOptions } from "./swarm.ts";
import type { LogEvent } from "./trace.ts";

function simulate(
  seed: bigint,
  cuts: Cuts | undefined,
  more: Partial<SimulationOptions> = {},
): string {
  const overrides = { replicas: 3, cuts };
  const options = { seed, overrides, createLoad, canary: null, onLog: null, ...more };
  return new Simulation(options).run().digest;
}

type Kind = keyof FaultOptions;

const kinds = Object.keys(drawSwarm(1n, {}).faults) as Kind[];
const candidates = Array.from({ length: 200 }, (_, index) => BigInt(index + 1));

function lacking(wanted: readonly Kind[], seed: bigint, replicas: number): Kind[] {
  const { faults } = drawSwarm(seed, { replicas });
  return wanted.filter((kind) => faults[kind] === 0);
}

/** The first seed that has the most of these faults. Drawing a seed's faults does not run it. */
function seedWith(wanted: readonly Kind[], replicas: number, among = candidates): bigint {
  const counts = among.map((seed) => lacking(wanted, seed, replicas).length);
  return among[counts.indexOf(Math.min(...counts))]!;
}

const crashingSeed = seedWith(["crashUs", "powerShare", "ambushUs", "slowDiskUs"], 3);
/** Only a single server is damaged after a clean stop. */
const stoppingSeed = seedWith(["stopUs", "stopRotShare"], 1);

/** The clients of these seeds take so long to fill the log that about 30 crashes can strike first. */
const eventful = candidates.filter((seed) => {
  const { faults, load, opsMin } = drawSwarm(seed, { replicas: 3 });
  const loadUs = (opsMin * load.thinkUs) / load.clients;
  return faults.crashUs > 0 && 30 * faults.crashUs < loadUs && faults.ambushUs > 0;
});

// Each further seed adds the most faults that those before it lack.
const seeds = [crashingSeed];
while (seeds.length < 7) {
  const missing = seeds.reduce((rest, seed) => lacking(rest, seed, 3), kinds);
  const unused = eventful.filter((seed) => !seeds.includes(seed));
  seeds.push(seedWith(missing, 3, unused));
}

test("these seeds have every kind of fault between them", () => {
  const swarms = seeds.map((seed) => drawSwarm(seed, { replicas: 3 }));
  swarms.push(drawSwarm(stoppingSeed, { replicas: 1 }));
  expect(kinds.filter((kind) => swarms.every(({ faults }) => faults[kind] === 0))).toEqual([]);
});

nightlyTest.each(everyNth(4, seeds))(
  "seed %d with all its faults is the whole seed",
  sweep,
  (seed) => {
    const tape = new Tape();
    const whole = simulate(seed, undefined, { record: tape });
    const numbers = [...tape.names.keys()];
    expect(numbers.length).toBeGreaterThan(20);
    expect(numbers).toEqual(numbers.map((_, index) => index + 1));
    expect(simulate(seed, { faults: { numbers, kinds: messageFaultKinds } }, { tape })).toBe(whole);
    expect(simulate(seed, undefined)).toBe(whole);
  },
);

nightlyTest("a single server's seed with all its faults is the whole seed", () => {
  const run = (cuts: Cuts | undefined, more: Partial<SimulationOptions>): string =>
    simulate(stoppingSeed, cuts, { ...more, overrides: { replicas: 1, cuts } });
  const tape = new Tape();
  const whole = run(undefined, { record: tape });
  const numbers = [...tape.names.keys()];
  expect(run({ faults: { numbers, kinds: messageFaultKinds } }, { tape })).toBe(whole);
});

nightlyTest("faults that are left stay what they were, and nothing else strikes", () => {
  const struck = (cuts: Cuts | undefined): string[] => {
    const lines: string[] = [];
    const onLog = ({ timeUs, who, event, detail }: LogEvent): void => {
      if (/^fault [0-9]/.test(detail)) lines.push(`${timeUs} ${who} ${event} ${detail}`);
    };
    simulate(crashingSeed, cuts, { onLog });
    return lines;
  };
  const whole = struck(undefined);
  // Those that come at a time of their own, and not by an ambush or after another fault.
  const kept = whole
    .filter((line) => / (?:power cuts|kills|slow disks) fault /.test(line))
    .slice(-3);
  const numbers = kept.map((line) => Number(/fault ([0-9]+)/.exec(line)![1]));
  expect(numbers).toHaveLength(3);
  expect(struck({ faults: { numbers, kinds: [] } })).toEqual(kept);
});

test("clients that are left out ask for nothing, and a shorter log ends the seed", () => {
  const log: LogEvent[] = [];
  const cuts = { clients: 1, ops: 10, safety: 20 };
  simulate(14n, cuts, { onLog: (event) => log.push(event) });
  expect(new Set(log.filter(({ event }) => event === "send").map(({ who }) => who))).toEqual(
    new Set(["c0"]),
  );
  const healed = log.find(({ event }) => event === "healed")!;
  expect(healed.timeUs).toBeLessThanOrEqual(20_100_000);
});
