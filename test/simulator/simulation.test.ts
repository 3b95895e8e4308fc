/**
 * A handful of seeds, each twice: they pass, and pass the same way. `npm run pacioli -- simulate`
 * runs as many as one likes.
 */
import { expect, test } from "vitest";
import { everyNth, nightlyTest, sweep } from "../support/sweeps.ts";
import { Zone } from "./atlas.ts";
import { createLoad } from "./clients/load.ts";
import { runCounts } from "./observe-runs.ts";
import { Simulation, type SimulationOptions, type SimulationResult } from "./simulation.ts";

function simulate(seed: bigint, options: Partial<SimulationOptions> = {}): SimulationResult {
  return new Simulation({
    seed,
    overrides: { replicas: 1 },
    createLoad,
    canary: null,
    onLog: null,
    ...options,
  }).run();
}

test.each(everyNth(3, [2n, 1n, 5n]))("seed %d runs the same way twice", sweep, (seed) => {
  const first = simulate(seed);
  const second = simulate(seed, { onLog: () => {} });
  expect(second.digest).toBe(first.digest);
  expect(first.committedOps).toBeGreaterThanOrEqual(64);
});

nightlyTest("other seeds run otherwise", () => {
  expect(simulate(3n).digest).not.toBe(simulate(4n).digest);
});

test("a cluster without faults hangs on nobody's luck", () => {
  const { faults, replicas } = simulate(9n, { overrides: { replicas: 1, calm: true } });
  expect(faults).toEqual({});
  expect(replicas["restarts"]).toBe(undefined);
  expect(replicas["checkpoints"]).toBeGreaterThan(1);
});

test("runs are written and merged, and ids and queries find what is in them", () => {
  const { replicas } = simulate(1n, { overrides: { replicas: 1, without: ["rollout"] } });
  for (const name of runCounts) expect(replicas[name], name).toBeGreaterThan(0);
});

nightlyTest("the state is asked when the last op does not wait for its checkpoint any more", () => {
  expect(simulate(21n, { overrides: { replicas: 3 } }).committedOps).toBeGreaterThan(0);
});

nightlyTest("a state sync over a very narrow link gets the time that its blocks take", () => {
  // This seed's network is slow. With the smallest socket buffers it carries two blocks a second.
  const overrides = { replicas: 3, streams: true, calm: true, without: ["night", "books"] };
  const simulation = new Simulation({
    seed: 15448n,
    overrides,
    createLoad,
    canary: null,
    onLog: null,
  });
  simulation.sockets!["capacity"] = () => 4096;
  // The replica stays down until the load is over, and must then catch up.
  simulation.after(1000, () => simulation.crash(simulation.places[2]!, true, 3_600_000_000));
  simulation.phases["chooseCore"] = () => [0, 1, 2];
  const { simulatedUs, replicas } = simulation.run();
  expect(replicas["state syncs"]).toBeGreaterThan(0);
  expect(simulatedUs - simulation.phases["progressAtUs"]).toBeGreaterThan(120_000_000);
});

nightlyTest("faults spare the last prepare of an op that only one checkpoint covers", () => {
  const overrides = { replicas: 3, calm: true, without: ["night", "rollout"] };
  const simulation = new Simulation({ seed: 9n, overrides, createLoad, canary: null, onLog: null });
  const { atlas, layout, queue } = simulation;
  const voters = simulation.places.slice(0, 3);
  const spared: boolean[] = [];
  const runNext = queue.runNext.bind(queue);
  queue.runNext = () => {
    const ops = voters.map(({ parts }) => parts?.superblock.checkpointOp ?? 0);
    const op = Math.max(...ops);
    if (ops.filter((each) => each === op).length === 1 && !spared.includes(true)) {
      const victim = voters[ops.indexOf(op)]!;
      const { budget } = simulation.faults;
      const mayStrike = () => !budget["isLast"](victim, Zone.prepares, layout.slotOf(op));
      const amongOthers = mayStrike();
      const { isDamaged } = atlas;
      atlas.isDamaged = (replica, zone) => zone === Zone.prepares && replica !== victim.index;
      spared.push(amongOthers && !mayStrike());
      atlas.isDamaged = isDamaged;
    }
    return runNext();
  };
  simulation.run();
  expect(spared).toContain(true);
});

nightlyTest.each([14n, 20n])(
  "seed %d: nobody executes anything while the state is compared",
  (seed) => {
    const executed: string[] = [];
    let comparing = false;
    const simulation = new Simulation({
      seed,
      overrides: { replicas: 3, outages: 1 },
      createLoad: (world) => {
        const load = createLoad(world);
        const finish = load.finish.bind(load);
        const onPrepareExecuted = load.onPrepareExecuted.bind(load);
        load.onPrepareExecuted = (replica, op, prepare, replayed) => {
          if (comparing) executed.push(`op ${op} on replica ${replica}`);
          onPrepareExecuted(replica, op, prepare, replayed);
        };
        load.finish = (core) => {
          comparing = true;
          // Transfers expire: a replica outside of the core, or a standby, could execute the pulse.
          const untilUs = simulation.nowUs + 1_000_000;
          while (simulation.nowUs < untilUs) simulation.queue.runNext();
          expect(executed).toEqual([]);
          finish(core);
        };
        return load;
      },
      canary: null,
      onLog: null,
    });
    simulation.run();
    expect(comparing).toBe(true);
  },
);

nightlyTest.each([
  ["has large requests", 5347n, "transfers created", 20_000],
  ["groups many requests", 5368n, "requests in groups", 500],
])("a seed that %s has room on its disks", (_, seed, count, countMin) => {
  const overrides = { replicas: 1, without: ["themes", "books"] };
  const { committedOps, load } = simulate(seed, { overrides });
  expect(committedOps).toBeGreaterThan(250);
  expect(load[count]).toBeGreaterThan(countMin);
});
