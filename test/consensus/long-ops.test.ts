/** Ops that take long to execute are executed by all replicas at the same time. */
import { expect, test, vi } from "vitest";
import { u64ReadNumber } from "../../src/core/u128.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { commitHeader } from "../../src/wire/replica-headers.ts";
import { Cluster } from "./cluster.ts";

test.each([
  ["long ones: before the primary executes them", 0, 3],
  ["others: not by messages of their own", 2 ** 20, 0],
])("followers learn of commits; of %s", (_, longPrepareSize, told) => {
  const cluster = new Cluster(3, { longPrepareSize });
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const primary = cluster.primary!;
  const early = new Set<number>();
  const send = cluster.send.bind(cluster);
  cluster.send = (from, to, message) => {
    if (from === primary.index && message.bytes[frame.at.command] === Command.commit) {
      const op = u64ReadNumber(message.words, commitHeader.word.commit);
      if (op > primary.replica.commitMin) early.add(op);
    }
    return send(from, to, message);
  };
  cluster.askTimes(3);
  expect(early.size).toBe(told);
});

test.each([
  [0, 3],
  [2 ** 20, 0],
])("with long ops from %i bytes, each storage is told of %i", (longPrepareSize, told) => {
  const cluster = new Cluster(3, { longPrepareSize });
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const spies = cluster.nodes.map(({ parts }) => vi.spyOn(parts!.storage, "beforeLongOp"));
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  for (const spy of spies) expect(spy).toHaveBeenCalledTimes(told);
});
