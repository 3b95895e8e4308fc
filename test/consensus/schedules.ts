/** The steps from which tests put together one exact schedule of faults on whole replicas in memory (cluster.ts). */
import { expect } from "vitest";
import { headerSize, sectorSize } from "../../src/core/limits.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame, prepareHeader } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, type Node } from "./cluster.ts";

export const commandOf = (bytes: Uint8Array): number => bytes[frame.at.command]!;

export const viewOf = (bytes: Uint8Array): number =>
  new DataView(bytes.buffer).getUint32(frame.at.view, true);

/** Of a prepare. */
export const opOf = (bytes: Uint8Array): number =>
  new DataView(bytes.buffer).getUint32(prepareHeader.at.op, true);

export const isPrepare = (bytes: Uint8Array, op: number): boolean =>
  commandOf(bytes) === Command.prepare && opOf(bytes) === op;

export function wait(cluster: Cluster, seconds: number): void {
  cluster.until(() => false, seconds);
}

export function reach(cluster: Cluster, done: () => boolean, seconds = 30): void {
  expect(cluster.until(done, seconds), String(done)).toBe(true);
}

/** The primary has executed the last raise that it allows. */
export function isRaised({ primary }: Cluster): boolean {
  return primary !== null && primary.replica.levels.level >= primary.replica.levels.max;
}

/** A working cluster, and its replicas in the order in which they will lead. */
export function begin(replicaCount = 3, options: ClusterOptions = {}): [Cluster, Node, Node, Node] {
  const cluster = new Cluster(replicaCount, options);
  cluster.askTimes(2);
  wait(cluster, 1.5);
  const after = (steps: number) => cluster.nodes[(cluster.primary!.index + steps) % replicaCount]!;
  return [cluster, after(0), after(1), after(2)];
}

/** One prepare of the log. */
export interface Op {
  readonly op: number;
  readonly checksum: Uint32Array;
}

export function headOf({ replica }: Node): Op {
  return { op: replica.op, checksum: replica.headChecksum.slice() };
}

/** A client changes something and is answered. Returns the op of that. */
export function acknowledged(cluster: Cluster): Op {
  cluster.ask();
  const head = headOf(cluster.primary!);
  expect(cluster.lastReply!.op).toBe(head.op);
  return head;
}

export function holds({ replica }: Node, { op, checksum }: Op): boolean {
  return replica.journal.hasPrepareOf(op, checksum, 0);
}

/** These replicas come to rest with the op in their log, executed. */
export function expectKept(cluster: Cluster, op: Op, nodes = cluster.nodes): void {
  const indexes = nodes.map(({ index }) => index);
  reach(cluster, () => cluster.level(indexes) && cluster.primary!.replica.commitMin >= op.op);
  reach(cluster, () => nodes.every((node) => holds(node, op)), 5);
}

/** Another client with a session. `post` gives a replica one request, and never repeats it. `send` also waits a moment. */
export function otherClient(cluster: Cluster) {
  const client = new TestClient(2 + cluster.others.length);
  cluster.others.push(client);
  cluster.primary!.receive(client.register(), fromClient);
  reach(cluster, () => client.inFlight === null);
  const words = new Uint32Array(32);
  // Id, ledger and code.
  [words[0], words[28], words[29]] = [1000 + client.id, 1, 1];
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
  const post = (node: Node): void =>
    node.receive(client.request(Operation.createAccounts, body), fromClient);
  const send = (node: Node): void => {
    post(node);
    wait(cluster, 0.05);
  };
  return { client, post, send };
}

export type Part = "prepare" | "header" | "header sector";

export function placeOf({ format }: Node, op: number, part: Part): [at: number, size: number] {
  const layout = new DataFileLayout(format);
  const slot = layout.slotOf(op);
  if (part === "prepare") return [layout.prepareAt(slot), sectorSize];
  if (part === "header") return [layout.headerRingAt + slot * headerSize, headerSize];
  return [layout.headerSectorAt(slot), sectorSize];
}

/** Overwrites parts of the op's slot with noise. */
export function damage(node: Node, op: number, ...parts: Part[]): void {
  for (const part of parts) {
    const [at, size] = placeOf(node, op, part);
    node.io.poke(at, new Uint8Array(size).fill(0xa5));
  }
}

export function damageBlocks({ io, format }: Node, address: number, count = 1): void {
  const at = new DataFileLayout(format).blockAt(address);
  io.poke(at, new Uint8Array(count * format.blockSize).fill(0xa5));
}

/** The client creates accounts until the primary has executed this op. */
export function writeUntil(cluster: Cluster, op: number, accountsPerOp: number): void {
  const { client } = cluster;
  while (cluster.primary!.replica.commitMin < op) {
    const words = new Uint32Array(accountsPerOp * 32);
    for (let at = 0; at < words.length; at += 32) {
      // Id, ledger and code.
      [words[at], words[at + 28], words[at + 29]] = [(client.number + 1) * 100 + at / 32, 1, 1];
    }
    const body = encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
    cluster.answer(client.request(Operation.createAccounts, body));
  }
  wait(cluster, 0.2);
}

/** It runs, and its file is not waiting to be rebuilt. */
export const votes = (node: Node): boolean => node.opened && !node.parts!.superblock.recovering;

export function askUntilCheckpoint(cluster: Cluster, above: number): void {
  while (cluster.primary!.parts!.superblock.checkpointOp <= above) cluster.ask();
}

export function replaceFile(node: Node): void {
  node.stop();
  node.makeFile(true);
  node.start();
}

export function said(node: Node, text: string): boolean {
  return node.notes.some((note) => note.includes(text));
}
