// @module-tag quick
/** Logs of views that are over, told by who does not know that. */
import { expect, test } from "vitest";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { viewHeader } from "../../src/wire/replica-headers.ts";
import { tinyFormat } from "../replica/harness.ts";
import { Cluster, type Node } from "./cluster.ts";

test("a replica that has moved to a checkpoint of a later view goes on when it hears the primary of an older one", () => {
  const { checkpointInterval, blockSize } = tinyFormat;
  const layout = new DataFileLayout(tinyFormat);
  const cluster = new Cluster(5);
  const all = cluster.nodes.map(({ index }) => index);
  do cluster.ask();
  while ((cluster.primary?.replica.commitMin ?? 0) < 2 * checkpointInterval + 2);
  expect(cluster.until(() => cluster.level(all))).toBe(true);
  const primary = cluster.primary!;
  const { view } = primary.replica;
  const after = (steps: number): Node => cluster.nodes[(primary.index + steps) % 5]!;
  const [next, third, fourth, damaged] = [after(1), after(2), after(3), after(4)];
  const checkpointOp = 3 * checkpointInterval;
  // One is down, and its blocks rot.
  damaged.stop();
  for (const { at, length } of [...damaged.io.writeLog]) {
    if (at >= layout.gridAt && length === blockSize) damaged.io.flip(at + blockSize / 2, 3);
  }
  // The next view begins without it.
  primary.restart();
  expect(cluster.until(() => cluster.primary === next)).toBe(true);
  expect(next.replica.view).toBe(view + 1);
  const stale = next.replica.op;
  // Its primary is cut off from the others, who go on in a later view.
  for (const node of [primary, third, fourth]) cluster.cutBetween(next.index, node.index);
  expect(cluster.until(() => third.replica.isNormalPrimary)).toBe(true);
  const rest = [primary, third, fourth];
  while (rest.some(({ parts }) => parts!.superblock.checkpointOp < checkpointOp)) cluster.ask();
  expect([next.replica.isNormalPrimary, next.replica.op]).toEqual([true, stale]);
  // The damaged one starts, and moves to the newer checkpoint: nobody has its own any more.
  cluster.lost.add(Command.getBlocks);
  cluster.cutBetween(damaged.index, next.index);
  // It is sent checkpoints, but no log.
  cluster.loses = (_from, to, bytes) =>
    to === damaged.index &&
    bytes[frame.at.command] === Command.view &&
    bytes[viewHeader.at.checkpointOnly] !== 1;
  damaged.start();
  const moves = (): boolean => damaged.notes.some((note) => note.startsWith("moving to"));
  expect(cluster.until(moves)).toBe(true);
  cluster.lost.delete(Command.getBlocks);
  expect(cluster.until(() => damaged.opened)).toBe(true);
  expect(damaged.replica.view).toBe(view);
  cluster.loses = () => false;
  // Of the others it hears the one first that is cut off itself.
  for (const node of rest) cluster.cutBetween(damaged.index, node.index);
  cluster.cut.delete(`${damaged.index} ${next.index}`);
  cluster.cut.delete(`${next.index} ${damaged.index}`);
  for (let tick = 0; tick < 300; tick += 1) cluster.tick();
  cluster.cut.clear();
  expect(cluster.until(() => cluster.level(all), 60)).toBe(true);
});
