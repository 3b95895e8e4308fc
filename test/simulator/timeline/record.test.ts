/** A timeline records what happened in a run, and recording changes nothing. */
import { describe, expect, test } from "vitest";
import { firstInCi } from "../../support/sweeps.ts";
import { createLoad } from "../clients/load.ts";
import { Simulation } from "../simulation.ts";
import type { SwarmOverrides } from "../swarm.ts";
import { Ending, EventKind, Fate, Role, type TimelineData } from "./data.ts";
import { clusterSize, listen } from "./listen.ts";
import { TimelineRecorder } from "./recorder.ts";

interface Recorded {
  readonly data: TimelineData;
  readonly digest: string;
  readonly simulation: Simulation;
}

function simulation(seed: bigint, overrides: SwarmOverrides): Simulation {
  return new Simulation({ seed, overrides, createLoad, canary: null, onLog: null });
}

function record(seed: bigint, overrides: SwarmOverrides): Recorded {
  const watched = simulation(seed, overrides);
  const recorder = new TimelineRecorder(clusterSize(watched));
  listen(watched, recorder);
  const { digest, simulatedUs: endUs } = watched.run();
  const data = recorder.finish({ seed: String(seed), failure: null, command: "", endUs });
  return { data, digest, simulation: watched };
}

describe.each(
  firstInCi(1, [
    ["packets", { replicas: 3, standbys: 1, streams: false }],
    ["byte streams", { replicas: 2, streams: true }],
  ]),
)("over %s", (_, overrides) => {
  const { data, digest, simulation: watched } = record(7n, overrides);

  test("a run that is watched is the same", () => {
    expect(simulation(7n, overrides).run().digest).toBe(digest);
  });

  test("replicas have led, and have executed the log in the end", () => {
    const ops = data.states.map(({ commit }) => commit.at(-1)!);
    expect(Math.max(...ops)).toBeGreaterThanOrEqual(watched.swarm.opsMin);
    const roles = data.states.flatMap(({ role }) => role);
    expect(roles).toContain(Role.primary);
    expect(roles).toContain(Role.follower);
    for (const { at } of data.states) expect(at).toEqual(at.toSorted((a, b) => a - b));
  });

  test("every fault that was counted has its line", () => {
    const { events, texts } = data;
    const lines: Record<string, number> = {};
    events.kind.forEach((kind, row) => {
      const name = texts[events.name[row]!]!;
      if (kind === EventKind.fault) lines[name] = (lines[name] ?? 0) + 1;
    });
    expect(lines).toEqual(watched.faultCounts);
  });

  test("requests that were answered have waited until then", () => {
    const { ending, at, until } = data.requests;
    const answered = ending.filter((each) => each === Ending.answered);
    expect(answered).toHaveLength(watched.answered);
    expect(ending).not.toContain(Ending.waiting);
    expect(at.every((since, row) => until[row]! >= since)).toBe(true);
  });

  test("messages go from one end to another, and no faster than the network", () => {
    const { from, to, took, fate } = data.messages;
    expect(from.length).toBeGreaterThan(1000);
    const { delayMinUs } = watched.swarm.network;
    expect(from.every((end, row) => end !== to[row])).toBe(true);
    const arrived = took.filter((_, row) => fate[row] === Fate.arrived);
    expect(Math.min(...arrived.slice(0, 10_000))).toBeGreaterThanOrEqual(delayMinUs);
  });
});

test("links that are cut are told with both of their ends", () => {
  const watched = simulation(1n, { replicas: 3, standbys: 0, streams: false });
  const recorder = new TimelineRecorder(clusterSize(watched));
  listen(watched, recorder);
  const { network, queue } = watched;
  watched.after(5, () => network.cutLink(0, 2));
  watched.after(9, () => network.restoreLinks());
  while (queue.nowUs < 9) queue.runNext();
  queue.runNext();
  const { cuts } = recorder.finish({ seed: "1", failure: null, command: "", endUs: 9 });
  expect(cuts).toEqual({
    at: [5, 5, 9, 9],
    end: [0, 2, 0, 2],
    to: [0b100, 0, 0, 0],
    from: [0, 0b001, 0, 0],
  });
});

test("of too many rows the newest are kept, and the others are counted", () => {
  const size = { replicas: 1, standbys: 0, clients: 1 };
  const recorder = new TimelineRecorder(size, { messages: 10, events: 5 });
  const facts = { took: 1, from: 0, to: 1, command: 1, view: 0, number: 0, size: 256, fate: 0 };
  for (let at = 0; at < 17; at += 1) recorder.onMessage({ at, ...facts });
  for (let timeUs = 0; timeUs < 23; timeUs += 1) {
    recorder.onEvent(EventKind.log, { timeUs, who: "r0", event: "log", detail: "" });
  }
  const end = { seed: "1", failure: null, command: "", endUs: 100 };
  const { messages, messagesLeftOut, events, eventsLeftOut } = recorder.finish(end);
  expect(messages.at).toEqual([7, 8, 9, 10, 11, 12, 13, 14, 15, 16]);
  expect(events.at).toEqual([18, 19, 20, 21, 22]);
  expect([messagesLeftOut, eventsLeftOut]).toEqual([7, 18]);
});
