/** Seeds with one replica run the final checkpoint to each of its ends, and a cluster's primary hands over. */
import { expect, test } from "vitest";
import { createLoad } from "./clients/load.ts";
import { runSeed } from "./seed-run.ts";
import { Simulation } from "./simulation.ts";

const seed = 16n;

test("stops complete, run out of time and are cut short, also with requests in flight", () => {
  let log = "";
  new Simulation({
    seed,
    overrides: { replicas: 1, without: ["night", "rollout"] },
    createLoad,
    canary: null,
    onLog: ({ event, detail }) => {
      if (/stop|^log$|^open$/.test(event)) log += `${event}: ${detail}\n`;
    },
  }).run();
  expect(log).toMatch(/checkpoint at op (\d+),.*\nstopped: at op \1, checkpoint \1\nopen: /);
  expect(log).toMatch(/: [1-9] requests in flight.*\nlog: writing a checkpoint/);
  expect(log).toMatch(/takes too long.*\nstopped: /);
  expect(log).toMatch(/writing a checkpoint.*\n(kills|power cuts) during a stop/);
});

test("after damage that follows a stop, the server refuses to start or has every op", () => {
  const overrides = { replicas: 1, without: ["night", "rollout", "books"] };
  const { failure, coverage } = runSeed(10n, { overrides, canary: undefined, twice: false });
  expect(failure).toBe(null);
  for (const outcome of ["refuses to start", "starts with every op"]) {
    expect(coverage[`damage after a clean stop: the server ${outcome}`], outcome).toBeGreaterThan(
      0,
    );
  }
});

test("the primary of a cluster hands over before it stops", () => {
  const overrides = { replicas: 3, trials: [["planned", "stop"]] } as const;
  const { failure, coverage } = runSeed(27n, { overrides, canary: undefined, twice: false });
  expect([failure, coverage["clean stop: the primary has handed over"]]).toEqual([null, 1]);
});
