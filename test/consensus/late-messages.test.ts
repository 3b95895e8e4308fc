/** Messages that outlive the file or the start of their sender or receiver. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { fromReplica } from "./cluster.ts";
import {
  acknowledged,
  begin,
  commandOf,
  expectKept,
  otherClient,
  reach,
  replaceFile,
  wait,
} from "./schedules.ts";

test("a late report of a lost file does not count as its replacement's", () => {
  const [cluster, primary, next, lost] = begin();
  let late: Uint8Array | null = null;
  // Both followers miss the heartbeats, and only one hears the other's vote.
  cluster.loses = (from, to, bytes) => {
    const command = commandOf(bytes);
    if (from === lost.index && to === next.index && command === Command.joinView) late ??= bytes;
    if (from === lost.index) return true;
    return command === Command.exitView ? to !== lost.index : command === Command.commit;
  };
  reach(cluster, () => late !== null);
  cluster.loses = () => false;
  replaceFile(lost);
  reach(cluster, () => !lost.parts!.superblock.recovering);
  wait(cluster, 1.5);
  expect(cluster.primary).toBe(primary);
  cluster.loses = (_, to, bytes) =>
    commandOf(bytes) === Command.commit ||
    (to === next.index && commandOf(bytes) === Command.prepare);
  const op = acknowledged(cluster);
  primary.stop();
  cluster.loses = () => false;
  next.receive(late!, fromReplica);
  expectKept(cluster, op, [next, lost]);
});

test("late pings of two files that were lost in turn stop nobody", () => {
  const [cluster, primary, one, two] = begin();
  const late = new Map<number, Uint8Array>();
  cluster.loses = (from, to, bytes) => {
    if (to === primary.index && commandOf(bytes) === Command.ping && !late.has(from))
      late.set(from, bytes);
    return false;
  };
  reach(cluster, () => late.size === 2);
  for (const lost of [one, two]) {
    replaceFile(lost);
    reach(cluster, () => !lost.parts!.superblock.recovering);
    wait(cluster, 0.1);
  }
  for (const ping of late.values()) primary.receive(ping, fromReplica);
  expectKept(cluster, acknowledged(cluster));
});

test("a replacement asks for one new view, however often it restarts", () => {
  const [cluster, primary, , lost] = begin();
  cluster.lost.add(Command.getPrepare);
  replaceFile(lost);
  reach(cluster, () => lost.opened && lost.replica.isNormalFollower);
  const { view } = primary.replica;
  lost.restart();
  cluster.lost.clear();
  reach(cluster, () => !lost.parts!.superblock.recovering);
  expect(primary.replica.view).toBe(view);
});

test("a pong from before a reboot does not vouch for an old view", () => {
  const [cluster, old, next, lost] = begin();
  const stranded = otherClient(cluster);
  wait(cluster, 5);
  const late = new Map<number, Uint8Array>();
  cluster.loses = (from, to, bytes) => {
    const command = commandOf(bytes);
    const wanted = command === Command.ping || command === Command.pong;
    if (from === next.index && to === lost.index && wanted) late.set(command, bytes);
    return false;
  };
  reach(cluster, () => late.size === 2);
  const [ping, pong] = [late.get(Command.ping)!, late.get(Command.pong)!];
  const sentAt = cluster.time.now;
  cluster.cutBetween(old.index, next.index);
  cluster.cutBetween(old.index, lost.index);
  reach(cluster, () => cluster.primary === next);
  const op = acknowledged(cluster);

  cluster.cut.clear();
  cluster.cutBetween(next.index, old.index);
  cluster.cutBetween(next.index, lost.index);
  // The monotonic clock of the new boot passes the time of that ping once more.
  const { time } = cluster;
  const back = time.now - sentAt + 2_000_000_000n;
  const rebooted = Object.create(time);
  rebooted.monotonicNs = (target: Uint32Array, at: number) =>
    time.monotonicNs.call(Object.create(time, { now: { value: time.now - back } }), target, at);
  Object.assign(cluster, { time: rebooted });
  replaceFile(lost);
  Object.assign(cluster, { time });
  wait(cluster, 4);
  for (const message of [ping, pong]) lost.receive(message, fromReplica);
  expect(lost.replica.watch.answersPings(next.index)).toBe(false);
  wait(cluster, 3);
  stranded.send(old);
  wait(cluster, 2);
  expect(stranded.client.inFlight).not.toBeNull();
  cluster.cut.clear();
  expectKept(cluster, op);
});
