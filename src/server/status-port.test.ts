// @module-tag quick
import { expect, test, vi } from "vitest";
import { BusHarness, cluster, internal } from "../../test/bus/bus-harness.ts";
import { frameOf } from "../../test/wire/bytes.ts";
import type { Health } from "../consensus/health.ts";
import type { Replica } from "../consensus/replica.ts";
import { Command } from "../wire/header.ts";
import { statusCommand, writeStatusAnswer, writeStatusQuestion } from "../wire/status-message.ts";
import { StatusPort } from "./status-port.ts";

function answer(replica: number, commit: number): Uint8Array {
  const message = frameOf(256);
  const position = { view: 1, op: commit, commit, lag: 0, checkpoint: 0, level: 2 };
  const state = {
    role: "follower",
    condition: "behind",
    reaches: [],
    version: "0.7.0",
    addon: true,
  } as const;
  writeStatusAnswer(message, cluster, { replica, replicaCount: 3, ...position, ...state });
  return message.bytes;
}

test("a peer's lag comes only from that peer, and grows once its answer is outdated", () => {
  const harness = new BusHarness({ bus: { replica: 2, replicaCount: 3 } });
  const state = { replica: 2, replicaCount: 3, commitMax: 100, watch: { isForeign: () => false } };
  const replica = () => state as unknown as Replica;
  const port = new StatusPort({ bus: harness.bus, replica, isDiskFull: () => false, reserve: 0 });
  harness.onDelivered = (message, connection) => {
    if (message.command === statusCommand) port.onMessage(message, connection);
  };
  const [peer, client] = [harness.dial(), harness.dial()];
  harness.turns();
  harness.feed(client, answer(0, 1));
  for (const bytes of [internal(Command.ping, 1).bytes, answer(0, 1), answer(1, 90)]) {
    harness.feed(peer, bytes);
  }
  harness.turns(300);
  state.commitMax = 500;
  expect([port.lagOf(0), port.lagOf(1), port.conditionOf(1)]).toEqual([null, 10, "behind"]);
  for (let tick = 0; tick < 301; tick += 1) port.tick();
  expect([port.lagOf(1), port.conditionOf(1)]).toEqual([410, null]);
  harness.turns(300);
  expect([peer.read().length, client.read().length]).toEqual([3 * 256, 0]);
});

test("it leaves the reserved messages to the replica", () => {
  const harness = new BusHarness({ bus: { replica: 2, replicaCount: 3 } });
  // It has too little of a replica for an answer.
  const state = { replica: 2, replicaCount: 3, watch: { isForeign: () => false } };
  const port = new StatusPort({
    bus: harness.bus,
    replica: () => state as unknown as Replica,
    isDiskFull: () => false,
    reserve: harness.pool.smallCount,
  });
  let questions = 0;
  harness.onDelivered = (message, connection) => {
    if (message.command !== statusCommand) return;
    questions += 1;
    port.onMessage(message, connection);
  };
  const peer = harness.dial();
  harness.turns();
  const question = frameOf(256);
  writeStatusQuestion(question, cluster);
  for (const { bytes } of [internal(Command.ping, 1), question]) harness.feed(peer, bytes);
  harness.turns(300);
  for (let tick = 0; tick < 100; tick += 1) port.tick();
  harness.turns(300);
  expect([questions, peer.read().length]).toEqual([1, 0]);
});

test.each([
  [true, "ready", "opening"],
  [true, "no_quorum", "no_quorum"],
  [false, "ready", "ready"],
])("if rehearses is %s, a replica that is %s reports %s", (rehearses, condition, reported) => {
  const { bus } = new BusHarness({ bus: { replica: 2, replicaCount: 3 } });
  const replica = () => ({}) as Replica;
  const port = new StatusPort({ bus, replica, isDiskFull: () => false, reserve: 0 });
  vi.spyOn(port, "servingHealth", "get").mockReturnValue({ condition } as Health);
  port.rehearses = rehearses;
  expect(port.health.condition).toBe(reported);
});
