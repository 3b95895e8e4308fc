/** A replica that syncs or replaces a lost file still keeps what it has promised. */
import { expect, test } from "vitest";
import { levelServed } from "../../src/core/format-level.ts";
import { Command } from "../../src/wire/header.ts";
import { viewHeader } from "../../src/wire/replica-headers.ts";
import { type Cluster, fromClient, fromReplica, type Node } from "./cluster.ts";
import {
  acknowledged,
  askUntilCheckpoint,
  begin,
  commandOf,
  damage,
  expectKept,
  headOf,
  holds,
  isPrepare,
  opOf,
  otherClient,
  reach,
  replaceFile,
  said,
  votes,
  wait,
} from "./schedules.ts";

/** From now on, the replica gets no blocks, and not the prepare of this op. */
function withhold(cluster: Cluster, node: Node, op = -1): void {
  cluster.loses = (_, to, bytes) => {
    const command = commandOf(bytes);
    const withheld =
      command === Command.block || (command === Command.prepare && opOf(bytes) === op);
    return to === node.index && withheld;
  };
}

const isSyncing = (node: Node): boolean => node.parts!.superblock.syncing;

/** Three replicas, of which the last has been away too long, and waits for the blocks of a checkpoint. */
function duringSync(): [Cluster, Node, Node, Node] {
  const [cluster, primary, other, syncing] = begin();
  syncing.stop();
  cluster.askTimes(2 * primary.format.slotCount);
  withhold(cluster, syncing);
  syncing.start();
  reach(cluster, () => isSyncing(syncing));
  return [cluster, primary, other, syncing];
}

test("an op that only a replacement holds is found there", () => {
  const [cluster, primary, behind, fresh] = begin();
  withhold(cluster, fresh, primary.replica.op);
  replaceFile(fresh);
  reach(cluster, () => fresh.opened && fresh.replica.isNormalFollower);
  behind.stop();
  const op = acknowledged(cluster);
  expect([holds(fresh, op), fresh.parts!.superblock.recovering]).toEqual([true, true]);
  primary.stop();
  damage(primary, op.op, "prepare");
  primary.start();
  behind.start();
  expectKept(cluster, op, [primary, behind]);
});

test.each(["primary", "follower"])("an idle cluster of two rebuilds the file of its %s", (role) => {
  const [cluster, primary, follower] = begin(2);
  const lost = role === "primary" ? primary : follower;
  replaceFile(lost);
  reach(cluster, () => !lost.parts!.superblock.recovering, 9);
});

test.each([1, 2])(
  "a discarded op does not block the election after a lost file, beneath a gap of %i",
  (gap) => {
    const [cluster, first, second, third] = begin();
    const clients = Array.from({ length: 2 * gap + 1 }, () => otherClient(cluster));
    reach(cluster, () => cluster.level([0, 1, 2]));
    const committed = headOf(first);
    cluster.lost.add(Command.prepare);
    for (const { send } of clients.slice(0, gap)) send(first);
    first.stop();
    cluster.lost.clear();
    reach(cluster, () => cluster.primary === second && cluster.level([third.index]));
    // The third replica gets only the last of the new ops, and so knows no header of the others.
    cluster.lost.add(Command.headers);
    cluster.loses = (_, __, bytes) =>
      commandOf(bytes) === Command.prepare && opOf(bytes) <= committed.op + gap;
    for (const { send } of clients.slice(gap)) send(second);
    expect(third.replica.op).toBe(committed.op + gap + 1);
    replaceFile(second);
    cluster.lost.clear();
    cluster.loses = () => false;
    first.start();
    reach(cluster, () => !second.parts!.superblock.recovering);
    cluster.ask();
  },
);

test("the ops that a syncing replica acknowledged survive the loss of the primary's file", () => {
  const [cluster, primary, syncing, away] = begin();
  const missed = primary.replica.op + 1;
  withhold(cluster, syncing, missed);
  cluster.ask();
  reach(cluster, () => cluster.level([away.index]));
  // The third replica gets no more ops, but shows that it is ahead.
  const withholds = cluster.loses;
  cluster.loses = (from, to, bytes) =>
    withholds(from, to, bytes) || (to === away.index && commandOf(bytes) === Command.prepare);
  askUntilCheckpoint(cluster, missed - 1);
  const op = acknowledged(cluster);
  reach(cluster, () => isSyncing(syncing));
  expect(holds(away, op)).toBe(false);
  away.stop();
  cluster.loses = () => false;
  replaceFile(primary);
  away.start();
  expectKept(cluster, op);
  reach(cluster, () => !primary.parts!.superblock.recovering);
});

test.each(["primary", "other follower"])(
  "the cluster serves if the %s dies during a sync",
  (which) => {
    const [cluster, primary, other, syncing] = duringSync();
    (which === "primary" ? primary : other).stop();
    reach(cluster, () => syncing.replica.isNormalFollower && cluster.primary !== null, 9);
    cluster.lookUp();
    cluster.ask();
    expect(isSyncing(syncing)).toBe(true);
  },
);

