/**
 * A replica dies in an election, and comes back with a damaged checkpoint that its peers have left behind. About one seed
 * in 200 gets there, so this test builds the situation.
 */
import { expect, test } from "vitest";
import type { Replica } from "../../../src/consensus/replica.ts";
import { Command } from "../../../src/wire/header.ts";
import { viewHeader } from "../../../src/wire/replica-headers.ts";
import { Zone } from "../atlas.ts";
import { createLoad } from "../clients/load.ts";
import { DiskDamage } from "../disk-damage.ts";
import { Simulation } from "../simulation.ts";
import { canaries } from "./all.ts";
import type { Canary } from "./canary.ts";

const neverUs = 3_600_000_000;

/** The checkers do not see the lost messages either. Returns a function that ends the loss. */
function loseLogs(replica: Replica): () => void {
  const { onMessage } = replica;
  replica.onMessage = (message, sender) => {
    const { command, words } = message;
    if (command !== Command.view || words[viewHeader.word.checkpointOnly] === 1)
      onMessage.call(replica, message, sender);
  };
  return () => {
    replica.onMessage = onMessage;
  };
}

function run(canary: Canary | null): void {
  const overrides = { replicas: 3, calm: true, without: ["night", "rollout", "books"] };
  const simulation = new Simulation({ seed: 9n, overrides, createLoad, canary, onLog: null });
  const { queue, places, faults } = simulation;
  const checkpointOf = (index: number) => places[index]!.parts?.superblock.checkpointOp ?? 0;
  function* story() {
    while (places.slice(0, 3).some(({ index }) => checkpointOf(index) === 0)) yield;
    const { view } = places[0]!.parts!.superblock;
    const victim = places[(view + 2) % 3]!;
    simulation.crash(places[view % 3]!, false, 5_000_000);
    const { superblock } = victim.parts!;
    while (superblock.view === superblock.logView) yield;
    simulation.crash(victim, false, neverUs);
    while (checkpointOf(view % 3) < 4 * superblock.checkpointOp) yield;
    simulation.phases["replicas"].start(victim);
    // The first block that a start reads is the manifest.
    victim.disk.traps.set("start-rot", (_, fileAt) => {
      const { zone, index } = simulation.atlas.areaAt(fileAt);
      if (zone === Zone.grid) new DiskDamage(faults).rotBlock(victim, index);
      return zone === Zone.grid;
    });
    // The new log must not arrive before the checkpoint. So it is lost until the replica has reopened.
    while (victim.parts === null) yield;
    const first = victim.parts.replica;
    loseLogs(first);
    // Peers drop its first question, because they have not vetted it yet.
    while (!first.watch.isVetted) yield;
    first.questions.askCheckpoint();
    while ((victim.parts?.replica ?? first) === first) yield;
    simulation.callbacks.after(3_000_000, loseLogs(victim.parts.replica));
  }
  const steps = story();
  const runNext = queue.runNext.bind(queue);
  queue.runNext = () => {
    steps.next();
    return runNext();
  };
  simulation.run();
}

test("a replica that syncs while it opens keeps its log view", () => {
  expect(() => run(null)).not.toThrow();
  const canary = canaries.find(({ name }) => name === "sync-claims-log-view")!;
  expect(() => run(canary)).toThrow("has never received it");
});
