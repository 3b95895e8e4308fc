/** A cluster that is restored from a follower whose journal is nearly full, because it had not executed its log. */
import { afterAll, expect, test } from "vitest";
import { Command, frame } from "../../src/wire/header.ts";
import { Cluster, fromClient, fromReplica } from "../consensus/cluster.ts";
import { newClient } from "../consensus/copies.ts";
import {
  askUntilCheckpoint,
  begin,
  commandOf,
  isPrepare,
  reach,
  wait,
} from "../consensus/schedules.ts";
import { TestClient } from "../replica/test-client.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { openSuperblock } from "../wal/harness.ts";
import { stopAll } from "./restored-cluster.ts";
import { restore } from "./restoring.ts";
import { load, save } from "./saved-files.ts";

afterAll(cleanUp);

/** Restores a follower that is slow to execute, with so many ops after its checkpoint. The new files are not started. */
async function restoredLong(length: number, role = "follower"): Promise<Cluster> {
  const [cluster, primary, follower] = begin(3, { standbyCount: role === "standby" ? 1 : 0 });
  const slow = cluster.nodes[3] ?? follower;
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  const { checkpointOp } = slow.parts!.superblock;
  // It lacks one op, so it journals the later ones but cannot execute them.
  const missed = primary.replica.op + 1;
  let prepare: Uint8Array | null = null;
  cluster.loses = (_, to, bytes) => {
    if (to !== slow.index) return false;
    if (isPrepare(bytes, missed)) prepare = bytes;
    return isPrepare(bytes, missed) || commandOf(bytes) === Command.view;
  };
  while (primary.replica.op < checkpointOp + length) cluster.ask();
  // The op arrives at last. The power fails before it has made another checkpoint.
  slow.receive(prepare!, fromReplica);
  while (!slow.replica.journal.hasPrepare(missed)) slow.io.step();
  slow.crash(1);
  stopAll(cluster);
  expect(openSuperblock(slow.io).checkpointOp).toBe(checkpointOp);
  const { stdout, stderr, files } = await restore([save(slow)], 3);
  expect(stdout, stderr).toContain(`up to op ${checkpointOp + length}`);
  const restored = new Cluster(3);
  stopAll(restored);
  for (const node of restored.nodes) load(node, files[node.index]!);
  return restored;
}

/** The former primary starts first. Its election reaches the others before they have executed up to a checkpoint. */
function startIntoElection(cluster: Cluster): void {
  const first = cluster.nodes[openSuperblock(cluster.nodes[0]!.io).view % 3]!;
  const sent = new Map<number, Uint8Array>();
  const { send } = cluster;
  cluster.send = (_, __, { bytes, words }) => {
    sent.set(commandOf(bytes), bytes.slice(0, words[frame.word.size]));
    return true;
  };
  first.start();
  wait(cluster, 0.5);
  cluster.send = send;
  for (const node of cluster.nodes) {
    if (node === first) continue;
    node.start();
    while (!node.opened) node.io.step();
    for (const command of [Command.ping, Command.joinView])
      node.receive(sent.get(command)!, fromReplica);
  }
}

// A journal has 32 slots.
test.each(firstInCi(1, [32, 31]))(
  "a restored log of %i ops after its checkpoint gets a primary",
  async (length) => {
    const cluster = await restoredLong(length);
    startIntoElection(cluster);
    // The test's network delivers at once, so an endless election would never end its tick.
    const views = () => cluster.nodes[0]!.replica.view - before;
    const before = cluster.nodes[0]!.replica.view;
    cluster.loses = () => views() > 100;
    const elected = cluster.until(() => cluster.primary !== null, 20);
    expect(elected, cluster.nodes[0]!.notes.slice(-3).join("\n")).toBe(true);
  },
);

test("a standby's file is restored in the same way", async () => {
  const cluster = await restoredLong(31, "standby");
  for (const node of cluster.nodes) node.start();
  // The replies to the old log go out first.
  wait(cluster, 2);
  const restoredOp = cluster.primary!.replica.op;
  newClient(cluster);
  cluster.askTimes(3);
  reach(cluster, () => cluster.level([0, 1, 2]));
  expect(cluster.primary!.replica.commitMin).toBeGreaterThan(restoredOp);
});

test("a standby's file that is a whole journal behind is replayed, to compare it with a newer source", async () => {
  const [cluster, primary] = begin(3, { standbyCount: 1 });
  const standby = cluster.nodes[3]!;
  askUntilCheckpoint(cluster, 0);
  wait(cluster, 0.5);
  standby.stop();
  cluster.askTimes(2 * primary.format.slotCount);
  const { op } = primary.replica;
  stopAll(cluster);
  const { stdout, stderr } = await restore([save(primary), save(standby)], 3);
  expect(stdout, stderr).toContain(`up to op ${op}`);
});

test("the followers of a restored cluster do not both give up their checkpoint", async () => {
  const cluster = await restoredLong(31);
  cluster.lost.add(Command.view).add(Command.block);
  startIntoElection(cluster);
  reach(cluster, () => cluster.primary !== null);
  const primary = cluster.primary!;
  reach(cluster, () => primary.replica.clock.synchronized, 5);
  for (const id of [50, 51]) {
    primary.receive(new TestClient(id).register(), fromClient);
    wait(cluster, 0.05);
  }
  cluster.lost.delete(Command.view);
  wait(cluster, 2);
  expect(cluster.nodes.filter(({ parts }) => parts!.superblock.syncing).length).toBeLessThan(2);
});