test("a syncing replica that is needed while its superblock moves joins only afterwards", () => {
  const [cluster, primary, , syncing] = duringSync();
  const { write } = syncing.io;
  const held: Parameters<typeof write>[] = [];
  syncing.io.write = (...call) => {
    if (call[5] === 0) held.push(call);
    else write.apply(syncing.io, call);
  };
  cluster.askTimes(2 * primary.format.checkpointInterval);
  reach(cluster, () => held.length > 0);
  const op = acknowledged(cluster);
  primary.stop();
  wait(cluster, 3);
  expect(said(syncing, "needs this replica")).toBe(false);
  syncing.io.write = write;
  for (const call of held) write.apply(syncing.io, call);
  reach(cluster, () => syncing.replica.isNormalFollower && cluster.primary !== null, 9);
  expect(said(syncing, "needs this replica")).toBe(true);
  cluster.loses = () => false;
  expectKept(cluster, op, [cluster.primary!, syncing]);
});

test("a syncing replica does not let the ledger move on with its state on one disk", () => {
  const [cluster, primary, other, syncing] = duringSync();
  const { client, send } = otherClient(cluster);
  const interval = primary.format.checkpointInterval;
  primary.stop();
  do cluster.ask();
  while ((other.replica.op + 1) % interval !== 0);
  send(other);
  wait(cluster, 5);
  expect([client.inFlight === null, isSyncing(syncing)]).toEqual([false, true]);
  // Once its sync has ended, it acknowledges the op without being asked again.
  const { view } = other.replica;
  cluster.loses = (_from, _to, bytes) => commandOf(bytes) === Command.prepare;
  reach(cluster, () => client.inFlight === null);
  expect(other.replica.view).toBe(view);
});

test("a primary with a slow checkpoint does not leave the state on one disk", () => {
  const format = { slotCount: 64, checkpointInterval: 22 };
  const [cluster, slow, other, syncing] = begin(3, { format });
  const early = [otherClient(cluster), otherClient(cluster)];
  const { client, send } = otherClient(cluster);
  syncing.stop();
  askUntilCheckpoint(cluster, format.checkpointInterval);
  // The primary's next write to its superblock is still waiting when the process dies.
  const { write } = slow.io;
  slow.io.write = (...call) => {
    if (call[5] !== 0) write.apply(slow.io, call);
  };
  const limit = slow.parts!.superblock.checkpointOp + 2 * format.checkpointInterval - 1;
  while (slow.replica.op < limit) cluster.ask();
  // The second prepare tells the follower whether the first has committed.
  for (const { send } of early) send(slow);
  wait(cluster, 0.5);
  slow.stop();
  slow.io.write = write;
  cluster.lost.add(Command.block);
  syncing.start();
  reach(cluster, () => isSyncing(syncing) && syncing.replica.isNormalFollower);
  while (cluster.until(() => client.inFlight === null, 8)) send(other);
  const op = headOf(other);
  slow.start();
  wait(cluster, 3);
  // The only disk fault. The network is perfect from here on.
  replaceFile(other);
  cluster.lost.clear();
  expectKept(cluster, op);
});

test("a stuck replica keeps its checkpoint while only the primary has a newer one", () => {
  const [cluster, primary, stuck, away] = begin();
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  const missed = primary.replica.op + 1;
  withhold(cluster, stuck, missed);
  cluster.ask();
  away.stop();
  askUntilCheckpoint(cluster, missed - 1);
  reach(cluster, () => said(stuck, `no replica has sent op ${missed}`));
  expect(isSyncing(stuck)).toBe(false);
  away.start();
  reach(cluster, () => isSyncing(stuck));
});

test.each([0, 1])(
  "of two stuck replicas, one at a time gives up its checkpoint (number %i)",
  (number) => {
    // The first op that is missed must lie below the next checkpoint, and a second raise would take its number.
    const [cluster, primary, one, two] = begin(3, { levels: { max: levelServed.number } });
    askUntilCheckpoint(cluster, number - 1);
    wait(cluster, 0.5);
    const missed = primary.replica.op + 1;
    // Each acknowledges the op that the other lacks.
    const lacks = (to: number, bytes: Uint8Array) =>
      commandOf(bytes) === Command.prepare && opOf(bytes) === missed + (to === one.index ? 0 : 1);
    cluster.loses = (_, to, bytes) => lacks(to, bytes) || commandOf(bytes) === Command.block;
    askUntilCheckpoint(cluster, missed);
    wait(cluster, 20);
    expect([one, two].map(isSyncing)).toEqual([true, false]);
    cluster.loses = (_, to, bytes) => lacks(to, bytes);
    reach(cluster, () => cluster.level([0, 1, 2]));
  },
);

