// @module-tag nightly
/**
 * Three real replicas book a mistake and go on with holds, chains and balancing transfers. The mistake is undone. Then
 * the new cluster is lost too, and comes back from the offsite copy of its backup.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { ChangeEventType, createClient, type ExtendedClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { copyOfBackup, Follower, now, statusOf } from "../backup/backups.ts";
import { makeAccount, makeSettling, makeTransfer as move } from "../reference/make.ts";
import {
  AccountFlag,
  TransferFlag as F,
  type Transfer,
  TransferStatus,
  u128Max,
} from "../reference/records.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { changesIn, isBooked, UndoModel } from "./undo-model.ts";

const batchCount = 100;
const batchSize = sized(20, 1000);
/** Only these two may overdraw. Holds with a timeout go to the second. */
const [bank, timed] = [1n, 2n];
const accounts = Array.from({ length: 22 }, (_, index) =>
  makeAccount(BigInt(index + 1), { flags: index < 2 ? 0 : AccountFlag.debitsMustNotExceedCredits }),
);
const mistake = [move(666n, bank, 3n, 5000n, { flags: F.linked }), move(667n, 3n, 4n, 50n)];

const random = new Prng(7);
const holds: bigint[] = [];
let lastId = 1000n;

function nextTransfer(): Transfer {
  lastId += 1n;
  const [from, to] = [BigInt(3 + random.below(20)), BigInt(3 + random.below(20))];
  const amount = BigInt(1 + random.below(100));
  const kind = random.below(10);
  if (kind < 2 && holds.length > 0) {
    const [id] = holds.splice(random.below(holds.length), 1);
    return kind === 0
      ? makeSettling(lastId, id!, u128Max, F.postPendingTransfer)
      : makeSettling(lastId, id!, 0n, F.voidPendingTransfer);
  }
  if (kind < 4) return move(lastId, bank, to, 3n * amount);
  if (kind === 4) return move(lastId, from, bank, 10n * amount, { flags: F.balancingDebit });
  if (kind === 5) return move(lastId, from, timed, amount, { flags: F.pending, timeout: 1 });
  if (kind === 6) holds.push(lastId);
  return move(lastId, from, to, amount, { flags: [F.pending, F.linked][kind - 6] ?? 0 });
}

/** Books the mistake and the load, and returns the model of the books without the mistake. */
async function work(client: ExtendedClient): Promise<UndoModel> {
  const model = new UndoModel(new Set([666n]));
  model.createAccounts(accounts, (await client.createAccounts(accounts)).at(-1)!.timestamp);
  const steps: { time: bigint; batch?: Transfer[] }[] = [];
  const send = async (batch: Transfer[]): Promise<void> => {
    const results = await client.createTransfers(batch);
    steps.push({ time: results.at(-1)!.timestamp, batch });
  };
  await send(mistake);
  for (let count = 0; count < batchCount; count += 1)
    await send(Array.from({ length: batchSize }, nextTransfer));
  await until(
    async () => (await client.lookupAccounts([timed]))[0]!.credits_pending === 0n,
    () => "holds do not expire",
  );
  // The expiries of a pulse have consecutive timestamps, up to its own.
  for (let from = 0n; ;) {
    const events = await client.getChangeEvents({
      timestamp_min: from,
      timestamp_max: 0n,
      limit: 2000,
    });
    if (events.length === 0) break;
    for (const { type, timestamp } of events) {
      if (type !== ChangeEventType.two_phase_expired) continue;
      if (steps.at(-1)!.batch === undefined && steps.at(-1)!.time === timestamp - 1n) steps.pop();
      steps.push({ time: timestamp });
    }
    from = events.at(-1)!.timestamp + 1n;
  }
  for (const { time, batch } of steps.sort((a, b) => Number(a.time - b.time))) {
    if (batch !== undefined) model.createTransfers(batch, time);
    else for (const ledger of [model.old, model.books]) ledger.pulse(time);
  }
  expect(await client.queryAccounts({ limit: 99 })).toEqual([...model.old.accounts.values()]);
  return model;
}

async function expectBooks(client: ExtendedClient, { books }: UndoModel): Promise<void> {
  expect(await client.queryAccounts({ limit: 99 })).toEqual([...books.accounts.values()]);
  const transfers = [...books.transfers.values()];
  for (let at = 0; at <= transfers.length; at += 8000) {
    const from = (transfers[at - 1]?.timestamp ?? 0n) + 1n;
    expect(await client.queryTransfers({ timestamp_min: from, limit: 8000 })).toEqual(
      transfers.slice(at, at + 8000),
    );
  }
  const used = { status: TransferStatus.id_already_failed };
  expect(await client.createTransfers(mistake.map((one) => ({ ...one, flags: 0 })))).toMatchObject([
    used,
    used,
  ]);
}

afterAll(cleanUp);

test(
  "after an undo and another restore, the books are the model's without the mistake",
  sweep,
  async () => {
    const cluster = await ClusterProcesses.format(3, { args: ["--backup-spool=64MiB"] });
    const { files, addresses } = cluster;
    /** Runs the cluster and a new backup, and then loses all data files. */
    async function serve<T>(use: (client: ExtendedClient, follower: Follower) => Promise<T>) {
      await Promise.all(files.map((_, replica) => cluster.startReplica(replica)));
      const follower = new Follower(join(temporaryFolder(), "backup"), [
        `--addresses=${addresses}`,
        "--interval=50ms",
        "--base-every=1s",
      ]);
      await follower.untilRestorable(now());
      const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) });
      const result = await use(client, follower).finally(() => client.destroy());
      await follower.untilRestorable(now() + 1_000_000n);
      await follower.stop();
      await cluster.stop();
      for (const file of files) rmSync(file);
      return { result, offsite: copyOfBackup(follower.folder) };
    }

    const { result: model, offsite } = await serve(async (client, follower) => {
      const result = await work(client);
      // So the undo has to find an earlier base than the latest.
      await follower.until(async () => (await readCatalog(follower.folder)).bases.length > 1);
      return result;
    });
    const ids = join(temporaryFolder(), "ids");
    writeFileSync(ids, "666\n");
    const undo = (...args: string[]) =>
      pacioliHere(["restore", `--from=${offsite}`, `--without=${ids}`, ...args]);
    const first = await undo("--accept=all", ...files);
    expect(first.stderr).toBe("");
    const [, list, code] = /'(.*undo-(\w+)\.csv)'/.exec(first.stdout)!;
    expect(changesIn(readFileSync(list!, "utf8")).filter(isBooked)).toEqual(model.changes);
    await serve((client) => expectBooks(client, model));

    // Separate runs must give files of one history too.
    for (const replica of files.keys()) {
      expect((await undo(`--accept=${code}`, `--replica=${replica}`, files[replica]!)).stderr).toBe(
        "",
      );
    }

    const second = await serve(async (client) => {
      await expectBooks(client, model);
      // Across checkpoints, which the replicas compare.
      for (let id = 1n; id <= 65n; id += 1n) {
        const batch = [move(id, bank, 3n, id)];
        model.books.createTransfers([batch], (await client.createTransfers(batch))[0]!.timestamp);
      }
    });
    expect(await statusOf(second.offsite, "verify")).toMatchObject({ status: 0, problems: [] });
    expect((await pacioliHere(["restore", `--from=${second.offsite}`, ...files])).stderr).toBe("");
    await serve((client) => expectBooks(client, model));
  },
);
