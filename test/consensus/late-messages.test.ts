/** Messages that outlive the file or the start of their sender or receiver. */
import { expect, test } from "vitest";
import { superblockCopySpacing } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { blankFile, Cluster, fromReplica, type Node } from "./cluster.ts";
import {
  acknowledged,
  begin,
  commandOf,
  expectKept,
  holds,
  otherClient,
  reach,
  replaceFile,
  viewOf,
  votes,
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

test("a late report of a lost file does not count after `recover` was repeated", () => {
  const [cluster, primary, next, third] = begin(5);
  const [first, second] = [3, 4].map((n) => cluster.nodes[(primary.index + n) % 5]!) as [
    Node,
    Node,
  ];
  let late: Uint8Array | null = null;
  // The first replacement's requests reach one peer only, whose reports are delayed.
  cluster.loses = (from, to, bytes) => {
    const command = commandOf(bytes);
    if (from === first.index && command === Command.getView) return to !== second.index;
    if (from === second.index && command === Command.joinView) late = bytes;
    return from === second.index && (command === Command.joinView || command === Command.exitView);
  };
  replaceFile(first);
  for (let start = 0; start < 3; start += 1) {
    wait(cluster, 3);
    replaceFile(first);
  }
  // That peer loses power, and the replacement finishes without it.
  second.stop();
  cluster.loses = () => false;
  reach(cluster, () => votes(first));
  // Its file turns out to be lost.
  replaceFile(second);
  reach(cluster, () => votes(second));
  primary.restart();
  reach(cluster, () => cluster.primary === next && cluster.level([0, 1, 2, 3, 4]));
  wait(cluster, 1.5);
  for (const one of [primary, first])
    for (const other of [next, third, second]) cluster.cutBetween(one.index, other.index);
  const op = acknowledged(cluster);
  primary.receive(late!, fromReplica);
  wait(cluster, 1);
  cluster.cut.clear();
  expectKept(cluster, op);
});

test("nor does it with three replicas, where a hung disk lets one peer run ahead", () => {
  const [cluster, primary, first, second] = begin();
  let request: Uint8Array | null = null;
  second.io.stalled.add(0).add(superblockCopySpacing);
  cluster.loses = (from, to, bytes) => {
    if (from !== first.index || commandOf(bytes) !== Command.getView) return false;
    if (request === null || viewOf(bytes) > viewOf(request)) request = bytes;
    return to !== second.index;
  };
  for (let start = 0; start < 3; start += 1) {
    replaceFile(first);
    wait(cluster, 3);
  }
  first.stop();
  second.crash(1);
  second.start();
  cluster.loses = () => false;
  replaceFile(first);
  reach(cluster, () => votes(first));
  wait(cluster, 1.5);
  let late: Uint8Array | null = null;
  cluster.loses = (from, _, bytes) => {
    if (from === second.index && commandOf(bytes) === Command.joinView) late = bytes;
    return from === second.index;
  };
  second.receive(request!, fromReplica);
  wait(cluster, 0.1);
  second.stop();
  cluster.loses = () => false;
  replaceFile(second);
  reach(cluster, () => votes(second));
  primary.restart();
  reach(cluster, () => cluster.primary === first && cluster.level([0, 1, 2]));
  wait(cluster, 1.5);
  for (const other of [first, second]) cluster.cutBetween(primary.index, other.index);
  const op = acknowledged(cluster);
  if (late !== null) primary.receive(late, fromReplica);
  wait(cluster, 1);
  cluster.cut.clear();
  expectKept(cluster, op);
});

test("a replacement asks for no view while the peers' disks hang and cannot store its id", () => {
  const [cluster, primary, other, lost] = begin();
  const { view } = primary.replica;
  for (const { io } of [primary, other]) io.stalled.add(0);
  const asked = new Set<number>();
  cluster.loses = (from, _, bytes) => {
    if (from === lost.index && commandOf(bytes) === Command.getView) asked.add(viewOf(bytes));
    return false;
  };
  for (let start = 0; start < 3; start += 1) {
    replaceFile(lost);
    wait(cluster, 2);
  }
  expect(Math.max(...asked)).toBe(0);
  for (const { io } of [primary, other]) io.stalled.clear();
  reach(cluster, () => votes(lost));
  expect(Math.max(...asked)).toBe(view + 3);
});

test.each(["lost pings", "late pongs"])(
  "one of two does not go through views unseen: %s",
  (how) => {
    const [cluster, lost, other] = begin(2);
    const ping = pingWithoutVote(cluster, other);
    const stranded = otherClient(cluster);
    wait(cluster, 1.5);
    expect(cluster.primary).toBe(lost);
    const pongs: Uint8Array[] = [];
    if (how === "late pongs") {
      cluster.loses = (from, _, bytes) => {
        if (from === other.index && commandOf(bytes) === Command.pong) pongs.push(bytes);
        return false;
      };
      wait(cluster, 3);
    }
    let late: Uint8Array | null = null;
    cluster.loses = (from, _, bytes) => {
      const command = commandOf(bytes);
      if (from === lost.index && command === Command.view) late = bytes;
      if (how === "late pongs") return true;
      return command !== (from === lost.index ? Command.ping : Command.pong);
    };
    lost.receive(ping, fromReplica);
    stranded.send(lost);
    for (let step = 0; step < 15; step += 1) {
      if (pongs.length > 0) lost.receive(pongs[step % pongs.length]!, fromReplica);
      wait(cluster, 2);
    }
    expectLateViewIgnored(cluster, lost, other, late);
  },
);

test.each([2, 3])("late rejections do not stop a rebuilt replica of %i", (count) => {
  const [cluster, , lost] = begin(count);
  const late = new Map<number, Uint8Array>();
  cluster.loses = (from, to, bytes) => {
    if (from === lost.index && commandOf(bytes) === Command.ping && !late.has(to))
      late.set(to, bytes);
    return false;
  };
  // The clock is behind, so the new file seems older than the lost one.
  lost.stop();
  lost.io = blankFile(lost.format, true, 0).clone(1);
  lost.start();
  reach(cluster, () => votes(lost));
  for (const [to, ping] of late) cluster.nodes[to]!.receive(ping, fromReplica);
  expectKept(cluster, acknowledged(cluster));
});

/** Rebuilds the follower of two, and returns a ping from the time when it had no vote. */
function pingWithoutVote(cluster: Cluster, node: Node): Uint8Array {
  let ping: Uint8Array | null = null;
  cluster.loses = (from, _, bytes) => {
    if (from === node.index && commandOf(bytes) === Command.ping) ping ??= bytes;
    return false;
  };
  replaceFile(node);
  reach(cluster, () => votes(node));
  return ping!;
}

/** After the file of `lost` is rebuilt, its late `view` must change nothing. */
function expectLateViewIgnored(cluster: Cluster, lost: Node, other: Node, late: Uint8Array | null) {
  cluster.loses = () => false;
  cluster.others.length = 0;
  replaceFile(lost);
  reach(cluster, () => votes(lost));
  wait(cluster, 1.5);
  const op = acknowledged(cluster);
  if (late !== null) other.receive(late, fromReplica);
  expect(holds(other, op), "the acknowledged op is still in the log").toBe(true);
  expectKept(cluster, op);
}

test("one of two does not go through views that its peer forgets in a power cut", () => {
  const [cluster, lost, other] = begin(2);
  const ping = pingWithoutVote(cluster, other);
  const stranded = otherClient(cluster);
  wait(cluster, 1.5);
  let late: Uint8Array | null = null;
  other.io.stalled.add(0).add(superblockCopySpacing);
  cluster.loses = (from, _, bytes) => {
    const command = commandOf(bytes);
    if (from === other.index) return command !== Command.pong;
    if (command === Command.view) late = bytes;
    return command !== Command.ping && command !== Command.joinView;
  };
  lost.receive(ping, fromReplica);
  stranded.send(lost);
  cluster.until(() => late !== null, 20);
  lost.restart();
  reach(cluster, () => lost.opened);
  lost.receive(ping, fromReplica);
  wait(cluster, 6);
  lost.stop();
  other.crash(1);
  other.start();
  expectLateViewIgnored(cluster, lost, other, late);
});

test("one of two does not go through views on a late pong from the cluster's first moments", () => {
  const cluster = new Cluster(2);
  const [other, lost] = cluster.nodes as [Node, Node];
  let pong: Uint8Array | null = null;
  cluster.loses = (from, _, bytes) => {
    if (from === other.index && commandOf(bytes) === Command.pong) pong ??= bytes;
    return false;
  };
  other.io.stalled.add(0);
  wait(cluster, 0.5);
  other.io.stalled.clear();
  cluster.askTimes(2);
  const ping = pingWithoutVote(cluster, other);
  const stranded = otherClient(cluster);
  wait(cluster, 1.5);
  let late: Uint8Array | null = null;
  cluster.loses = (from, _, bytes) => {
    if (from === lost.index && commandOf(bytes) === Command.view) late = bytes;
    return true;
  };
  lost.receive(ping, fromReplica);
  stranded.send(lost);
  for (let step = 0; step < 15; step += 1) {
    lost.receive(pong!, fromReplica);
    wait(cluster, 2);
  }
  expectLateViewIgnored(cluster, lost, other, late);
});

test("a replacement regains its vote although a peer told it alone of a new view, and died", () => {
  const [cluster, primary, lost, ahead] = begin(5);
  cluster.lost.add(Command.getPrepare);
  replaceFile(lost);
  reach(cluster, () => lost.opened && lost.replica.isNormalFollower);
  const { view } = primary.replica;
  // The followers miss the heartbeats, and only one hears their votes.
  cluster.loses = (from, to, bytes) => {
    const command = commandOf(bytes);
    if (from === ahead.index) return to !== lost.index;
    if (command === Command.exitView) return to !== ahead.index;
    return command === Command.commit || command === Command.view;
  };
  reach(cluster, () => ahead.parts!.superblock.view > view);
  ahead.stop();
  cluster.loses = () => false;
  cluster.lost.clear();
  reach(cluster, () => votes(lost));
});
