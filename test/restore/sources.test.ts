/** `restore` with several sources takes the furthest, and only if all are of one history. */
import { closeSync, openSync, readFileSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openLedger } from "../../src/embedded/ledger.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { Cluster, fromReplica } from "../consensus/cluster.ts";
import { newClient } from "../consensus/copies.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { cleanUp, copyDataFile, format, temporaryFolder } from "../support/processes/server.ts";
import { inspect, restore } from "./restoring.ts";
import { save } from "./saved-files.ts";

const folder = temporaryFolder();
const at = (name: string): string => join(folder, name);
const dry = (...names: string[]) => restore(names.map(at), 1, ["--dry-run"]);
const layout = new DataFileLayout({
  ...developmentPreset,
  cluster: new Uint32Array(4),
  replica: 0,
  replicaCount: 1,
});

let lastId = 0n;
/** Continues a copy of a file with one op for each transfer, and backs it up. */
async function grow(from: string, name: string, transfers: number): Promise<void> {
  copyDataFile(at(from), at(name));
  const ledger = await openLedger(at(name));
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  for (let count = 0; count < transfers; count += 1) {
    await ledger.createTransfers([makeTransfer(++lastId, 1n, 2n, 1n)]);
  }
  await ledger.backup(at(`${name}-backup`));
  await ledger.close();
}

function rot(from: string, name: string, places: readonly number[]): void {
  copyDataFile(at(from), at(name));
  const fd = openSync(at(name), "r+");
  for (const place of places) writeSync(fd, "rot", place);
  closeSync(fd);
}

beforeAll(async () => {
  format(at("blank"));
  await grow("blank", "early", 40);
  await grow("early", "fork", 1);
  await grow("early", "near", 3);
  await grow("near", "late", 100);
});
afterAll(cleanUp);

test.each([
  ["early", "early-backup", "late"],
  ["early-backup", "near", "late-backup"],
])("across a gap, %s and %s give way to %s", async (...names) => {
  const { stdout, stderr, files } = await restore(names.map(at));
  expect(stdout, stderr).toContain(`taking '${at(names[2]!)}'`);
  expect(stdout.match(/, reaches /g)).toHaveLength(3);
  const ledger = await openLedger(files[0]!);
  const accounts = await ledger.lookupAccounts([1n]).finally(() => ledger.close());
  expect(accounts).toMatchObject([{ debits_posted: 143n }]);
});

test.each([
  ["fork", "near", "they differ at op"],
  ["near-backup", "fork", "they differ at op"],
  ["late-backup", "fork", "the first lacks the last transfer"],
  ["fork-backup", "late", "the first lacks the last transfer"],
])("%s and %s are refused", async (a, b, reason) => {
  expect((await dry(a, b)).stderr).toContain(`are not of one history: ${reason}`);
});

test.each(["near", "near-backup"])("two restores from %s have two histories", async (name) => {
  const [a, b] = [await restore([at(name)]), await restore([at(name)])];
  expect((await restore([...a.files, ...b.files])).stderr).toContain("has another history");
});

test("damage costs no op unasked, and the source stays as it is", async () => {
  const blocks = [1, 2, 3, 4, 5, 6, 7, 8].map((block) => layout.blockAt(block));
  rot("near", "bad-blocks", blocks);
  expect((await dry("bad-blocks", "near")).stdout).toContain(`taking '${at("near")}'`);
  expect((await dry("bad-blocks", "early")).stdout).toContain(
    `from the journal of '${at("bad-blocks")}'`,
  );
  rot(
    "late",
    "late-bad-blocks",
    Array.from({ length: 64 }, (_, block) => layout.blockAt(1 + block)).filter(
      (place) => place < statSync(at("late")).size,
    ),
  );
  expect((await dry("late-bad-blocks", "early")).stderr).toMatch(
    /is damaged.*leave that out to go back/,
  );
  expect((await dry("bad-blocks", "late")).stderr).toContain("cannot tell whether");
  expect((await dry("absent", "late")).stderr).toContain("cannot tell how far");

  const op = (await inspect(at("near"))).journal.opHead - 2;
  rot("near", "bad-log", [100, layout.prepareAt(layout.slotOf(op)) + 300]);
  const before = readFileSync(at("bad-log"));
  expect((await dry("bad-log", "early")).stderr).toContain(`has lost op ${op}`);
  expect((await dry("bad-log", "near-backup")).stdout).toContain(`taking '${at("near-backup")}'`);
  expect(readFileSync(at("bad-log")).equals(before)).toBe(true);
});

test("the longer log of an isolated primary loses against the next view", async () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const isolated = cluster.primary!;
  const others = cluster.nodes.filter((node) => node !== isolated);
  for (const { index } of others) cluster.cutBetween(isolated.index, index);
  for (let count = 0; count < 3; count += 1) {
    newClient(cluster);
    isolated.receive(cluster.client.register(), fromReplica);
    cluster.tick();
  }
  const longest = isolated.replica.op;
  isolated.stop();
  newClient(cluster);
  cluster.ask();
  const next = cluster.primary!;
  const { op } = next.replica;
  expect(op).toBeLessThan(longest);
  next.stop();
  const sources = [save(isolated), save(next)];

  const { stdout, stderr } = await restore(sources, 3, ["--dry-run"]);
  expect(stdout, stderr).toContain(`a later view discarded its ops up to ${longest}`);
  expect(stdout).toContain(`taking '${sources[1]}'`);
  expect(stdout).toContain(`up to op ${op}\nevery op that was acknowledged`);
  const alone = await restore(sources.slice(0, 1), 3, ["--dry-run"]);
  expect(alone.stdout).toContain("acknowledged ops may be missing");
  // A file that was formatted after the loss knows nothing of what its replica acknowledged.
  const blank = save(new Cluster(3).nodes[next.index]!);
  const withBlank = await restore([sources[0]!, blank], 3, ["--dry-run"]);
  expect(withBlank.stdout, withBlank.stderr).toContain("acknowledged ops may be missing");
});
