/** A cursor outlives raises, restarts and failovers. It does not outlive a restore, an undo or an older copy. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import {
  createClient,
  HistoryChanged,
  type LedgerOptions,
  openLedger,
} from "../../src/embedded/index.ts";
import { ClusterProcesses } from "../process/cluster.ts";
import { pacioliHere } from "../process/command-here.ts";
import { cleanUp, copyDataFile, temporaryFolder } from "../process/server.ts";
import { transfersOf } from "./transfers.ts";

afterAll(cleanUp);

const fresh = () => join(temporaryFolder(), "new");
const accounts = [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 }));

async function open(path: string, options?: LedgerOptions) {
  const ledger = await openLedger(path, options);
  onTestFinished(() => ledger.close());
  return ledger;
}

test("the feed has what every earlier level has written", async () => {
  const path = fresh();
  for (const levelMax of [1, 2, 3]) {
    const ledger = await open(path, { levelMax });
    await ledger.createAccounts(accounts);
    await ledger.createTransfers(transfersOf(1000 * levelMax, 1000));
    await expect(ledger.readEvents()).rejects.toMatchObject({ code: "ERR_FORMAT_LEVEL" });
    await ledger.close();
  }
  const { events } = await (await open(path, { levelMax: 4 })).readEvents();
  expect(events.map(({ data }) => data)).toMatchObject([...accounts, ...transfersOf(1000, 3000)]);
});

test("every way back is reported, also after the ledger has grown past the cursor", async () => {
  const [path, copy, backup, ids] = [fresh(), fresh(), fresh(), fresh()];
  const first = await open(path);
  await first.createAccounts(accounts);
  await first.backup(backup);
  await first.close();
  copyDataFile(path, copy);
  const ledger = await open(path);
  for (const id of [1, 2, 3]) await ledger.createTransfers(transfersOf(id, 1));
  await ledger.backup(backup);
  const { events, cursor } = await ledger.readEvents();
  writeFileSync(ids, "2\n");
  const restored = async (...args: string[]) => {
    const file = fresh();
    expect(await pacioliHere(["restore", `--from=${backup}`, ...args, file])).toMatchObject({
      status: 0,
    });
    return file;
  };
  const whole = await restored();
  for (const file of [
    whole,
    copy,
    await restored(`--until=${events[3]!.timestamp}`),
    await restored(`--without=${ids}`),
  ]) {
    const other = await open(file);
    await expect(other.readEvents({ after: cursor })).rejects.toThrow(HistoryChanged);
    await other.createTransfers(transfersOf(10, 5));
    const error = await other.readEvents({ after: cursor }).catch((thrown) => thrown);
    expect(error).toMatchObject({
      code: "ERR_HISTORY_CHANGED",
      resume: file === whole ? expect.any(String) : undefined,
    });
    if (file !== whole) continue;
    const rest = await other.readEvents({ after: error.resume });
    expect(rest.events.map(({ data }) => data)).toMatchObject(transfersOf(10, 5));
    expect((await other.readEvents()).events[4]!.id).toBe(events[4]!.id);
  }
});

test("readers of the primary and of followers get the same events while each replica is killed", async () => {
  const cluster = await ClusterProcesses.start(3);
  const clients = (["primary", "followers"] as const).map((readFrom) => {
    const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports, readFrom });
    onTestFinished(() => client.destroy());
    return client;
  });
  const writer = clients[0]!;
  await writer.createAccounts(accounts);
  await writer.readEvents();
  const readers = clients.map(async (client) => {
    const events = [];
    for await (const event of client.events({ limit: 3 })) if (events.push(event) === 1202) break;
    return events;
  });
  for (const replica of [0, 1, 2]) {
    await writer.createTransfers(transfersOf(1 + 400 * replica, 200));
    await Promise.all([
      writer.createTransfers(transfersOf(201 + 400 * replica, 200)),
      cluster.kill(replica),
    ]);
    await writer.lookupAccounts([1n]);
    await cluster.startReplica(replica);
  }
  const { events } = await writer.readEvents();
  expect(events.map(({ data }) => data)).toMatchObject([...accounts, ...transfersOf(1, 1200)]);
  expect(await Promise.all(readers)).toEqual([events, events]);
});
