// @module-tag nightly
/** Real processes: an embedded ledger grows to three and five replicas and shrinks again, and a standby is promoted. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createClient as createOfficialClient } from "tigerbeetle-node";
import { afterAll, expect, test, vi } from "vitest";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { makeAccount, makeSettling, makeTransfer as move } from "../reference/make.ts";
import { AccountFlag, TransferFlag, TransferStatus } from "../reference/records.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { cleanUp, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { sweep } from "../support/sweeps.ts";
import { restore } from "./restoring.ts";

afterAll(cleanUp);

const overdraft = move(20n, 2n, 1n, 1000n);
const hold = (id: bigint, timeout: number) =>
  move(id, 1n, 2n, 5n, { flags: TransferFlag.pending, timeout });
const connect = (ports: readonly number[]) =>
  createClient({ cluster_id: 0n, replica_addresses: ports.map(String) });

async function answersOf(client: ExtendedClient) {
  const filter = { account_id: 2n, flags: 3, limit: 1000 };
  return {
    accounts: await client.queryAccounts({ limit: 1000 }),
    transfers: await client.queryTransfers({ limit: 1000 }),
    statement: await client.getAccountTransfers(filter),
    balances: await client.getAccountBalances(filter),
    changes: await client.getChangeEvents({ timestamp_min: 0n, timestamp_max: 0n, limit: 1000 }),
    retries: (await client.createTransfers([overdraft, hold(1n, 3600)])).map(
      ({ status }) => status,
    ),
  };
}

async function succeed(...args: string[]): Promise<void> {
  const { status, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
}

async function resize(from: readonly string[], count: number): Promise<string[]> {
  const { files, stderr, stdout } = await restore(from, count, [`--replica-count=${count}`]);
  expect(stderr).toBe("");
  expect(stdout).toContain("every op that was acknowledged");
  return files;
}

const untilLog = (server: ServerProcess, text: string) =>
  until(
    () => {
      server.assertAlive();
      return server.log.includes(text);
    },
    () => server.log,
  );

test("an embedded ledger with open holds gives the same answers at every size", sweep, async () => {
  const folder = temporaryFolder();
  const [path, standby, backup] = [
    join(folder, "ledger"),
    join(folder, "standby"),
    join(folder, "backup"),
  ];
  const ledger = await openLedger(path);
  const flags = AccountFlag.history | AccountFlag.debitsMustNotExceedCredits;
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n, { flags })]);
  await ledger.createTransfers([overdraft, ...[1n, 2n, 3n, 4n].map((id) => hold(id, 3600))]);
  let answers = await answersOf(ledger);
  expect(answers.retries).toEqual([TransferStatus.id_already_failed, TransferStatus.exists]);
  await ledger.close();

  const allPorts = await freePorts(6);
  let ports: number[] = [];
  let servers: ServerProcess[] = [];
  const start = (file: string) =>
    ServerProcess.start(file, { addresses: ports.join(), args: [`--standbys=${allPorts[5]}`] });
  const stopAll = () => Promise.all(servers.map((server) => server.stop()));
  /** Compares all answers, posts one of the holds, and goes on across a checkpoint. */
  async function work(holdId: bigint): Promise<void> {
    const client = connect(ports);
    expect(await answersOf(client)).toEqual(answers);
    const post = makeSettling(10n + holdId, holdId, 5n, TransferFlag.postPendingTransfer);
    expect(await client.createTransfers([post])).toMatchObject([
      { status: TransferStatus.created },
    ]);
    for (let id = 0n; id < 25n; id += 1n)
      await client.createTransfers([move(100n * holdId + id, 1n, 2n, 1n)]);
    answers = await answersOf(client);
    client.destroy();
  }
  async function serve(files: readonly string[], holdId: bigint): Promise<void> {
    ports = allPorts.slice(0, files.length);
    servers = await Promise.all(files.map(start));
    await work(holdId);
  }

  const three = await resize([path], 3);
  await assertIntact([three[2]!]);
  await serve(three, 1n);
  await succeed("backup", "--cluster=0", `--addresses=${ports}`, backup);

  // A standby takes the place of replica 1, and then forms the quorum with replica 2.
  await succeed(
    "format",
    "--cluster=0",
    "--development",
    "--replica-count=3",
    "--standby=3",
    standby,
  );
  const follower = await start(standby);
  await untilLog(follower, "up to date");
  await servers[1]!.kill();
  rmSync(three[1]!);
  await follower.stop();
  await succeed("recover", `--from=${standby}`, "--replica=1", three[1]!);
  servers[1] = await start(three[1]!);
  await untilLog(servers[1], "voting again");
  expect(servers[1].log).not.toContain("fetching blocks");
  await servers.shift()!.kill();
  await work(2n);
  await stopAll();

  // Neither the stale replica nor the backup has those last ops.
  const stale = await restore([three[0]!, backup], 5, ["--replica-count=5"]);
  expect(stale).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("files of 2 of the 3 replicas"),
  });
  const five = await resize([three[0]!, three[1]!, backup], 5);
  await serve(five, 3n);

  // A client whose list lacks the primary.
  const logs = () => servers.map(({ log }) => log).join("");
  const latestView = () =>
    Math.max(
      0,
      ...[...logs().matchAll(/is the primary now \(view (\d+)/g)].map(([, view]) => Number(view)),
    );
  await repeatIfDisturbed(async () => {
    const view = latestView();
    const primary = view % ports.length;
    const others = ports.filter((_, index) => index !== primary).slice(0, 3);
    const official = createOfficialClient({
      cluster_id: 0n,
      replica_addresses: others.map(String),
    });
    for (let calls = 0; calls < 3; calls += 1) await official.createTransfers([overdraft]);
    official.destroy();
    const isLogged = () => logs().includes("its address list has all 5 replicas");
    await until(() => isLogged() || latestView() > view, logs);
    if (!isLogged()) throw new Disturbed(`view ${view} has ended`);
  });
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const outdated = connect(ports.slice(0, 3));
  await outdated.lookupAccounts([1n]);
  outdated.destroy();
  expect(warnings.mock.calls.map(([text]) => text)).toEqual([
    expect.stringContaining("has 5 replicas, but the address list has 3"),
  ]);
  warnings.mockRestore();
  await stopAll();

  const threeAgain = await resize(five.slice(2), 3);
  await serve(threeAgain, 4n);
  const last = connect(ports);
  await last.createAccounts([makeAccount(3n), makeAccount(4n)]);
  const [timed] = await last.createTransfers([
    { ...hold(9n, 2), debit_account_id: 3n, credit_account_id: 4n },
  ]);
  last.destroy();
  await stopAll();

  const embedded = await openLedger((await resize(threeAgain, 1))[0]!);
  await until(
    async () => (await embedded.lookupAccounts([3n]))[0]!.debits_pending === 0n,
    () => "the hold to expire",
  );
  const { accounts, transfers, changes, ...rest } = await answersOf(embedded);
  await embedded.close();
  expect(changes.at(-1)!.timestamp).toBeGreaterThanOrEqual(timed!.timestamp + 2_000_000_000n);
  expect({
    ...rest,
    accounts: accounts.slice(0, -2),
    transfers: transfers.slice(0, -1),
    changes: changes.slice(0, -2),
  }).toEqual(answers);
});
