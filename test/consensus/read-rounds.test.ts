/**
 * Late and repeated messages of a round of reads, with a write in between. Each test leads a read to a member that
 * lacks the write, and then delivers what could make that member answer too early.
 */
import { expect, test } from "vitest";
import type { Message } from "../../src/bus/message-pool.ts";
import { openRoundsMax } from "../../src/consensus/reads/read-index.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { readIndexHeader } from "../../src/wire/read-index-message.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, fromReplica, type Node } from "./cluster.ts";

interface Sent {
  readonly from: Node;
  readonly to: Node;
  readonly isAnswer: boolean;
  readonly bytes: Uint8Array;
}

/** Long enough for a member to repeat its question, and too short for a primary to give up. */
const repeatSeconds = 0.25;

class World extends Cluster {
  /** The primary of the first view. */
  readonly leader: Node;
  readonly readers = [new TestClient(2), new TestClient(3)] as const;
  /** Every question and answer so far, delivered or not. */
  readonly sent: Sent[] = [];
  /** These questions and answers arrive only if the test delivers them. */
  delays: (message: Sent) => boolean = () => false;
  /** It gets no prepares. */
  lagging: Node | null = null;
  private written = 0;
  /** By reader: the last write that was acknowledged before its read began. */
  private readonly mustSee = new Map<number, number>();

  constructor(replicaCount = 3, standbyCount = 0, options: ClusterOptions = {}) {
    super(replicaCount, { standbyCount, ...options });
    this.write();
    this.leader = this.primary!;
    for (const reader of this.readers) {
      this.others.push(reader);
      this.leader.receive(reader.register(), fromClient);
      expect(this.until(() => reader.inFlight === null)).toBe(true);
      reader.readsHere = true;
    }
    this.write();
    expect(this.until(() => this.level(this.nodes.map(({ index }) => index)))).toBe(true);
    this.loses = (from, to, bytes) => {
      const command = bytes[frame.at.command];
      if (command === Command.prepare) return to === this.lagging?.index;
      // A read that is passed on would be answered by another member than the one under test.
      if (command !== Command.readIndex) return command === Command.request;
      const isAnswer = bytes[readIndexHeader.at.answer] === 1;
      const message = { from: this.nodes[from]!, to: this.nodes[to]!, isAnswer, bytes };
      this.sent.push(message);
      return this.delays(message);
    };
  }

  override onReply(message: Message): boolean {
    const before = this.lastReply;
    super.onReply(message);
    const { client, op } = this.lastReply ?? { client: 0, op: 0 };
    if (this.lastReply !== before)
      expect(op, "the op that a read sees").toBeGreaterThanOrEqual(this.mustSee.get(client) ?? 0);
    return true;
  }

  follower(afterLeader = 1): Node {
    return this.nodes[(this.leader.index + afterLeader) % this.leader.format.replicaCount]!;
  }

  write(): void {
    this.ask();
    this.written = this.lastReply!.op;
  }

  /** Sends a read, and lets the member begin a round. No time passes. */
  begin(reader: TestClient, node: Node): void {
    const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
    this.mustSee.set(reader.id, this.written);
    node.receive(reader.request(Operation.lookupAccounts, body), fromClient);
    node.replica.flush();
  }

  /** Returns whether the read is answered within a tick. */
  read(reader: TestClient, node: Node): boolean {
    this.begin(reader, node);
    this.tick();
    return reader.inFlight === null;
  }

  wait(seconds: number): void {
    this.until(() => false, seconds);
  }

  deliver(messages: readonly Sent[]): void {
    expect(messages.length).toBeGreaterThan(0);
    for (const { to, bytes } of messages) to.receive(bytes, fromReplica);
    this.tick();
  }

  answersTo(node: Node): Sent[] {
    return this.sent.filter(({ to, isAnswer }) => to === node && isAnswer);
  }

  questionsOf(node: Node): Sent[] {
    return this.sent.filter(({ from, isAnswer }) => from === node && !isAnswer);
  }

