/** A cursor outlives raises, restarts and failovers. It does not outlive a restore, an undo or an older copy. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import {
  AccountFlags,
  createClient,
  HistoryChanged,
  openLedger,
} from "../../src/embedded/index.ts";
import { ada, bob, line, openShop } from "../books/shop.ts";
import { lastRelease, releasedModule } from "../releases/modules.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, copyDataFile, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { transfersOf } from "./transfers.ts";

afterAll(cleanUp);

const fresh = () => join(temporaryFolder(), "new");
const accounts = [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 }));

async function open(path: string) {
  const ledger = await openLedger(path);
  onTestFinished(() => ledger.close());
  return ledger;
}

async function restored(from: string, ...args: string[]) {
  const file = fresh();
  expect(await pacioliHere(["restore", `--from=${from}`, ...args, file])).toMatchObject({
    status: 0,
  });
  return file;
}

test("the feed has what every earlier level has written", async () => {
  const path = fresh();
  const released = releasedModule<{ openLedger: typeof openLedger }>(
    lastRelease,
    "embedded/index.js",
  );
  for (const levelMax of [1, 2, 3]) {
    const ledger = await released.openLedger(path, { levelMax });
    onTestFinished(() => ledger.close());
    await ledger.createAccounts(accounts);
    await ledger.createTransfers(transfersOf(1000 * levelMax, 1000));
    await ledger.close();
  }
  const { events } = await (await open(path)).readEvents();
  expect(events.map(({ data }) => data)).toMatchObject([...accounts, ...transfersOf(1000, 3000)]);
});

nightlyTest(
  "every way back is reported, also after the ledger has grown past the cursor",
  async () => {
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
    const whole = await restored(backup);
    for (const file of [
      whole,
      copy,
      await restored(backup, `--until=${events[3]!.timestamp}`),
      await restored(backup, `--without=${ids}`),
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
  },
);

nightlyTest(
  "no reader continues past an undone entry, not even after a further restore",
  async () => {
    const [backup, laterBackup, keys] = [fresh(), fresh(), fresh()];
    const { ledger, books } = await openShop(fresh());
    onTestFinished(() => ledger.close());
    for (const key of ["first", "mistake"]) await books.post(key, { lines: [line(ada, bob, 1)] });
    await ledger.backup(backup);
    const book = "main";
    const before = await ledger.readEvents({ book });
    writeFileSync(keys, "key\nmistake\n");
    const undone = await open(await restored(backup, `--without=${keys}`));
    await undone.backup(laterBackup);
    const again = await open(await restored(laterBackup));
    const since = await undone.readEvents({ book });
    // Only the history tells the two positions apart.
    expect(since.cursor.split("-").slice(2)).toEqual(before.cursor.split("-").slice(2));
    for (const other of [undone, again]) {
      await expect(other.readEvents({ book, after: before.cursor })).rejects.toMatchObject({
        code: "ERR_HISTORY_CHANGED",
        resume: undefined,
      });
    }
    expect(since.events.at(-1)!.id).not.toBe(before.events.at(-1)!.id);
    const { events, cursor } = await again.readEvents({ book });
    expect(events.map(({ id }) => id)).toEqual(since.events.map(({ id }) => id));
    await expect(again.readEvents({ book, after: since.cursor })).rejects.toMatchObject({
      resume: cursor,
    });
  },
);

test("no reader continues past an import that was corrected after a restore", async () => {
  const backup = fresh();
  const first = await open(fresh());
  await first.readEvents();
  await first.backup(backup);
  const second = await open(await restored(backup));
  const [wrong, right] = await Promise.all(
    [first, second].map(async (ledger, index) => {
      const common = { ledger: 1, flags: AccountFlags.imported };
      await ledger.createAccounts([
        { ...common, id: 1n, timestamp: 100n, code: 1 + index },
        { ...common, id: 2n, timestamp: 200n, code: 1 },
      ]);
      return ledger.readEvents();
    }),
  );
  expect(right!.events.map(({ id }, at) => id === wrong!.events[at]!.id)).toEqual([false, true]);
  await expect(second.readEvents({ after: wrong!.cursor })).rejects.toMatchObject({
    code: "ERR_HISTORY_CHANGED",
    resume: undefined,
  });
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
