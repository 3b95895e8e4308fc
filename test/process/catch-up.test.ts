/** A replica that was away catches up while clients go on, as fast as they can or steadily. */
import { rmSync } from "node:fs";
import { type Client, createClient } from "tigerbeetle-node";
import { afterAll, afterEach, expect, test } from "vitest";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

/** Of a development data file. */
const journalSlots = 64;
const opsAway = 3 * journalSlots;
const requestsStayed = 4 * journalSlots;
const clientCount = 12;

let load: Load | null = null;
afterEach(() => {
  load?.close();
  load = null;
});

/** Each of its clients makes one transfer after the other until it is stopped, one in `everyMs` at most. */
class Load {
  sent = 0;
  everyMs = 0;
  /** Requests of different clients share ops; those of one client never do. */
  private answeredToFirst = 0;
  private stopped = false;
  private readonly clients: Client[] = [];
  private readonly runs: Promise<void>[] = [];

  constructor(addresses: string[]) {
    for (let index = 0; index < clientCount; index += 1) {
      this.clients.push(createClient({ cluster_id: 0n, replica_addresses: addresses }));
    }
  }

  async begin(): Promise<void> {
    await this.clients[0]!.createAccounts([makeAccount(1n), makeAccount(2n)]);
    for (const client of this.clients) {
      const run = this.run(client);
      run.catch(() => {}); // Awaited in the end; until then its failure is no unhandled one.
      this.runs.push(run);
    }
  }

  private async run(client: Client): Promise<void> {
    while (!this.stopped) {
      this.sent += 1;
      const due = new Promise((resolve) => setTimeout(resolve, this.everyMs));
      await client.createTransfers([makeTransfer(BigInt(this.sent), 1n, 2n, 1n)]);
      if (client === this.clients[0]) this.answeredToFirst += 1;
      if (this.everyMs > 0) await due;
    }
  }

  /** Resolves when the cluster has committed at least `count` more ops. */
  untilOps(count: number, explain: () => string): Promise<void> {
    const target = this.answeredToFirst + count + 1; // One may have committed already.
    return until(() => this.answeredToFirst >= target, explain);
  }

  async end(): Promise<bigint> {
    this.stopped = true;
    await Promise.all(this.runs);
    const [account] = await this.clients[0]!.lookupAccounts([1n]);
    return account!.debits_posted;
  }

  close(): void {
    this.stopped = true;
    for (const client of this.clients) client.destroy();
  }
}

nightlyTest("a lost file is made anew under all the load that there can be", async () => {
  const cluster = await ClusterProcesses.start(3);
  const clients = new Load(cluster.ports.map(String));
  load = clients;
  await clients.begin();
  await cluster.kill(2);
  await clients.untilOps(opsAway, () => cluster.logs);
  const path = cluster.files[2]!;
  rmSync(path);
  const options = ["--cluster=0", "--replica=2", "--replica-count=3", "--development"];
  expect(await pacioliHere(["recover", ...options, path])).toMatchObject({ status: 0 });
  const server = await cluster.startReplica(2);
  await cluster.untilLog(2, /caught up; voting again/);
  await cluster.untilLog(2, /up to date with the cluster at op/);
  expect(server.log).toMatch(/the checkpoint at op \d+ is complete/);
  // One of the others goes, and all that was acknowledged is there.
  await cluster.kill(0);
  const needed = clients.sent;
  await until(
    () => clients.sent > needed + 50,
    () => cluster.logs,
  );
  expect(await clients.end(), cluster.logs).toBe(BigInt(clients.sent));
  await cluster.stop();
});

const loads = [
  // Checkpoints may follow each other faster than it can fetch them, until it is needed and they wait for it.
  { under: "when it is needed, under all the load that there can be", everyMs: 0, stayed: 0 },
  // Some 50 ops a second at first: a development journal reaches back for a second then.
  { under: "under a steady load", everyMs: 250, stayed: requestsStayed },
];

test.each(firstInCi(1, loads))(
  "a replica that was away for longer than the journals reach follows again, $under",
  async ({ everyMs, stayed }) => {
    const cluster = await ClusterProcesses.start(3);
    const clients = new Load(cluster.ports.map(String));
    load = clients;
    await clients.begin();
    await cluster.kill(2);
    await clients.untilOps(opsAway, () => cluster.logs);
    clients.everyMs = everyMs;
    const server = await cluster.startReplica(2);
    const moves = () => server.log.match(/moving to the cluster's checkpoint/g)?.length ?? 0;
    await cluster.untilLog(2, /the checkpoint at op \d+ is complete/);
    // It has caught up when it needs no other checkpoint for `stayed` requests. Each one that it needs after all
    // slows the load down: what a machine can follow depends on what else it does.
    let since = { moves: moves(), sent: clients.sent };
    await until(
      () => {
        if (moves() !== since.moves) {
          since = { moves: moves(), sent: clients.sent };
          clients.everyMs *= 1.2;
        }
        return since.moves > 0 && clients.sent >= since.sent + stayed;
      },
      () => cluster.logs,
    );
    // Now it is needed.
    await cluster.kill(0);
    const needed = clients.sent;
    await until(
      () => clients.sent > needed + 50,
      () => cluster.logs,
    );
    // Nothing is damaged.
    expect(server.log).toMatch(/fetching blocks of the checkpoint at op \d+/);
    expect(server.log).not.toMatch(/ warn .*other replica/);
    expect(await clients.end(), cluster.logs).toBe(BigInt(clients.sent));
    await cluster.stop();
  },
);