  /** The others elect a primary and commit a write. The minority's timers stand still, so it notices nothing. */
  depose(...minority: Node[]): void {
    for (const node of minority) {
      node.replica.tick = () => {};
      for (const other of this.nodes)
        if (!minority.includes(other)) this.cutBetween(node.index, other.index);
    }
    expect(this.until(() => this.primary !== null && this.primary !== this.leader)).toBe(true);
    this.write();
    for (const { replica } of minority) Reflect.deleteProperty(replica, "tick");
    expect(this.leader.replica.isNormalPrimary).toBe(true);
  }

  /** The read still waits. Once all messages arrive again it is answered, without a retry. */
  expectWaitsUntilHealed(reader: TestClient): void {
    this.wait(repeatSeconds);
    expect(reader.inFlight).not.toBeNull();
    this.delays = () => false;
    this.lagging = null;
    this.cut.clear();
    this.lost.clear();
    expect(this.until(() => reader.inFlight === null)).toBe(true);
  }
}

const roles = ["follower", "standby"] as const;

/** A cluster with a member that will miss the next write. */
function withLagging(role: (typeof roles)[number]) {
  const world = new World(3, role === "standby" ? 1 : 0);
  const member = role === "standby" ? world.nodes[3]! : world.follower();
  world.lagging = member;
  return { world, member, leader: world.leader, first: world.readers[0], second: world.readers[1] };
}

test.each(roles)("a read that reaches a %s during its round waits for the next round", (role) => {
  const { world, member, first, second } = withLagging(role);
  world.delays = ({ to }) => to === member;
  expect(world.read(first, member)).toBe(false);
  const answers = world.answersTo(member);
  world.write();
  expect(world.read(second, member)).toBe(false);
  world.wait(repeatSeconds);
  expect(world.questionsOf(member).length).toBeGreaterThan(1);
  world.deliver(answers);
  expect(first.inFlight).toBeNull();
  world.deliver(answers);
  world.expectWaitsUntilHealed(second);
});

test("a client's next read does not inherit the round of the read that it replaces", () => {
  const { world, member, leader, first } = withLagging("follower");
  world.delays = ({ to }) => to === member;
  expect(world.read(first, member)).toBe(false);
  const answers = world.answersTo(member);
  leader.receive(first.inFlight!, fromClient);
  expect(world.until(() => first.inFlight === null)).toBe(true);
  world.write();
  expect(world.read(first, member)).toBe(false);
  world.deliver(answers);
  world.expectWaitsUntilHealed(first);
});

test.each(roles)("a %s that asks during the primary's round gets the index of the next", (role) => {
  const { world, member, leader, first, second } = withLagging(role);
  world.delays = ({ to, isAnswer }) => to === leader && isAnswer;
  expect(world.read(first, leader)).toBe(false);
  const confirmations = world.answersTo(leader);
  world.write();
  expect(world.read(second, member)).toBe(false);
  world.wait(repeatSeconds);
  expect(world.questionsOf(member).length).toBeGreaterThan(1);
  world.deliver(confirmations);
  expect(first.inFlight).toBeNull();
  world.expectWaitsUntilHealed(second);
});

test.each(roles)("a %s's new question does not take the round of a late copy", (role) => {
  const { world, member, leader, first } = withLagging(role);
  expect(world.read(first, member)).toBe(true);
  const old = world.questionsOf(member);
  world.delays = ({ to, isAnswer }) => to === leader && isAnswer;
  world.deliver(old);
  world.write();
  expect(world.read(first, member)).toBe(false);
  world.deliver(world.answersTo(leader));
  world.expectWaitsUntilHealed(first);
});

