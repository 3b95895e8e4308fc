// @module-tag quick
/** What one small op costs a cluster. */
import { expect, test } from "vitest";
import { Command, frame } from "../../src/wire/header.ts";
import { Cluster } from "./cluster.ts";

test("an op takes two messages per follower", () => {
  const cluster = new Cluster(3);
  // The five ops end before the first checkpoint is durable, which followers would answer with another acknowledgement.
  cluster.askTimes(2);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const sent: number[] = [];
  const send = cluster.send.bind(cluster);
  cluster.send = (from, to, message) => {
    sent.push(message.bytes[frame.at.command]!);
    return send(from, to, message);
  };
  cluster.askTimes(5);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  for (const command of [Command.prepare, Command.prepareOk])
    expect(sent.filter((each) => each === command)).toHaveLength(10);
});
