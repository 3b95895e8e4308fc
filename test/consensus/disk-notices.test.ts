// @module-tag quick
/** What a replica does for a client whose write waits for disk space (docs/protocol/wire.md §7.5). */
import { expect, test, vi } from "vitest";
import { allocateMemory } from "../../src/client/fields.ts";
import { headerSize } from "../../src/core/limits.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { rejectionsMark } from "../../src/wire/access-messages.ts";
import { writePingClient } from "../../src/wire/build.ts";
import { isDiskNotice } from "../../src/wire/disk-notice.ts";
import { Command } from "../../src/wire/header.ts";
import { historyNameIn } from "../../src/wire/history-notice.ts";
import { accountCodec, encodeArray, idCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { tinyFormat } from "../replica/harness.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";
import { isRaised, reach } from "./schedules.ts";

function start(writesWait: boolean) {
  const cluster = new Cluster(3);
  reach(cluster, () => cluster.level([0, 1, 2]) && isRaised(cluster));
  const primary = cluster.primary!;
  // Only the notice, so that a write still enters the pipeline.
  Object.defineProperty(primary.replica.port, "writesWait", { get: () => writesWait, set() {} });
  return { cluster, primary };
}

test.each([
  ["our client on full disks", true, rejectionsMark, [true, false]],
  ["another client", true, 7, [false]],
  ["our client otherwise", false, rejectionsMark, [false]],
])("the answers to a ping of %s", (_, writesWait, mark, expected) => {
  const { primary } = start(writesWait);
  const notices: boolean[] = [];
  vi.spyOn(primary.replica.port["options"].bus, "sendOn").mockImplementation((_, pong) => {
    if (historyNameIn(pong.words) === undefined) notices.push(isDiskNotice(pong));
    return true;
  });
  const { bytes, words } = allocateMemory(headerSize);
  const client = Uint32Array.of(9, 0, 0, 0);
  writePingClient(bytes, words, 0, client, tinyFormat.cluster, ownRelease, 0, mark, mark);
  primary.receive(bytes, fromClient);
  expect(notices).toEqual(expected);
});

test.each([true, false])("a read passes a write in the pipeline if writes wait: %s", (full) => {
  const { cluster, primary } = start(full);
  const client = new TestClient(9);
  cluster.others.push(client);
  const answers = (request: Uint8Array, seconds = 0.1): boolean => {
    primary.receive(request, fromClient);
    return cluster.until(() => client.inFlight === null, seconds);
  };
  expect(answers(client.register(), 3)).toBe(true);
  cluster.lost.add(Command.prepare);
  const { createAccounts, lookupAccounts } = Operation;
  const accounts = encodeRequest(createAccounts, [encodeArray(accountCodec, [makeAccount(1n)])]);
  expect(answers(client.request(createAccounts, accounts))).toBe(false);
  client.number += 1;
  const ids = encodeRequest(lookupAccounts, [encodeArray(idCodec, [1n])]);
  expect(answers(client.request(lookupAccounts, ids))).toBe(full);
});
