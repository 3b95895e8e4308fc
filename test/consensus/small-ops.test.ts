/** What one small op costs a cluster. */
import { expect, test, vi } from "vitest";
import { Command, frame } from "../../src/wire/header.ts";
import { Cluster } from "./cluster.ts";

test("an op takes two messages per follower, and only the primary copies its reply", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const replies = cluster.nodes.map(({ replica }) => vi.spyOn(replica.requests, "onReply"));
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
  for (const node of cluster.nodes)
    expect(replies[node.index]).toHaveBeenCalledTimes(node === cluster.primary ? 5 : 0);
});
