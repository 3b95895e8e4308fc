/**
 * One journal is damaged while another replica lags, and the only intact copy of an op starts last. The election that
 * comes first must wait for it.
 */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import {
  acknowledged,
  begin,
  commandOf,
  damage,
  expectKept,
  headOf,
  holds,
  otherClient,
  type Part,
  placeOf,
  reach,
  said,
  wait,
} from "./schedules.ts";

test("an op is acknowledged only when its redundant header is durable too", () => {
  const [cluster, primary, one, two] = begin();
  const { client, send } = otherClient(cluster);
  const [at] = placeOf(primary, primary.replica.op + 1, "header sector");
  for (const { io } of [one, two]) io.stalled.add(at);
  send(primary);
  expect([holds(primary, headOf(primary)), client.inFlight === null]).toEqual([true, false]);
  one.io.stalled.clear();
  reach(cluster, () => client.inFlight === null, 0.05);
});

const damages: Part[][] = [["prepare"], ["prepare", "header"], ["prepare", "header sector"]];

test.each(damages.map((parts) => ({ parts })))(
  "damage to the newest op is not taken for a torn write: $parts",
  ({ parts }) => {
    const [cluster, primary, holder, behind] = begin();
    behind.stop();
    const op = acknowledged(cluster);
    primary.stop();
    holder.stop();
    damage(holder, op.op, ...parts);
    holder.start();
    behind.start();
    expect(cluster.until(() => cluster.primary !== null, 10)).toBe(false);
    primary.start();
    expectKept(cluster, op);
  },
);

test("a discarded op above the head does not hide that the head is damaged", () => {
  const [cluster, first, second, third] = begin();
  const hasty = [otherClient(cluster), otherClient(cluster)];
  cluster.lost.add(Command.prepare);
  for (const { send } of hasty) send(first);
  const discarded = first.replica.op;
  first.stop();
  cluster.lost.clear();
  reach(cluster, () => cluster.primary === second);
  first.start();
  reach(cluster, () => cluster.level([0, 1, 2]));
  third.stop();
  const op = acknowledged(cluster);
  expect(op.op).toBe(discarded - 1);
  second.stop();
  first.stop();
  damage(first, op.op, "prepare", "header");
  first.start();
  third.start();
  wait(cluster, 10);
  second.start();
  expectKept(cluster, op);
});

test("an op whose misplaced write was to replace one of a later view is not nacked", () => {
  const [cluster, first, second, third] = begin();
  const [payer, hasty] = [otherClient(cluster), otherClient(cluster)];
  reach(cluster, () => cluster.level([0, 1, 2]));
  cluster.lost.add(Command.prepare);
  payer.send(first);
  const op = headOf(first);
  first.stop();
  // The second leads a view whose log the third never receives.
  cluster.lost.add(Command.view);
  reach(cluster, () => second.replica.isNormalPrimary);
  hasty.send(second);
  expect(second.replica.op).toBe(op.op);
  second.stop();
  const [at, size] = placeOf(second, op.op, "prepare");
  const before = second.io.peek(at, size);
  // The first is elected again, and commits its op with the second.
  cluster.loses = (_, to, bytes) => to === third.index && commandOf(bytes) === Command.joinView;
  first.start();
  reach(cluster, () => first.opened && first.replica.isNormalPrimary);
  third.stop();
  cluster.lost.clear();
  cluster.loses = () => false;
  second.start();
  reach(cluster, () => first.replica.commitMin === op.op);
  first.stop();
  second.stop();
  second.io.poke(at, before);
  second.start();
  third.start();
  wait(cluster, 10);
  first.start();
  expectKept(cluster, op);
});

test("of two replicas, the one that has an op prevails over the one that denies it", () => {
  const [cluster, primary, follower] = begin(2);
  const [at, size] = placeOf(follower, primary.replica.op + 1, "header");
  const before = follower.io.peek(at, size);
  const op = acknowledged(cluster);
  primary.stop();
  follower.stop();
  follower.io.poke(at, before);
  damage(follower, op.op, "prepare");
  primary.start();
  follower.start();
  expectKept(cluster, op);
});

test("a discarded op is not reported as part of a newer log", () => {
  const [cluster, first, second, third] = begin();
  const [hasty, other] = [otherClient(cluster), otherClient(cluster)];
  const { view } = first.replica;
  cluster.lost.add(Command.prepare);
  hasty.send(first);
  const discarded = headOf(first);
  first.stop();
  cluster.lost.clear();
  const op = acknowledged(cluster);
  expect(op.op).toBe(discarded.op);
  // The power fails after the next op is sent, and before the primary's own write of it.
  const disk = second.io.afterCrash(1);
  cluster.lost.add(Command.prepareOk);
  other.send(second);
  second.stop();
  second.io = disk;
  third.stop();
  damage(third, op.op, "prepare", "header");
  // The first is elected with a log of which it knows only the next op, and never gets that.
  cluster.lost.clear();
  cluster.lost.add(Command.prepare);
  first.start();
  third.start();
  reach(cluster, () => first.parts!.superblock.logView > view);
  expect(first.parts!.superblock.viewHeaders).not.toContain(discarded.checksum[0]);
  third.stop();
  cluster.lost.clear();
  second.start();
  expectKept(cluster, op, [first, second]);
});

test("damage above the head is cleared once a primary has sent the log", () => {
  const [cluster, primary, damaged, other] = begin();
  damaged.stop();
  for (const ahead of [1, 2, 20]) damage(damaged, primary.replica.op + ahead, "prepare", "header");
  damaged.start();
  reach(cluster, () => cluster.level([0, 1, 2]));
  expect(said(damaged, "3 journal slots are damaged")).toBe(true);
  wait(cluster, 0.1);
  for (const node of cluster.nodes) node.stop();
  damaged.start();
  other.start();
  cluster.ask();
});

test("replicas that cannot vote for good name the way out", () => {
  const [cluster, primary, one, two] = begin();
  const { op } = primary.replica;
  for (const node of cluster.nodes) node.stop();
  damage(one, op + 14, "prepare", "header");
  damage(two, op + 20, "prepare", "header");
  for (const node of cluster.nodes) node.start();
  reach(cluster, () => [one, two].every((node) => said(node, "'pacioli restore ")));
  expect(cluster.primary).toBeNull();
});

test("an election that waits for a lost op names it, and the way out", () => {
  const [cluster, primary, holder, behind] = begin();
  behind.stop();
  const { op } = acknowledged(cluster);
  primary.stop();
  holder.stop();
  damage(holder, op, "prepare");
  holder.start();
  behind.start();
  reach(cluster, () => said(holder, `op ${op} may have been acknowledged`));
  expect(said(holder, "start all replicas")).toBe(true);
});
