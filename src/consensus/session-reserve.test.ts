// @module-tag quick
/** When an idle primary logs pulses. test/consensus/full-and-needed.test.ts shows what they achieve. */
import { expect, test } from "vitest";
import { FitnessFlag } from "../wire/fitness-message.ts";
import { SessionReserve } from "./session-reserve.ts";

const healthy = FitnessFlag.votes | FitnessFlag.open;

/** The head after two idle seconds at op 470. Replica 1 reports these flags, and replica 2 syncs. */
function headAfterRest(flags: number, headLevel: number): number {
  const state = { op: 470, headLevel, replicaCount: 3, quorums: { replication: 2 } };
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
  expect(headAfterRest(healthy, 7)).toBe(481);
});

test.each([
  ["is down", 0, 7],
  ["is full", healthy | FitnessFlag.lacksRoom, 7],
  ["is healthy, but the level admits releases that send no reports", healthy, 6],
])("it stays if the other follower %s", (_, flags, level) => {
  expect(headAfterRest(flags, level)).toBe(470);
});
