/** Lets several machines have a file of one replica, and take turns in its place. */
import { expect } from "vitest";
import { type Refusal, refusalText } from "../../src/wal/refusal.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { memoryFileSize } from "../replica/harness.ts";
import { formatInto } from "../wal/harness.ts";
import { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Cluster, type ClusterOptions, Node } from "./cluster.ts";

export const wait = (cluster: Cluster, seconds: number): boolean =>
  cluster.until(() => false, seconds);
export const isRebuilt = (node: Node): boolean =>
  node.opened && !node.replica.superblock.recovering;

/** A cluster that has served, and whose replicas have stored each other's marks. The primary comes first. */
export function served(count = 3, options: ClusterOptions = {}): [Cluster, Node, Node, Node] {
  const cluster = new Cluster(count, options);
  work(cluster, 3);
  const primary = cluster.primary!;
  const [second, third] = cluster.nodes.filter((node) => node !== primary) as [Node, Node];
  return [cluster, primary, second, third];
}

export function work(cluster: Cluster, ops: number): void {
  cluster.askTimes(ops);
  wait(cluster, 7);
}

/** Another machine for the same replica, which is not connected yet. */
export function machineWith(cluster: Cluster, { index, format }: Node, io: MemoryFileIo): Node {
  return Object.assign(new Node(cluster, index, format), { io, mayEnd: true });
}

export function recovered(cluster: Cluster, node: Node, madeAt: number): Node {
  const io = new MemoryFileIo(memoryFileSize, node.index, undefined, { ordered: true });
  formatInto(io, node.format, true, madeAt);
  return machineWith(cluster, node, io);
}

/** Gives this machine the replica's connections. The machine that had them is paused, and closes none. */
export function connect(cluster: Cluster, machine: Node): Node {
  (cluster.nodes as Node[])[machine.index] = machine;
  if (!machine.up) machine.start();
  for (const peer of cluster.nodes) {
    if (peer === machine || !peer.up) continue;
    peer.replica.onPeerConnected(machine.index);
    machine.replica.onPeerConnected(peer.index);
  }
  return machine;
}

/** Collects what this replica sends that could count towards a quorum. */
export function votesOf(cluster: Cluster, { index }: Node): number[] {
  const binding: number[] = [Command.prepareOk, Command.joinView, Command.exitView];
  const sent: number[] = [];
  cluster.loses = (from, _to, bytes) => {
    const command = bytes[frame.at.command]!;
    if (from === index && binding.includes(command)) sent.push(command);
    return false;
  };
  return sent;
}

export function expectRefused(cluster: Cluster, node: Node, cause: Refusal): void {
  expect(cluster.until(() => node.ended !== null)).toBe(true);
  expect(node.ended).toBe(refusalText(cause));
  // A service manager starts it again. No peer is needed to refuse it.
  node.crash(1);
  node.ended = null;
  node.start();
  expect(node.ended).toBe(refusalText(cause));
  node.stop();
}

/** Two machines keep displacing each other's connections, until one ends. */
export function contend(cluster: Cluster, newcomer: Node, holder: Node): void {
  for (let round = 0; round < 100 && newcomer.ended === null; round += 1) {
    for (const machine of [newcomer, holder]) {
      connect(cluster, machine);
      wait(cluster, 0.1);
    }
  }
}
