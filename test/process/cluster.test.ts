/**
 * Several replicas as processes: an official client's money survives the loss of any one of them,
 * and every mistake in putting a cluster together is named in one line.
 */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, createClient } from "tigerbeetle-node";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { RawSession } from "../interop/raw-client.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, freePorts } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { FaultyLink, Way } from "../support/processes/fault-proxy.ts";
import { assertIntact, damage, type RotKind } from "../support/processes/file-damage.ts";
import { untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  copyDataFile,
  format,
  formatAnew,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest, releaseTest, sized, sweep } from "../support/sweeps.ts";

/** It asks for its own address for a while, which the other tests need not wait for. */
let nameless: ServerProcess;
beforeAll(async () => {
  const path = join(temporaryFolder(), "nameless.pacioli");
  format(path, { replica: 2, replicaCount: 3 });
  const others = await freePorts(2);
  nameless = ServerProcess.spawn(path, { addresses: `${others.join()},ledger-2.invalid` });
});
afterAll(cleanUp);

let client: Client | null = null;
afterEach(() => {
  client?.destroy();
  client = null;
});

function connect(addresses: readonly (number | string)[]): Client {
  client = createClient({ cluster_id: 0n, replica_addresses: addresses.map(String) });
  return client;
}

const batchSize = 100;
/** Ops; a development journal has 64 slots. */
const moreThanJournal = 90;

/** The n-th batch of transfers of one unit from account 1 to account 2. */
async function transfer(client: Client, n: number): Promise<void> {
  const batch = Array.from({ length: batchSize }, (_, index) =>
    makeTransfer(BigInt(n * batchSize + index + 1), 1n, 2n, 1n),
  );
  const results = await client.createTransfers(batch);
  expect(results.length).toBe(batchSize);
}

async function debits(client: Client): Promise<bigint> {
  const [account] = await client.lookupAccounts([1n]);
  return account!.debits_posted;
}

