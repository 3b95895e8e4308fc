/** Helpers for the tests of format levels in a `Cluster`. */
import { expect } from "vitest";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { headerSize } from "../../src/core/limits.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { headerIntact } from "../../src/wal/headers.ts";
import { Command, frame, prepareHeader } from "../../src/wire/header.ts";
import { levelsHeader } from "../../src/wire/levels-message.ts";
import { loadRelease } from "../releases/in-process.ts";
import { lastRelease } from "../releases/modules.ts";
import { Cluster, type ClusterOptions, type Node, thisRelease } from "./cluster.ts";

/** Makes a node run release 0.6.0 from its next start on. */
export function runLastRelease(node: Node, max = levelServed.number): void {
  node.release = loadRelease(lastRelease);
  node.levels = { max };
}

/** The options of a cluster in which 0.6.0 writes a log of this level. */
export function heldAt(level: number): ClusterOptions {
  return { setUp: (node) => runLastRelease(node, level) };
}

/** Restarts these nodes with today's code, and without options. */
export function upgrade(...nodes: readonly Node[]): void {
  for (const node of nodes) {
    node.release = thisRelease;
    node.levels = {};
    node.restart();
  }
}

/** A cluster that serves at level 8, because every member postpones the raise. */
export function postponed(replicaCount = 3, options: ClusterOptions = {}): Cluster {
  const cluster = new Cluster(replicaCount, { levels: { max: levelServed.number }, ...options });
  cluster.askTimes(2);
  return cluster;
}

/** Restarts these nodes so that they allow the latest level, whatever their files remember. */
export function allow(...nodes: readonly Node[]): void {
  for (const node of nodes) {
    node.release = thisRelease;
    node.levels = { max: levelLatest.number };
    node.restart();
  }
}

export function pass(cluster: Cluster, seconds: number): void {
  cluster.until(() => false, seconds);
}

/** Of the nodes that are up: "level/file version". */
export function levelsOf(cluster: Cluster): string {
  const up = cluster.nodes.filter((node) => node.up);
  return up
    .map(({ replica }) => `${replica.levels.level}/${replica.superblock.fileVersion}`)
    .join(" ");
}

/** All nodes reach the level, and then write the same checkpoint. */
export function expectRaised(cluster: Cluster, level = levelLatest.number): void {
  const { nodes } = cluster;
  const expected = nodes.map(() => `${level}/${level}`).join(" ");
  cluster.until(() => levelsOf(cluster) === expected);
  expect(levelsOf(cluster)).toBe(expected);
  cluster.askTimes(2 * nodes[0]!.format.checkpointInterval);
  expect(cluster.until(() => cluster.level(nodes.map(({ index }) => index)))).toBe(true);
  const states = nodes.map(({ replica }) => replica.superblock.checkpointState);
  for (const state of states) expect(state).toEqual(states[0]);
  expect(new Uint8Array(states[0]!.slice().buffer)[prepareHeader.at.level]).toBe(level);
}

/** Whether a slot or the header ring of the node's file has an intact header of a higher level. */
export function journalsLevelAbove(level: number, { io, format }: Node): boolean {
  const layout = new DataFileLayout(format);
  for (let slot = 0; slot < format.slotCount; slot += 1) {
    for (const at of [layout.prepareAt(slot), layout.headerRingAt + slot * headerSize]) {
      const header = io.peek(at, headerSize);
      if (headerIntact(header, 0) && header[prepareHeader.at.level]! > level) return true;
    }
  }
  return false;
}

/** Whether the message is the prepare of an `upgrade` op to this level. */
export function isUpgrade(bytes: Uint8Array, level = levelLatest.number): boolean {
  if (bytes[prepareHeader.at.level] !== level) return false;
  const isPrepare = bytes[frame.at.command] === Command.prepare;
  return isPrepare && bytes[prepareHeader.at.operation] === Operation.upgrade;
}

/** The question that makes a member raise its file. */
export function asksReady(bytes: Uint8Array): boolean {
  return bytes[frame.at.command] === Command.levels && bytes[levelsHeader.at.ready] !== 0;
}
