/**
 * Released data files and backups give the answers that they gave then: at their level, after a raise, and after a
 * restart from a new checkpoint. Their old holds, failed ids and closed accounts still work at the end.
 */
import { afterAll, expect, test } from "vitest";
import { type Client, createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { makeSettling, makeTransfer } from "../reference/make.ts";
import { created, TransferFlag, TransferStatus, u128Max } from "../reference/records.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { levelsInFile, untilLevel } from "../support/processes/levels.ts";
import { cleanUp, pacioli, removeDataFile, ServerProcess } from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { ask, comparable } from "./questions.ts";
import { type DataSet, releasedData } from "./released.ts";

afterAll(cleanUp);

const latest = levelLatest.number;
/** All holds that expire late are due by then. */
const writtenBefore = Date.parse("2026-12-27T09:00:00Z");
/** Of a development file. A checkpoint is durable within the following interval. Ops. */
const checkpointInterval = 20;

interface Opened {
  readonly client: Client;
  close(): Promise<void>;
}

/** @param level - Ask for this level, and wait until it is reached. */
type Open = (set: DataSet, level: number, asks: boolean) => Promise<Opened>;

const serve: Open = async ({ files }, level, asks) => {
  const ports = await freePorts(files.length);
  // A cluster needs the option to stay at its level, and a single server to leave it.
  const needsOption = files.length > 1 ? level < latest : asks;
  const options = { addresses: ports.join(), args: needsOption ? [`--level-max=${level}`] : [] };
  const servers = await Promise.all(files.map((file) => ServerProcess.start(file, options)));
  await untilLevel(ports, level);
  const client = createClient({ cluster_id: 0n, replica_addresses: ports });
  return {
    client: watchedClient(client, ports),
    async close() {
      client.destroy();
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
};

const embed: Open = async ({ files }, level, asks) => {
  const ledger = await openLedger(files[0]!, asks ? { levelMax: level } : {});
  return { client: ledger, close: () => ledger.close() };
};

async function expectAnswers(client: Client, set: DataSet): Promise<void> {
  expect(Date.now(), "the clock is later than the files").toBeGreaterThan(writtenBefore);
  const accounts = set.answers["accounts"] as { id: string; debits_pending: string }[];
  const pending = set.late.map((id) => accounts.find((one) => one.id === id)!.debits_pending);
  await until(
    async () => {
      const late = await client.lookupAccounts(set.late.map(BigInt));
      return late.every(({ debits_pending }, at) => `${debits_pending}` === pending[at]);
    },
    () => "the last holds to expire",
  );
  expect(comparable(await ask(client, set.lookup))).toEqual(comparable(set.answers));
}

async function passCheckpoint(client: Client): Promise<void> {
  // An op that changes nothing.
  const refused = [makeTransfer(0n, 1n, 2n, 1n)];
  for (let op = 0; op < 3 * checkpointInterval; op += 1) await client.createTransfers(refused);
}

/** What the stored answers do not show: the state of holds, and failed ids. */
async function expectOldRecordsToWork(client: Client): Promise<void> {
  const { postPendingTransfer: post, voidPendingTransfer: cancel } = TransferFlag;
  const cases = [
    [makeSettling(90_001n, 10_000n, u128Max, post), TransferStatus.pending_transfer_already_posted],
    [makeSettling(90_002n, 10_020n, u128Max, post), TransferStatus.pending_transfer_already_voided],
    [makeSettling(90_003n, 10_030n, u128Max, post), TransferStatus.pending_transfer_expired],
    [makeSettling(90_004n, 40_000n, u128Max, post), TransferStatus.pending_transfer_expired],
    // Open without a timeout, and with the longest one.
    [makeSettling(90_005n, 10_040n, u128Max, post), created],
    [makeSettling(90_006n, 10_050n, u128Max, post), created],
    [makeSettling(90_007n, 10_051n, 0n, cancel), created],
    [makeTransfer(14_021n, 1n, 2n, 1n), TransferStatus.id_already_failed],
    // Transfer 13,001 closed the account.
    [makeTransfer(90_008n, 601n, 602n, 1n), TransferStatus.debit_account_already_closed],
    [makeSettling(90_009n, 13_001n, 0n, cancel), created],
    [makeTransfer(90_010n, 601n, 602n, 1n), created],
  ] as const;
  const results = await client.createTransfers(cases.map(([transfer]) => transfer));
  expect(results.map(({ status }) => status)).toEqual(cases.map(([, status]) => status));
}

/** Opens the files, checks the answers, runs `then`, and closes them. */
async function visit(
  opening: Promise<Opened>,
  set: DataSet,
  then: (client: Client) => Promise<void> = async () => {},
): Promise<void> {
  const { client, close } = await opening;
  try {
    await expectAnswers(client, set);
    await then(client);
  } finally {
    await close();
  }
}

async function raise(set: DataSet, open: Open): Promise<void> {
  await visit(open(set, latest, true), set, passCheckpoint);
  const levels = await Promise.all(set.files.map(levelsInFile));
  // One replica of three may lag.
  const raised = levels.filter(({ checkpointLevel }) => checkpointLevel === latest);
  expect(2 * raised.length).toBeGreaterThan(levels.length);
  await visit(open(set, latest, false), set, expectOldRecordsToWork);
  if (set.files.length === 1) await assertIntact(set.files);
  removeDataFile(set.files[0]!);
}

test.each(
  firstInCi(1, [
    { name: "single", open: serve },
    { name: "killed", open: serve },
    { name: "cluster", open: serve },
    { name: "embedded", open: embed },
  ]),
)("$name: the same answers before and after the raise", async ({ name, open }) => {
  const set = releasedData("feb387d", name);
  await visit(open(set, 1, false), set);
  for (const file of set.files) {
    const unraised = { level: 1, levelNeeded: 1, levelMaxDefault: null };
    expect(await levelsInFile(file)).toMatchObject(unraised);
  }
  await raise(set, open);
});

nightlyTest("killed: the same answers when the first start recovers the file and raises it", () =>
  raise(releasedData("feb387d", "killed"), serve),
);

test.each(
  firstInCi(1, [
    { name: "single", open: serve },
    { name: "killed", open: serve },
    { name: "cluster", open: serve },
    { name: "embedded", open: embed },
  ]),
)("c05a9a5, $name: the same answers before and after the raise", async ({ name, open }) => {
  const set = releasedData("c05a9a5", name);
  await visit(open(set, 3, false), set);
  await raise(set, open);
});

nightlyTest("c05a9a5, level 2: the same answers before and after the raise", async () => {
  const set = releasedData("c05a9a5", "single-level-2");
  await visit(serve(set, 2, false), set);
  await raise(set, serve);
});

test("c05a9a5, backup: the same answers after a restore", async () => {
  const set = releasedData("c05a9a5", "backup");
  const restored = pacioli(["restore", `--from=${set.backup}`, "--replica=0", set.files[0]!]);
  expect(restored).toMatchObject({ status: 0 });
  await visit(serve(set, 3, false), set, expectOldRecordsToWork);
});
