// @module-tag quick
/** An acknowledgement that comes late: its sender may have promised something else since. */
import { expect, test } from "vitest";
import { resealHeader } from "../../src/wire/build.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { Cluster, fromClient, fromReplica } from "./cluster.ts";

test("a primary commits nothing on what was acknowledged in a view before", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const first = cluster.primary!;
  first.stop();
  expect(cluster.until(() => cluster.primary !== null && cluster.primary !== first)).toBe(true);
  first.start();
  cluster.ask();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);

  const primary = cluster.primary!;
  const { replica } = primary;
  let acknowledgement: Uint8Array | null = null;
  const send = cluster.send.bind(cluster);
  cluster.send = (from, to, message) => {
    if (message.bytes[frame.at.command] === Command.prepareOk) {
      acknowledgement = message.bytes.slice(0, message.words[frame.word.size]);
    }
    return send(from, to, message);
  };
  cluster.lost.add(Command.prepareOk);
  const executed = replica.commitMin;
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(128)]);
  primary.receive(cluster.client.request(Operation.createAccounts, body), fromClient);
  expect(cluster.until(() => acknowledgement !== null)).toBe(true);

  const late = acknowledgement!.slice();
  new DataView(late.buffer).setUint32(frame.at.view, replica.view - 1, true);
  resealHeader(late, 0);
  primary.receive(late, fromReplica);
  cluster.until(() => false, 0.1);
  expect(replica.commitMin).toBe(executed);
  primary.receive(acknowledgement!, fromReplica);
  cluster.until(() => false, 0.1);
  expect(replica.commitMin).toBe(executed + 1);
});
