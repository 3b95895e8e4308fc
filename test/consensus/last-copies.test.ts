/** A replica gives up no checkpoint that the cluster may need, and ends no state sync without the stored replies. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { writePrepareLevel } from "../../src/wire/upgrade.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { tinyRuns } from "../replica/harness.ts";
import { type Cluster, fromClient, type Node } from "./cluster.ts";
import { OneReplica } from "./harness.ts";
import {
  askUntilCheckpoint,
  begin,
  commandOf,
  damage,
  damageBlocks,
  expectKept,
  headOf,
  holds,
  isPrepare,
  otherClient,
  reach,
  replaceFile,
  said,
  votes,
  wait,
  writeUntil,
} from "./schedules.ts";
import { hangGridReads } from "./sick.ts";
import { gridAt, Volume } from "./volume.ts";

const checkpointOf = (node: Node): number => node.parts!.superblock.checkpointOp;
const isSyncing = (node: Node): boolean => node.parts!.superblock.syncing;
const hasMoved = (node: Node): boolean => said(node, "moving to");

/** Loses the primary's file, and lets the other two repair each other. */
function expectSurvival(cluster: Cluster, primary: Node, damaged: Node, away: Node): void {
  const op = headOf(primary);
  expect(checkpointOf(primary)).toBeGreaterThan(checkpointOf(damaged));
  wait(cluster, 12);
  expect([hasMoved(damaged), said(damaged, "a block that is damaged here")]).toEqual([false, true]);
  replaceFile(primary);
  cluster.lost.clear();
  away.start();
  expectKept(cluster, op, [damaged, away]);
  reach(cluster, () => votes(primary));
}

test.each(["is silent", "has it damaged too"])(
  "a replica that cannot open keeps its checkpoint for a block of a peer that is down: the primary %s",
  (how) => {
    const [cluster, primary, damaged, away] = begin();
    writeUntil(cluster, 20, 6);
    away.stop();
    writeUntil(cluster, 59, 6);
    damageBlocks(damaged, 1);
    if (how === "is silent") cluster.lost.add(Command.block);
    else damageBlocks(primary, 1);
    damaged.restart();
    writeUntil(cluster, 65, 6);
    expectSurvival(cluster, primary, damaged, away);
  },
);

test("so does a replica whose merge waits for such a block", () => {
  const [cluster, primary, damaged, away] = begin(3, { runs: tinyRuns });
  writeUntil(cluster, 40, 40);
  away.stop();
  damageBlocks(damaged, 1, 200);
  cluster.lost.add(Command.block);
  writeUntil(cluster, 46, 40);
  expectSurvival(cluster, primary, damaged, away);
});

test("one of two keeps its checkpoint until its peer says that it lacks the block", () => {
  const [cluster, primary, damaged] = begin(2);
  writeUntil(cluster, 59, 6);
  damageBlocks(damaged, 1);
  cluster.lost.add(Command.block);
  damaged.restart();
  writeUntil(cluster, 65, 6);
  wait(cluster, 3);
  expect(hasMoved(damaged)).toBe(false);
  damageBlocks(primary, 1);
  cluster.lost.clear();
  reach(cluster, () => hasMoved(damaged));
});

test("one of two syncs if its checkpoint needs a block that both lack, although it has executed every committed op", () => {
  const [cluster, primary, damaged] = begin(2);
  writeUntil(cluster, 119, 6);
  damageBlocks(damaged, 1);
  cluster.lost.add(Command.getBlocks);
  writeUntil(cluster, 125, 6);
  expect([checkpointOf(primary), checkpointOf(damaged)]).toEqual([120, 114]);
  damageBlocks(primary, 1);
  cluster.lost.clear();
  cluster.ask();
  expect(hasMoved(damaged)).toBe(true);
});

test("one of two keeps its checkpoint while an op waits for its own disk", () => {
  const [cluster, primary, slow] = begin(2);
  writeUntil(cluster, 6, 40);
  writeUntil(cluster, 10, 1);
  slow.restart();
  reach(cluster, () => cluster.level([slow.index]));
  const resume = hangGridReads(slow);
  // Id, ledger and code of an account that exists. Its row must be read.
  const words = new Uint32Array(32);
  [words[0], words[28], words[29]] = [200, 1, 1];
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
  cluster.answer(cluster.client.request(Operation.createAccounts, body));
  writeUntil(cluster, 17, 1);
  expect(slow.replica.commitMin).toBeLessThan(checkpointOf(primary));
  wait(cluster, 7);
  expect(hasMoved(slow)).toBe(false);
  const op = headOf(primary);
  replaceFile(primary);
  resume();
  expectKept(cluster, op);
});

test("a replacement votes only with a checkpoint as recent as the acknowledgements of its lost file promised", () => {
  const [cluster, primary, replaced, behind] = begin();
  behind.stop();
  writeUntil(cluster, 31, 40);
  cluster.loses = (_, to, bytes) => to === behind.index && commandOf(bytes) === Command.prepare;
  behind.start();
  // The whole log fits the new journal, but no checkpoint fits the disk.
  const volume = new Volume(replaced);
  volume.limitBytes = gridAt;
  replaceFile(replaced);
  wait(cluster, 3);
  expect([holds(replaced, headOf(primary)), checkpointOf(replaced)]).toEqual([true, 0]);
  // Only the primary has a checkpoint. The next ops would make this replica sync, and overwrite its log.
  expect(votes(replaced)).toBe(false);
  volume.limitBytes = Number.POSITIVE_INFINITY;
  reach(cluster, () => votes(replaced), 5);
  expect(checkpointOf(replaced)).toBe(24);
});

