// @module-tag quick
/** A replica refuses transitions that its role does not allow, and notices inconsistent state on the next tick. */
import { expect, test } from "vitest";
import { type Replica, Status } from "../../src/consensus/replica.ts";
import type { ReplicaState } from "../../src/consensus/replica-state.ts";
import { Cluster } from "./cluster.ts";
import { type Log, OneReplica } from "./harness.ts";

/** A follower in view 0 that has executed op 4 of 6. It would lead view 1. */
function follower(): OneReplica {
  const replica = new OneReplica();
  replica.log.extend(8, 0);
  return replica.follow(6, 4);
}

test.each<[string, (state: ReplicaState, log: Log) => void]>([
  ["views rise", (state) => state.enterView(0)],
  ["only the primary commits", (state) => state.commitNext(3)],
  ["only the primary assigns ops", (state, log) => state.appendOp(log.header(7), 0)],
  ["the log only grows", (state, log) => state.advanceHead(5, log.header(5), 0)],
  ["the header belongs to the head", (state, log) => state.advanceHead(7, log.header(8), 0)],
  ["only a view change replaces", (state, log) => state.replaceLog(5, log.header(5), 0)],
  ["only a committed op", (state, log) => state.markExecuted(log.header(5))],
])("at a follower: %s", (rule, change) => {
  const { state, log } = follower();
  expect(() => change(state, log)).toThrow(rule);
});

test.each<[string, (state: ReplicaState, log: Log) => void]>([
  ["keeps every executed op", (state, log) => state.replaceLog(3, log.header(3), 0)],
  ["applies to the log of its view", (state) => state.learnCommit(5)],
  ["a view is durable before it begins", (state) => state.becomeNormal()],
])("in a view change: %s", (rule, change) => {
  const { state, log } = follower();
  state.enterView(1);
  expect(() => change(state, log)).toThrow(rule);
});

test("an outdated commit number changes nothing", () => {
  const { state } = follower();
  state.learnCommit(2);
  expect(state.commitMax).toBe(4);
});

test("a stopped replica does not vote", () => {
  const { state, viewChange, sent } = follower();
  state.stop();
  viewChange.vote();
  expect([state.status, sent]).toEqual([Status.stopped, []]);
});

test.each<[string, (replica: Replica) => void]>([
  [
    "is known to be committed",
    (replica) => {
      replica["position"].commitMin += 100;
    },
  ],
  ["a primary sends heartbeats", (replica) => replica.primary.leave()],
])("a tick reports: %s", (rule, damage) => {
  const cluster = new Cluster(3);
  cluster.askTimes(1);
  const { replica } = cluster.primary!;
  replica.tick();
  damage(replica);
  expect(() => replica.tick()).toThrow(rule);
});
