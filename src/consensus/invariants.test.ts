// @module-tag quick
import { beforeEach, expect, test } from "vitest";
import { frame } from "../wire/header.ts";
import { brokenInvariant } from "./invariants.ts";
import type { HeaderChain } from "./log/header-chain.ts";
import { ReplicaState, Status } from "./replica-state.ts";

const headerWords = 64;

/** A journal's table: the checksum of each header that it knows. */
class Table {
  readonly headers = new Uint32Array(32 * headerWords);
  checkpointed = 20;
  opMax = 52;

  set(op: number, checksum: number): void {
    this.headers[this.headerAt(op) + frame.word.checksum] = checksum;
  }
  remove(op: number): void {
    this.set(op, 0);
  }
  hasHeader(op: number): boolean {
    return this.headers[this.headerAt(op) + frame.word.checksum] !== 0;
  }
  headerAt(op: number): number {
    return (op % 32) * headerWords;
  }
}

let journal: Table;
let superblock: { view: number; logView: number; checkpointOp: number; recovering: boolean };
let state: ReplicaState;
let chain: { next: number; trusts(op: number): boolean };

/** A follower in view 4 of a cluster of three that has executed op 30 of 32. */
beforeEach(() => {
  journal = new Table();
  for (let op = 21; op <= 32; op += 1) journal.set(op, 1000 + op);
  superblock = { view: 4, logView: 4, checkpointOp: 20, recovering: false };
  const identity = { cluster: new Uint32Array(4), replica: 0, replicaCount: 3, memberCount: 4 };
  state = new ReplicaState(identity, journal as never, superblock as never);
  state["position"].status = Status.normal;
  state["position"].view = 4;
  state["position"].logView = 4;
  state["position"].op = 32;
  state.headChecksum[0] = 1032;
  state["position"].commitMin = 30;
  state.executedChecksum[0] = 1030;
  state["position"].commitMax = 31;
  chain = { next: 20, trusts: (op) => op > chain.next && op <= state.op };
});

function broken(): string | null {
  return brokenInvariant(state, chain as HeaderChain);
}

test("nothing is wrong with a follower that follows, nor with a primary", () => {
  expect(broken()).toBeNull();
  state["position"].view = state["position"].logView = superblock.view = superblock.logView = 6;
  expect(state.isNormalPrimary).toBe(true);
  expect(broken()).toBeNull();
});

test("ops are checkpointed, executed, committed and known in this order", () => {
  state["position"].commitMax = 29;
  expect(broken()).toMatch("op 30 was executed, and only op 29 is known to be committed");
  state["position"].commitMax = 31;
  superblock.checkpointOp = 31;
  expect(broken()).toMatch("the checkpoint covers op 31");
  superblock.checkpointOp = 19;
  expect(broken()).toMatch("the journal gives up ops to 20");
  superblock.checkpointOp = 20;
  journal.opMax = 31;
  expect(broken()).toMatch("the journal has room to op 31");
  state["position"].op = 29;
  expect(broken()).toMatch("the log ends at op 29, and op 30 was executed");
});

test("the journal's table ends with the head and holds what was executed", () => {
  journal.set(33, 5);
  expect(broken()).toMatch("the log ends at op 32, and the journal has the next one");
  journal.remove(33);
  journal.set(32, 5);
  expect(broken()).toMatch("op 32, differs from the journal's");
  journal.remove(32);
  expect(broken()).toMatch("the header of the head, op 32, is unknown");
  journal.set(32, 1032);
  journal.set(30, 5);
  expect(broken()).toMatch("op 30 was executed, but the log holds a different prepare");
  // Below a gap the table may remember an older log.
  chain.next = 31;
  expect(broken()).toBeNull();
});

test("a replica in normal status has the log of its view, durably", () => {
  superblock.logView = 3;
  expect(broken()).toMatch("normal in view 4, and view 4 with the log of 3 is durable");
  state["position"].logView = 3;
  expect(broken()).toMatch("normal in view 4 with the log of view 3");
  // On its way into the view it may well have the log before.
  state["position"].status = Status.viewChange;
  expect(broken()).toBeNull();
  superblock.view = 5;
  expect(broken()).toMatch("view 5 is durable, and the replica in view 4");
  state["position"].logView = 5;
  expect(broken()).toMatch("the log is of view 5, and the replica in view 4");
});

test("a primary has a vote, its state, and executed all but a pipeline", () => {
  state["position"].view = state["position"].logView = superblock.view = superblock.logView = 6;
  state["position"].commitMax = 33;
  expect(broken()).toMatch("primary whose log ends at op 32, and op 33 is committed");
  state["position"].commitMax = 31;
  superblock.recovering = true;
  expect(broken()).toMatch("in place of a lost file");
  superblock.recovering = false;
  state["position"].stateOpen = false;
  expect(broken()).toMatch("without the checkpoint's state");
  state["position"].stateOpen = true;
  state["position"].commitMin = 23;
  state.executedChecksum[0] = 1023;
  expect(broken()).toMatch("numbered op 32, and executed only op 23");
});

test("a standby does not leave for a view before it has its log", () => {
  const identity = { cluster: new Uint32Array(4), replica: 3, replicaCount: 3, memberCount: 4 };
  const standby = new ReplicaState(identity, journal as never, superblock as never);
  Object.assign(standby["position"], state["position"], { status: Status.viewChange, view: 5 });
  standby.headChecksum.set(state.headChecksum);
  standby.executedChecksum.set(state.executedChecksum);
  expect(brokenInvariant(standby, chain as HeaderChain)).toMatch("a standby went to view 5");
});

test("a replica that opens or has stopped is left alone", () => {
  state["position"].op = 0;
  state["position"].status = Status.recovering;
  expect(broken()).toBeNull();
  state["position"].status = Status.stopped;
  expect(broken()).toBeNull();
});
