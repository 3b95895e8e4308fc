/** `inspect` counts what the journal requests, and calls an op committed only if the file proves it. */
import { expect, test } from "vitest";
import {
  journalContentText,
  readJournalContent,
  requestedText,
} from "../../src/tools/inspect/journal-content.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectJournal, inspectSuperblock } from "../../src/wal/inspect.ts";
import { Command } from "../../src/wire/header.ts";
import { Cluster, fromClient, type Node } from "../consensus/cluster.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";

const format = { slotCount: 128, checkpointInterval: 40, barOps: 4 };

function contentOf({ io, format }: Node) {
  const read = (target: Uint8Array, length: number, at: number): boolean => {
    target.set(io.peek(at, length));
    return true;
  };
  const layout = new DataFileLayout(format);
  const superblock = inspectSuperblock({ read }).current!;
  const journal = inspectJournal({ read }, layout, superblock);
  return readJournalContent({ read }, layout, superblock, journal)!;
}

/** Sends two sub-batches with three transfers in all, which are invalid, and waits until the journal has them. */
function requestTransfers(cluster: Cluster): void {
  const batches = [new Uint8Array(128), new Uint8Array(256)];
  const body = encodeRequest(Operation.createTransfers, batches);
  cluster.primary!.receive(cluster.client.request(Operation.createTransfers, body), fromClient);
  cluster.until(() => false, 0.1);
}

test("a young single server has committed everything that its journal requests", () => {
  const cluster = new Cluster(1, { format });
  cluster.askTimes(5);
  requestTransfers(cluster);
  const content = contentOf(cluster.primary!);
  expect(content).toMatchObject({
    committed: { ops: cluster.primary!.replica.op, accountsRequested: 4, transfersRequested: 3 },
    unconfirmed: { ops: 0 },
    opsMissing: 0,
  });
  expect(requestedText(content, "transfers")).toBe("; 3 requested in the journal");
  expect(journalContentText(content)).toMatch(/^committed +\d+ +4 +3$/m);
});

test("an op without a quorum is not called committed, even after another took its number", () => {
  const cluster = new Cluster(3, { format });
  cluster.askTimes(5);
  const old = cluster.primary!;
  const others = cluster.nodes.filter((node) => node !== old);
  for (const { index } of others) cluster.cutBetween(old.index, index);
  requestTransfers(cluster);
  const { op } = old.replica;
  const expected = {
    committed: { ops: op - 1, accountsRequested: 4, transfersRequested: 0 },
    unconfirmed: { transfersRequested: 3 },
  };
  expect(contentOf(old)).toMatchObject(expected);

  // The others go on. The old primary then learns the new log's end, but cannot repair the ops below it.
  cluster.until(() => cluster.primary !== null && cluster.primary !== old);
  const register = (id: number): void => {
    cluster.primary!.receive(new TestClient(id).register(), fromClient);
    cluster.until(() => false, 0.3);
  };
  for (let id = 2; id < 18; id += 1) register(id);
  cluster.lost.add(Command.getHeaders).add(Command.getPrepare);
  cluster.cut.clear();
  expect(cluster.until(() => old.replica.isNormalFollower)).toBe(true);
  register(18);
  const later = contentOf(old);
  expect(later).toMatchObject(expected);
  expect(later.opsMissing).toBeGreaterThan(0);
});