test.each([0, 1])("two stuck replicas do not rely on each other after a restart (%i)", (swap) => {
  const [cluster, primary, ...followers] = begin();
  const [behind, ahead] = [followers[swap]!, followers[1 - swap]!];
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  const missed = primary.replica.op + 1;
  const isCheckpoint = (bytes: Uint8Array): boolean =>
    commandOf(bytes) === Command.view && bytes[4 * viewHeader.word.checkpointOnly] === 1;
  let lost = (from: number, _to: number): boolean => from === primary.index;
  cluster.loses = (from, to, bytes) =>
    isPrepare(bytes, missed + (to === behind.index ? 0 : 1)) ||
    (isCheckpoint(bytes) && lost(from, to));
  cluster.lost.add(Command.block);
  askUntilCheckpoint(cluster, missed);
  const op = headOf(primary);
  // One follower hears that the other has executed more.
  wait(cluster, 6);
  // That one restarts. Without a header it cannot execute again what it had, so it is now the one behind.
  cluster.lost.add(Command.headers);
  lost = (_, to) => to === behind.index;
  ahead.restart();
  wait(cluster, 12);
  lost = () => false;
  wait(cluster, 12);
  const syncing = followers.map(isSyncing);
  // The only disk fault. The network is perfect from here on.
  replaceFile(primary);
  cluster.lost.clear();
  cluster.loses = () => false;
  expect(syncing).toContain(false);
  expectKept(cluster, op);
});

test("a replacement is rebuilt although a peer died alone in a far view", () => {
  const [cluster, primary] = begin(5);
  const [lost, far] = [3, 4].map((n) => cluster.nodes[(primary.index + n) % 5]!) as [Node, Node];
  cluster.loses = (from, to, bytes) => {
    const command = commandOf(bytes);
    if (from === lost.index && command === Command.getView) return to !== far.index;
    return from === far.index && (command === Command.joinView || command === Command.exitView);
  };
  replaceFile(lost);
  wait(cluster, 3);
  far.stop();
  cluster.loses = () => false;
  reach(cluster, () => votes(lost), 60);
});

test("a stored reply survives the replacement of every file, and a power cut", () => {
  const [cluster, primary] = begin();
  const { client, send } = otherClient(cluster);
  // The request executes, but its reply is lost.
  cluster.others.pop();
  send(primary);
  cluster.others.push(client);
  cluster.askTimes(primary.format.slotCount + 8);
  for (const node of cluster.nodes) {
    replaceFile(node);
    reach(cluster, () => votes(node) && cluster.level([0, 1, 2]));
    wait(cluster, 2);
  }
  const missing = () => cluster.nodes.map(({ parts }) => parts!.sessions.missingReplies);
  expect(missing()).toEqual([0, 0, 0]);
  for (const node of cluster.nodes) node.crash(1);
  for (const node of cluster.nodes) node.start();
  reach(cluster, () => cluster.level([0, 1, 2]));
  cluster.askTimes(14);
  for (let tries = 0; tries < 20 && client.inFlight !== null; tries += 1) {
    for (const node of cluster.nodes)
      if (client.inFlight) node.receive(client.inFlight, fromClient);
    wait(cluster, 1);
  }
  expect({ answered: client.inFlight === null, missing: missing() }).toEqual({
    answered: true,
    missing: [0, 0, 0],
  });
});

test("a late answer of a lost file does not make two replicas give up their checkpoints", () => {
  const [cluster, primary, ...followers] = begin();
  const [stuck, replaced] = followers.sort((a, b) => a.index - b.index);
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  const missed = primary.replica.op + 1;
  let late: Uint8Array | null = null;
  let gap = -1;
  cluster.loses = (from, to, bytes) => {
    if (to !== stuck.index) return isPrepare(bytes, gap);
    const isCheckpoint =
      commandOf(bytes) === Command.view && bytes[4 * viewHeader.word.checkpointOnly] === 1;
    if (!isCheckpoint || from !== replaced.index) return isPrepare(bytes, missed);
    late ??= bytes;
    return true;
  };
  while (primary.replica.op <= 2 * primary.format.checkpointInterval) cluster.ask();
  wait(cluster, 0.5);
  // Two replicas finish the next checkpoint early, as they do with a longer interval.
  for (const { parts } of [primary, replaced]) parts!.checkpointer.hurry();
  reach(cluster, () => late !== null);
  replaceFile(replaced);
  reach(cluster, () => votes(replaced) && cluster.level([replaced.index]));
  // The replacement misses an op and its header, so it cannot execute after a restart.
  gap = primary.replica.op + 1;
  cluster.lost.add(Command.block);
  const loses = cluster.loses;
  cluster.loses = (from, to, bytes) =>
    loses(from, to, bytes) || (to === replaced.index && commandOf(bytes) === Command.headers);
  cluster.askTimes(2);
  const op = headOf(primary);
  replaced.restart();
  wait(cluster, 12);
  stuck.receive(late!, fromReplica);
  wait(cluster, 6);
  const syncing = followers.map(isSyncing);
  // The first lost file was rebuilt long ago. The network is perfect from here on.
  replaceFile(primary);
  cluster.lost.clear();
  cluster.loses = () => false;
  expect(syncing).toContain(false);
  expectKept(cluster, op);
});
