/** What the log says of a replica that is down. */
import { expect, test } from "vitest";
import { createLoad } from "./clients/load.ts";
import { Simulation, SimulationFailure } from "./simulation.ts";
import type { LogEvent } from "./trace.ts";

test("a replica that is down misses messages", () => {
  const lines: LogEvent[] = [];
  const simulation = new Simulation({
    seed: 1n,
    // Over byte streams nothing arrives where nobody listens.
    overrides: { replicas: 3, calm: true, streams: false },
    createLoad,
    canary: null,
    onLog: (event) => lines.push(event),
    untilUs: 6_000_000,
  });
  const [, , down] = simulation.places;
  simulation.callbacks.after(3_000_000, () => simulation.crash(down!, false, 2_000_000));
  expect(() => simulation.run()).toThrow(SimulationFailure);

  const eventsOf = (name: string, from: number, to: number): Set<string> => {
    const some = lines.filter(({ who, timeUs }) => who === name && timeUs > from && timeUs < to);
    return new Set(some.map(({ event }) => event));
  };
  expect(eventsOf("r2", 2_000_000, 3_000_000)).toContain("receive");
  expect(eventsOf("r2", 2_000_000, 3_000_000)).not.toContain("misses");
  expect(eventsOf("r2", 3_000_000, 5_000_000)).toEqual(new Set(["misses"]));
  expect(eventsOf("r2", 5_100_000, 6_000_000)).toContain("receive");
});