test("a replica whose block was reused syncs at its start, although the third is silent by then", () => {
  const [cluster, primary, damaged, third] = begin();
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.2);
  damaged.stop();
  cluster.askTimes(3 * primary.format.checkpointInterval);
  damageBlocks(damaged, 1, 200);
  cluster.loses = (from, to) => from === third.index || to === third.index;
  damaged.start();
  reach(cluster, () => cluster.level([damaged.index]), 5);
  expect(hasMoved(damaged)).toBe(true);
});

// The block is freed by the op two intervals above the checkpoint. Below level 7, peers may acknowledge one op more.
test.each([
  [6, 8, false],
  [6, 9, true],
  [7, 7, false],
  [7, 8, true],
])(
  "at level %i, a denied block and the commit of op %i let a replica give up its checkpoint: %s",
  (level, commit, moves) => {
    const replica = new OneReplica();
    const { stateSync, superblock, log } = replica;
    const { buffer, byteOffset } = superblock.checkpointHeader;
    writePrepareLevel(new Uint8Array(buffer, byteOffset), level);
    Object.assign(stateSync["parts"], { lacksBlocks: true, lacksRefusedBlock: true });
    // The sender's head is two ops further, but no quorum has acknowledged those.
    const view = replica.viewMessage(log.extend(commit + 2, 0), 0, 4, 1, true);
    stateSync.onCheckpointWhileOpening(view);
    expect(replica.said.includes("moving to the cluster's checkpoint 4")).toBe(moves);
  },
);

test("a syncing replica that gets no blocks serves the op from which a peer can make them", () => {
  const [cluster, primary, syncing, stuck] = begin();
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  // Each follower acknowledges the op that the other lacks. The one with the higher index syncs.
  const [first, second] = [syncing, stuck].sort((a, b) => b.index - a.index) as [Node, Node];
  const missed = primary.replica.op + 1;
  cluster.loses = (_, to, bytes) => isPrepare(bytes, missed + (to === first.index ? 0 : 1));
  cluster.lost.add(Command.block);
  askUntilCheckpoint(cluster, missed);
  reach(cluster, () => isSyncing(first));
  damage(primary, missed + 1, "prepare");
  damageBlocks(primary, 1, 200);
  // The primary's memory has the op still.
  cluster.loses = (from, _, bytes) => from === primary.index && isPrepare(bytes, missed + 1);
  cluster.lost.clear();
  reach(cluster, () => cluster.level([first.index, second.index]));
});

test("a retry is answered after both followers were away for long, and the primary's file was lost", () => {
  const [cluster, primary, one, two] = begin();
  const { client, send } = otherClient(cluster);
  one.stop();
  // The request executes, but its reply is lost.
  cluster.others.pop();
  send(primary);
  cluster.others.push(client);
  cluster.askTimes(primary.format.slotCount + 8);
  cluster.loses = (_, __, bytes) => commandOf(bytes) === Command.reply;
  one.start();
  wait(cluster, 3);
  // If this sync ended, the other replica could be left behind too, and the primary alone would have the reply.
  expect(isSyncing(one)).toBe(true);
  cluster.loses = () => false;
  reach(cluster, () => !isSyncing(one));
  cluster.lost.add(Command.reply);
  one.crash(1);
  one.start();
  two.stop();
  cluster.askTimes(primary.format.slotCount + 8);
  replaceFile(primary);
  two.start();
  reach(cluster, () => cluster.primary === one);
  one.receive(client.inFlight!, fromClient);
  expect(client.inFlight).toBe(null);
});

/** The primary cannot open, and needs the syncing replica to make a block. Only its file has a quiet client's reply. */
function syncBesideUnopened(): [Cluster, Node, Node] {
  const [cluster, primary, syncing, third] = begin();
  syncing.stop();
  writeUntil(cluster, 46, 6);
  otherClient(cluster);
  writeUntil(cluster, 53, 6);
  cluster.lost.add(Command.reply);
  syncing.start();
  wait(cluster, 1);
  writeUntil(cluster, 58, 6);
  expect([isSyncing(syncing), checkpointOf(syncing), checkpointOf(primary)]).toEqual([
    true,
    48,
    54,
  ]);
  third.stop();
  damageBlocks(primary, 1, 200);
  primary.restart();
  cluster.lost.clear();
  return [cluster, primary, syncing];
}

test("a peer that cannot open hands over the replies in its file before a sync ends", () => {
  const [cluster, primary, syncing] = syncBesideUnopened();
  const { superblock, replica } = syncing.parts!;
  const complete = superblock.updateSyncComplete.bind(superblock);
  const seen: unknown[] = [];
  superblock.updateSyncComplete = (...all) => {
    seen.push(primary.replica.stateOpen, replica.counters.replyRepair.received);
    complete(...all);
  };
  reach(cluster, () => !isSyncing(syncing), 5);
  expect(seen).toEqual([false, 1]);
});

test("a sync does not wait for an outdated reply of a peer that needs it to make a block", () => {
  const [cluster, primary, syncing] = syncBesideUnopened();
  reach(cluster, () => cluster.level([primary.index, syncing.index]), 5);
  reach(cluster, () => syncing.replica.sessions.missingReplies === 0, 2);
});