describe("three replicas", () => {
  test("go on without any one of them, and each comes back, however much it has missed", async () => {
    const cluster = await ClusterProcesses.start(3);
    const client = connect(cluster.ports);
    await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
    let batches = 0;
    const transfers = async (count: number): Promise<void> => {
      for (const end = batches + count; batches < end;) await transfer(client, batches++);
      expect(await debits(client), cluster.logs).toBe(BigInt(batches * batchSize));
    };
    /** Without one of the others, nothing is answered but with the one that came back last. */
    const without = async (killed: number, count: number): Promise<void> => {
      await cluster.kill(killed);
      await transfers(count);
    };
    await transfers(1);
    // So that the new file below has to follow a raise that it never saw.
    await untilLevel(cluster.ports, levelLatest.number);

    // A few ops, which the journals of the others have.
    await without(0, 2);
    await cluster.startReplica(0);
    await cluster.untilCaughtUp(0);

    // Its data file is gone.
    await without(1, moreThanJournal);
    rmSync(cluster.files[1]!);
    const where = ["--cluster=0", "--replica=1", "--replica-count=3", "--development"];
    expect((await pacioliHere(["recover", ...where, cluster.files[1]!])).status).toBe(0);
    await cluster.startReplica(1);
    await cluster.untilLog(1, /caught up; voting again/);

    // More ops than the journals reach back.
    await without(2, moreThanJournal);
    await cluster.startReplica(2);
    await cluster.untilLog(2, /moving to the cluster's checkpoint \d+/);

    await without(0, 10);
    await cluster.stop();
    await assertIntact(cluster.files.slice(1), cluster.logs);
  });

  test("journals that have rotted are mended from the others", sweep, async () => {
    const random = new Prng(7);
    const cluster = await ClusterProcesses.start(3);
    const client = connect(cluster.ports);
    await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
    let batches = 0;
    const kinds: readonly RotKind[] = ["prepares", "headers", "prepares"];
    for (const [victim, kind] of sized(kinds.slice(0, 2), kinds).entries()) {
      const upTo = batches + 15;
      while (batches < upTo) await transfer(client, batches++);
      // The others answer without it. Killed in the middle of a repair, its file would not be intact.
      await cluster.untilCaughtUp(victim);
      await cluster.kill(victim);
      const rot = await damage(cluster.files[victim]!, kind, random);
      expect(rot?.flips, "the file was intact, and is not any more").toBeGreaterThan(0);
      expect(rot?.places.join()).toMatch(/journal slot \d+/);
      await cluster.startReplica(victim);
      await transfer(client, batches++);
      // It listens before it has repaired anything. Losing a second replica then can stop the cluster, as it must.
      await cluster.untilCaughtUp(victim);
      // Without one of the others, nothing is answered but with the one that has mended its log.
      const other = (victim + 1) % 3;
      await cluster.kill(other);
      await transfer(client, batches++);
      expect(await debits(client), cluster.logs).toBe(BigInt(batches * batchSize));
      await cluster.startReplica(other);
    }
    // More ops than the journal has slots: each was written again.
    const upTo = batches + 70;
    while (batches < upTo) await transfer(client, batches++);
    expect(await debits(client), cluster.logs).toBe(BigInt(batches * batchSize));
    for (const replica of [0, 1, 2]) await cluster.untilCaughtUp(replica);
    await cluster.stop();
    await assertIntact(cluster.files, cluster.logs);
  });

  releaseTest("killed at random under load, each acknowledged batch is there once", async () => {
    const random = new Prng(5);
    const cluster = await ClusterProcesses.start(3);
    const client = connect(cluster.ports);
    await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
    let batches = 0;
    let stop = false;
    let startedAt = performance.now();
    const load = (async () => {
      // Development checkpoints come every 20 ops, and a replica that opens has to get hold of one of them: the
      // longer it takes, the more slowly they come.
      while (!stop) {
        await transfer(client, batches++);
        await pause(20 + (performance.now() - startedAt) / 10);
      }
    })();
    load.catch(() => {}); // Awaited below; until then its failure is no unhandled one.
    for (let round = 0; round < 8; round += 1) {
      const replica = random.below(3);
      await pause(random.range(50, 1500));
      await cluster.kill(replica);
      await pause(random.range(0, 1000));
      startedAt = performance.now();
      // Once it listens it has opened; the next kill may find it still catching up.
      await cluster.startReplica(replica);
    }
    stop = true;
    await load;
    expect(await debits(client), cluster.logs).toBe(BigInt(batches * batchSize));
    await cluster.stop();
  });

  test("one alone answers nothing, two do; their addresses may be names", async () => {
    const cluster = await ClusterProcesses.format(3);
    const names = cluster.ports.map((port) => `localhost:${port}`).join();
    await cluster.startReplica(1, names);
    const client = connect(cluster.ports);
    let created = false;
    const creating = client.createAccounts([makeAccount(1n)]).then(() => {
      created = true;
    });
    await pause(2000);
    expect(created).toBe(false);
    await cluster.startReplica(2, names);
    await creating;
    await cluster.stop();
  });
});

test("a client that does not hear the primary is told by others when its session has ended", async () => {
  const cluster = await ClusterProcesses.start(3);
  const links = await Promise.all(
    cluster.ports.map((port) => FaultyLink.open(`to ${port}`, port, new Prng(port))),
  );
  const evicted = connect(links.map(({ port }) => port));
  await evicted.createAccounts([makeAccount(1n)]);
  const other = await ClusterSession.register(cluster.ports);
  const primary = other.view % 3;
  other.close();
  links[primary]!.set(Way.back, { held: true });
  // As many connected clients as there is room for push out the first one.
  const crowd: RawSession[] = [];
  while (crowd.length < 64) crowd.push(await RawSession.register(cluster.ports[primary]!));
  await expect(evicted.lookupAccounts([1n])).rejects.toMatchObject({ code: "ERR_CLIENT_EVICTED" });
  for (const session of crowd) session.close();
  // An evicted client of the official package must not be destroyed: it ends the process.
  client = null;
  await Promise.all(links.map((link) => link.close()));
  await cluster.stop();
});

describe("mistakes are named", () => {
  /** What `start` says, which refuses. */
  async function refusal(path: string, addresses: string): Promise<string> {
    const server = ServerProcess.spawn(path, { addresses });
    const exit = await server.untilEnded();
    expect(exit.code, server.log).toBe(1);
    return server.log.trim().split("\n").at(-1)!;
  }

  test("a list of addresses that does not suit the data file", async () => {
    const folder = temporaryFolder();
    const [one, three] = [join(folder, "one.pacioli"), join(folder, "three.pacioli")];
    format(one);
    format(three, { replica: 2, replicaCount: 3 });
    expect(await refusal(one, "3001,3002")).toMatch(
      /belongs to a cluster of 1 replica, but 2 addresses are given; give the address of every/,
    );
    expect(await refusal(three, "3001")).toMatch(
      /belongs to a cluster of 3 replicas, but 1 address is given; give the address of every/,
    );
    expect(await refusal(three, "3001,3002,0")).toMatch(/port 0 is for a cluster of one/);
  });

  test("a name that nobody knows", async () => {
    expect((await nameless.untilEnded()).code).toBe(1);
    expect(nameless.log).toMatch(
      /^pacioli: the name 'ledger-2\.invalid' of this replica's address cannot be looked up \(\w+\)/m,
    );
  });

  nightlyTest("two processes with data files of the same index", async () => {
    const cluster = await ClusterProcesses.format(3);
    const [copy, another] = ["copy", "another"].map((name) => join(temporaryFolder(), name));
    formatAnew(another!, { replica: 1, replicaCount: 3 });
    await Promise.all([cluster.startReplica(1), cluster.startReplica(2)]);
    // A copy that has never run would be refused at once, before the two have taken turns.
    await cluster.untilCaughtUp(1);
    await cluster.end(1, "stop");
    copyDataFile(cluster.files[1]!, copy!);
    await cluster.startReplica(1);
    await cluster.untilCaughtUp(1);
    expect(await refusal(copy!, cluster.addresses)).toMatch(
      /cannot listen on .* \(EADDRINUSE\), the address of replica 1, which this data file belongs to;/,
    );
    // With a port of its own it gets as far as the other replicas.
    const [port] = await freePorts(1);
    const addresses = [cluster.ports[0], port, cluster.ports[2]].join();
    expect(await refusal(copy!, addresses)).toMatch(/this data file is an older copy/);
    await cluster.untilLog(2, /error two processes claim to be replica 1;/);
    // A file of its own is known to be another one.
    expect(await refusal(another!, addresses)).toMatch(
      /other replicas expect another data file for this replica, .*\. If the original is still in use, this file has the wrong --replica\./,
    );
    await cluster.stop();
  });

  nightlyTest("the data file of another cluster", async () => {
    const cluster = await ClusterProcesses.format(2);
    const foreign = join(temporaryFolder(), "foreign.pacioli");
    format(foreign, { cluster: 77n, replica: 1, replicaCount: 2 });
    copyDataFile(foreign, cluster.files[1]!);
    await Promise.all([cluster.startReplica(0), cluster.startReplica(1)]);
    await cluster.untilLog(
      1,
      /error an incoming replica with index 0 belongs to cluster 0, but this replica belongs to cluster 77;/,
    );
    await cluster.untilLog(
      0,
      /error replica 1 at 127\.0\.0\.1:\d+ closes every connection without/,
    );
    await cluster.stop();
  });

  test("a data file that was formatted with other options", async () => {
    const cluster = await ClusterProcesses.format(2);
    const other = join(temporaryFolder(), "other.pacioli");
    format(other, { replica: 1, replicaCount: 2, args: ["--clients-max=5"] });
    copyDataFile(other, cluster.files[1]!);
    await Promise.all([cluster.startReplica(0), cluster.startReplica(1)]);
    await cluster.untilLog(0, /replica 1 was formatted with different options from this one/);
    await cluster.untilLog(1, /replica 0 was formatted with different options from this one/);
    await cluster.stop();
  });

  test("a data file that was formatted for another number of replicas", async () => {
    const cluster = await ClusterProcesses.format(3);
    const other = join(temporaryFolder(), "other.pacioli");
    format(other, { replica: 1, replicaCount: 2 });
    copyDataFile(other, cluster.files[1]!);
    await cluster.startReplica(0);
    await cluster.startReplica(1, cluster.ports.slice(0, 2).join());
    await cluster.untilLog(
      0,
      /replica 1 was formatted for a cluster of 2 replicas, this one for 3/,
    );
    await cluster.untilLog(
      1,
      /replica 0 was formatted for a cluster of 3 replicas, this one for 2/,
    );
    await cluster.stop();
  });

  test("addresses in another order", async () => {
    const cluster = await ClusterProcesses.format(3);
    const [zero, one, two] = cluster.ports;
    await Promise.all([cluster.startReplica(1), cluster.startReplica(2)]);
    await cluster.startReplica(0, [zero, two, one].join());
    await cluster.untilLog(
      0,
      /error the peer at 127\.0\.0\.1:\d+ is replica 2, but replica 1 was expected; give every replica/,
    );
    await cluster.stop();
  });
});
