// @module-tag quick
/** When an idle primary logs pulses. test/consensus/full-and-needed.test.ts shows what they achieve. */
import { expect, test } from "vitest";
import { FitnessFlag } from "../wire/fitness-message.ts";
import { SessionReserve } from "./session-reserve.ts";

const healthy = FitnessFlag.votes | FitnessFlag.open;

/** The head after two idle seconds at op 470. Replica 1 reports these flags, and replica 2 syncs. */
function headAfterRest(flags: number): number {
  const state = { op: 470, replicaCount: 3, quorums: { replication: 2 } };
  const parts = {
    followers: {
      reporting: (all: number, none = 0) => ((flags & (all | none)) === all ? 0b10 : 0),
    },
    handover: { isDraining: false },
    pulses: { allowed: true, fillTo: (op: number) => (state.op = op) },
    state,
    watch: { answersPings: (replica: number) => replica === 2 },
  };
  const reserve = new SessionReserve(parts as never, 480);
  for (let tick = 0; tick < 200; tick += 1) reserve.tick();
  return state.op;
}

test("the log moves into the next interval beside a follower that syncs", () => {
  expect(headAfterRest(healthy)).toBe(481);
});

test.each([
  ["is down", 0],
  ["is full", healthy | FitnessFlag.lacksRoom],
])("it stays if the other follower %s", (_, flags) => {
  expect(headAfterRest(flags)).toBe(470);
});
