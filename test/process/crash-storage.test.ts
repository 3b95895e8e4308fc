/**
 * kill -9 while a server takes full batches with random ids, so that it writes, merges and checkpoints all the time. After each
 * kill `inspect integrity` finds at most a torn prepare, and every acknowledged transfer is there exactly once.
 * PACIOLI_CRASH_CYCLES chooses a longer run.
 */
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import { createClient, type ExtendedClient, TransferBatch } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { makeAccount } from "../reference/make.ts";
import { freePorts } from "../support/processes/cluster.ts";
import { assertIntact, damageOf } from "../support/processes/file-damage.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";
import { sized, sweep } from "../support/sweeps.ts";

const cycles = Number(process.env["PACIOLI_CRASH_CYCLES"] ?? sized(2, 5));
const seed = Number(process.env["PACIOLI_CRASH_SEED"] ?? 1);

const accounts = 1000;
const batchLength = 8189;
/** A file that lives on grows, and takes longer to be read. */
const killsPerFile = 10;
/** Ids that are looked up after each start. */
const sampled = 1000;

/** Spreads the numbers of transfers over all ids: odd, so that no two have the same. */
const spread = 0x9e37_79b9_7f4a_7c15n;
const idOf = (index: number): bigint =>
  (BigInt.asUintN(64, BigInt(index) * spread) << 64n) | BigInt(index);

/** Sends batch after batch; a call that the server's death interrupts goes on with the next server. */
class Load {
  /** Transfers that were acknowledged: those with the numbers from 1 on. */
  acknowledged = 0;
  private readonly batch = new TransferBatch(batchLength);
  private stopped = false;

  constructor(private readonly client: ExtendedClient) {}

  async run(): Promise<void> {
    this.stopped = false;
    while (!this.stopped) {
      this.batch.clear();
      for (let index = 1; index <= batchLength; index += 1) {
        const number = this.acknowledged + index;
        this.batch.next();
        this.batch.id = idOf(number);
        this.batch.debit_account_id = 1 + (number % accounts);
        this.batch.credit_account_id = 1 + ((number * 7 + 1) % accounts);
        this.batch.amount = 1;
        this.batch.ledger = 1;
        this.batch.code = 1;
      }
      const results = await this.client.createTransferBatch(this.batch);
      expect(results.length).toBe(batchLength);
      expect(results.refused).toBe(0);
      this.acknowledged += batchLength;
    }
  }

  /** Its run ends when the batch under way is answered. */
  stop(): void {
    this.stopped = true;
  }
}

async function verify(client: ExtendedClient, acknowledged: number, random: Prng): Promise<void> {
  const ids = Array.from({ length: accounts }, (_, index) => BigInt(1 + index));
  const found = await client.lookupAccounts(ids);
  let [debits, credits] = [0n, 0n];
  for (const account of found) {
    debits += account.debits_posted;
    credits += account.credits_posted;
  }
  expect([found.length, debits, credits]).toEqual([
    accounts,
    BigInt(acknowledged),
    BigInt(acknowledged),
  ]);
  const sample = Array.from({ length: sampled }, () => idOf(random.range(1, acknowledged)));
  const transfers = await client.lookupTransfers(sample);
  expect(transfers.map((transfer) => transfer.id)).toEqual(sample);
}

/** Kills a server on a data file of its own so many times; returns the transfers that the file has in the end. */
async function live(random: Prng, kills: number): Promise<number> {
  const path = freshDataFile();
  const [port] = (await freePorts(1)) as [number];
  let server = await ServerProcess.start(path, { port });
  const client = watchedClient(createClient({ cluster_id: 0n, replica_addresses: [port] }), [port]);
  try {
    await client.createAccounts(
      Array.from({ length: accounts }, (_, index) => makeAccount(BigInt(1 + index))),
    );
    const load = new Load(client);
    for (let kill = 0; kill < kills; kill += 1) {
      const running = load.run();
      // A failure inside the load must not pass unheard while this waits.
      await Promise.race([pause(random.range(200, 2000)), running]);
      await server.kill();
      // A kill can cut the write of a prepare short. That op was never acknowledged, and the next start drops it.
      for (const damage of await damageOf(path)) {
        expect(damage).toMatchObject({
          place: expect.stringMatching(/^journal slot \d+ \(prepare\)$/),
          serious: false,
        });
      }
      load.stop();
      server = await ServerProcess.start(path, { port });
      await running;
      await verify(client, load.acknowledged, random);
    }
    await server.stop();
    await assertIntact([path]);
    return load.acknowledged;
  } finally {
    client.destroy();
    await cleanUp();
  }
}

test(`${cycles} kills while runs are merged and checkpoints written leave sound files (seed ${seed})`, {
  ...sweep,
  timeout: 900_000 + cycles * 60_000,
}, async () => {
  const random = new Prng(seed);
  let transfers = 0;
  for (let left = cycles; left > 0; left -= killsPerFile) {
    transfers += await live(random, Math.min(left, killsPerFile));
  }
  console.log(`kills: ${cycles}; transfers: ${transfers}`);
});