test("a late copy that replaces a waiting question neither answers it nor loses it", () => {
  const { world, member, leader, first } = withLagging("follower");
  expect(world.read(first, member)).toBe(true);
  const old = world.questionsOf(member);
  world.delays = ({ to, isAnswer }) => to === leader && isAnswer;
  world.deliver(old);
  world.write();
  expect(world.read(first, member)).toBe(false);
  world.deliver(old);
  world.deliver(world.answersTo(leader));
  world.expectWaitsUntilHealed(first);
});

test.each(["an earlier round", "an earlier process"])("an answer to %s ends no round", (asker) => {
  const { world, member, first, second } = withLagging("follower");
  expect(world.read(first, member)).toBe(true);
  const answers = world.answersTo(member);
  if (asker === "an earlier process") {
    member.restart();
    expect(world.until(() => world.level([member.index]))).toBe(true);
  }
  world.write();
  world.delays = ({ to }) => to === member;
  expect(world.read(second, member)).toBe(false);
  world.deliver(answers);
  world.expectWaitsUntilHealed(second);
});

test("two rounds that begin at one reading of the clock do not share an answer", () => {
  const { world, member, first, second } = withLagging("follower");
  world.delays = ({ to }) => to === member;
  const { now } = world.time;
  expect(world.read(first, member)).toBe(false);
  const answers = world.answersTo(member);
  world.write();
  const later = world.time.now;
  world.time.now = now;
  member.receive(answers[0]!.bytes, fromReplica);
  world.begin(second, member);
  world.time.now = later;
  world.deliver(answers);
  expect(first.inFlight).toBeNull();
  world.expectWaitsUntilHealed(second);
});

test("confirmations from before an election serve only the reads from before it", () => {
  const world = new World();
  const { leader } = world;
  const [first, second] = world.readers;
  world.delays = ({ isAnswer }) => isAnswer;
  expect(world.read(first, leader)).toBe(false);
  const confirmations = world.answersTo(leader);
  world.depose(leader);
  expect(world.read(second, leader)).toBe(false);
  world.wait(repeatSeconds);
  world.deliver(confirmations);
  expect(first.inFlight).toBeNull();
  world.deliver(confirmations);
  world.expectWaitsUntilHealed(second);
});

test("members of a later view do not confirm a deposed primary's question", () => {
  const world = new World();
  const { leader } = world;
  const [reader] = world.readers;
  world.depose(leader);
  // Only questions and answers cross, so the old primary does not learn of the new view.
  const { loses } = world;
  world.cut.clear();
  world.loses = (from, to, bytes) =>
    (from === leader.index || to === leader.index) && bytes[frame.at.command] !== Command.readIndex
      ? true
      : loses(from, to, bytes);
  expect(world.read(reader, leader)).toBe(false);
  expect(world.questionsOf(leader)).toHaveLength(2);
  expect(world.answersTo(leader)).toEqual([]);
  world.loses = loses;
  expect(world.until(() => reader.inFlight === null)).toBe(true);
});

test.each(["primary", "follower"])(
  "two of five answer no read at their %s, however often they ask and confirm",
  (role) => {
    const world = new World(5);
    const { leader } = world;
    const follower = world.follower(4);
    const node = role === "primary" ? leader : follower;
    const [reader] = world.readers;
    expect(world.read(reader, node)).toBe(true);
    world.depose(leader, follower);
    expect(world.read(reader, node)).toBe(false);
    world.deliver([...world.answersTo(leader), ...world.answersTo(leader)]);
    world.expectWaitsUntilHealed(reader);
  },
);

test("a primary that is elected again does not continue the round of its earlier view", () => {
  const world = new World();
  const { leader } = world;
  const [reader] = world.readers;
  const { view } = leader.replica;
  world.depose(leader);
  world.delays = () => true;
  expect(world.read(reader, leader)).toBe(false);
  // It returns for a view of its own. That begins with the write, which it cannot commit yet.
  world.lost.add(Command.prepareOk);
  world.primary!.stop();
  world.cut.clear();
  const leads = () => leader.replica.isNormalPrimary && leader.replica.view > view;
  expect(world.until(leads)).toBe(true);
  world.delays = () => false;
  expect(world.until(() => world.answersTo(leader).length > 0)).toBe(true);
  world.expectWaitsUntilHealed(reader);
});

