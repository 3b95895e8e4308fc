// @module-tag quick
import { expect, test } from "vitest";
import type { Health } from "../../consensus/health.ts";
import type { Replica } from "../../consensus/replica.ts";
import { headerSize, tickMs } from "../../core/limits.ts";
import type { Completion } from "../../io/io.ts";
import { MemoryError } from "../../native/system/memory.ts";
import { Operation } from "../../protocol/operations.ts";
import { developmentPreset } from "../../wal/data-file.ts";
import { Command, prepareHeader } from "../../wire/header.ts";
import type { Condition, Role } from "../../wire/status-message.ts";
import { budgetMs, paysToRehearse, Rehearsal } from "./rehearsal.ts";

/** Replica 0 of three. Each step of its stage takes a millisecond. */
class Member {
  rehearses = false;
  condition: Condition = "ready";
  role: Role = "follower";
  /** Of replicas 1 and 2. */
  reports: (Condition | null)[] = ["ready", "ready"];
  reachable = [true, true];
  stepsMax = Number.POSITIVE_INFINITY;
  failure: Error | null = null;
  nowMs = 0;
  readonly counts = { steps: 0, closed: 0, ended: 0, asked: 0 };
  readonly rehearsal: Rehearsal;
  private timer: { readonly completion: Completion; readonly ms: number } | null = null;

  constructor(isNew: boolean) {
    const { counts } = this;
    const step = (): boolean => {
      if (this.failure !== null) throw this.failure;
      this.nowMs += 1;
      return ++counts.steps < this.stepsMax;
    };
    this.rehearsal = new Rehearsal({
      replica: { quorums: { replication: 2 } } as Replica,
      isNew,
      status: this,
      timers: { timeout: (completion, ms) => (this.timer = { completion, ms }) },
      time: { monotonicMs: () => this.nowMs },
      createStage: () => ({ step, close: () => counts.closed++ }),
      onEnded: () => counts.ended++,
    });
  }

  get servingHealth(): Health {
    const peers = this.reachable.map((reachable, at) => ({ replica: at + 1, reachable, lag: 0 }));
    return { condition: this.condition, role: this.role, peers } as unknown as Health;
  }

  conditionOf(replica: number): Condition | null {
    return this.reports[replica - 1]!;
  }

  askPeers(): void {
    this.counts.asked += 1;
  }

  turns(count: number): this {
    for (let left = count; left > 0 && this.timer !== null; left -= 1) {
      const { completion, ms } = this.timer;
      this.timer = null;
      this.nowMs += ms;
      completion.onDone(completion);
    }
    return this;
  }

  receive(command: number, operation: number = Operation.createTransfers): this {
    const bytes = new Uint8Array(headerSize);
    bytes[prepareHeader.at.operation] = operation;
    this.rehearsal.onMessage({ command, bytes });
    return this;
  }

  expectEndAfter(steps: number): void {
    this.turns(10).rehearsal.end();
    expect(this.counts).toMatchObject({ steps, closed: Math.min(steps, 1), ended: 1 });
    expect(this.rehearses).toBe(false);
  }
}

test("a development file never pays for a rehearsal", () => {
  expect(paysToRehearse(developmentPreset)).toBe(false);
});

test("a new member rehearses without a quorum, one slice per turn, until the load ends", () => {
  const member = Object.assign(new Member(true), { condition: "no_quorum", stepsMax: 5 });
  expect([member.turns(3).counts.steps, member.rehearses]).toEqual([3, true]);
  member.expectEndAfter(5);
});

test.each([true, false])("no slice follows a request, when isNew is %s", (isNew) => {
  new Member(isNew).turns(2).receive(Command.request).expectEndAfter(2);
});

test.each([Command.prepare, Command.block])("command %i is work for a new member", (command) => {
  const member = new Member(true).turns(1).receive(Command.ping);
  member.receive(Command.prepare, Operation.upgrade).receive(Command.prepare, Operation.pulse);
  member.turns(1).receive(command).expectEndAfter(2);
});

test("a returning member catches up first, however long that takes", () => {
  const member = Object.assign(new Member(false), { condition: "behind" as Condition });
  expect(member.turns(budgetMs).counts.steps).toBe(0);
  member.condition = "ready";
  expect(member.turns(3).counts.steps).toBe(3);
});

const needs: [string, Partial<Member>][] = [
  ["leads", { role: "primary" }],
  ["cannot reach a peer", { reachable: [true, false] }],
  ["has a peer that is not ready", { reports: ["ready", "opening"] }],
];

test.each(needs)("a returning member that %s is ready at once", (_, need) => {
  Object.assign(new Member(false), need).expectEndAfter(0);
  Object.assign(new Member(false).turns(2), need).expectEndAfter(2);
});

test("an election ends the rehearsal of a returning member", () => {
  Object.assign(new Member(false).turns(2), { condition: "view_change" }).expectEndAfter(2);
});

test("a returning member asks its peers how they are before it rehearses", () => {
  const member = Object.assign(new Member(false), { reports: ["ready", null] });
  expect(member.turns(1).counts).toMatchObject({ steps: 0, asked: 1, ended: 0 });
  member.reports = ["ready", "ready"];
  expect(member.turns(1).counts.steps).toBe(1);
});

test("a follower under load rehearses one slice per tick", () => {
  const member = new Member(false);
  for (let turn = 0; turn < 4; turn += 1) member.receive(Command.prepare).turns(1);
  expect([member.counts.steps, member.nowMs]).toEqual([4, 4 + 3 * tickMs]);
});

test("a slow machine gives up when its time is over", () => {
  new Member(true).turns(2 * budgetMs).expectEndAfter(budgetMs);
});

test("a lack of memory ends only the rehearsal, and a broken invariant is not hidden", () => {
  Object.assign(new Member(true).turns(1), { failure: new MemoryError("none") }).expectEndAfter(1);
  const broken = Object.assign(new Member(true), { failure: new Error("broken") });
  expect(() => broken.turns(1)).toThrow("broken");
});