/** Two reads at one member, two ticks apart. No answer has arrived anywhere. */
function withTwoReads(role: string) {
  const world = new World(3, 1);
  const { leader, readers } = world;
  const member = { follower: world.follower(), standby: world.nodes[3] }[role] ?? leader;
  world.delays = ({ isAnswer }) => isAnswer;
  for (const reader of readers) {
    world.read(reader, member);
    world.tick();
  }
  const confirmations = world.answersTo(leader).filter(({ from }) => from === world.follower());
  const answered = () => readers.map(({ inFlight }) => inFlight === null);
  return { world, member, leader, confirmations, answered };
}

test.each(["primary", ...roles])("rounds at a %s overlap, and each ends by itself", (role) => {
  const { world, leader, confirmations, answered } = withTwoReads(role);
  expect(confirmations).toHaveLength(2);
  world.delays = ({ to }) => to === leader;
  world.deliver([confirmations[0]!]);
  expect(answered()).toEqual([true, false]);
  world.deliver([confirmations[1]!]);
  expect(answered()).toEqual([true, true]);
});

test.each(["primary", ...roles])("at a %s, a later answer makes up for a lost one", (role) => {
  const { world, member, confirmations, answered } = withTwoReads(role);
  world.deliver([confirmations[1]!]);
  world.deliver(world.answersTo(member).slice(-1));
  expect(answered()).toEqual([true, true]);
});

test.each(["primary", "follower"])("a read at a %s waits while all rounds are open", (role) => {
  const { world, member, leader, first, second } = withLagging("follower");
  const node = role === "primary" ? leader : member;
  world.delays = ({ to, isAnswer }) => to === node && isAnswer;
  for (let count = 0; count < 3 * openRoundsMax; count += 1) {
    // As if another member had answered the last one.
    first.number += 1;
    world.read(first, node);
  }
  const { nonce } = readIndexHeader.at;
  const nonces = world.questionsOf(node).map(({ bytes }) => `${bytes.subarray(nonce, nonce + 16)}`);
  expect(new Set(nonces).size).toBe(openRoundsMax);
  const answers = world.answersTo(node);
  world.write();
  expect(world.read(second, node)).toBe(false);
  world.deliver(answers);
  world.deliver(answers);
  world.expectWaitsUntilHealed(second);
});

test("reads that follow each other closely share the next round", () => {
  const world = new World();
  const { leader, readers } = world;
  for (let count = 0; count < 20; count += 1) {
    world.begin(readers[count % 2]!, leader);
    world.time.now += 40_000n;
  }
  expect(world.questionsOf(leader)).toHaveLength(2);
  world.tick();
  expect(world.questionsOf(leader)).toHaveLength(4);
  expect(readers.map(({ inFlight }) => inFlight)).toEqual([null, null]);
});

test("each tick counts why a member's oldest read waits", () => {
  const { world, member, leader, first, second } = withLagging("follower");
  const counted = ({ replica }: Node): string[] => {
    const before: Record<string, number> = { ...replica.counters.readWaitTicks };
    world.tick();
    const after = Object.entries(replica.counters.readWaitTicks);
    return after.flatMap(([reason, ticks]) => (ticks > before[reason]! ? reason : []));
  };
  world.write();
  world.delays = ({ isAnswer }) => isAnswer;
  world.read(first, leader);
  world.read(second, member);
  expect([counted(leader), counted(member)]).toEqual([["quorum"], ["primary"]]);
  world.delays = () => false;
  world.wait(repeatSeconds);
  expect([counted(leader), counted(member)]).toEqual([[], ["execution"]]);
  world.lost.add(Command.prepareOk);
  leader.replica.pulses.fillTo(leader.replica.op + 1);
  world.read(first, leader);
  expect(counted(leader)).toEqual(["commit"]);
});
