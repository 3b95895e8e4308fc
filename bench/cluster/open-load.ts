/**
 * Several clients that send batches either as fast as they can, or at a given rate. In the second case a batch's latency
 * counts from when it was due, so a stall also shows in the batches behind it.
 *
 * Invariant: between two turns, the cluster has exactly the transfers with the ids 1 to `transfers`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, TransferBatch } from "../../src/client/index.ts";

const accounts = 10_000;

export interface Turn {
  /** Batches per second. */
  readonly offered: number;
  /** The rate that was reached, as a share of the offered one. */
  readonly served: number;
  readonly latenciesMs: readonly number[];
}

export class OpenLoad {
  transfers = 0;
  lastTimestamp = 0n;
  private readonly senders;

  constructor(
    ports: readonly number[],
    clients: number,
    private readonly batchSize: number,
  ) {
    this.senders = Array.from({ length: clients }, () => ({
      client: createClient({ cluster_id: 0n, replica_addresses: ports.map(String) }),
      batch: new TransferBatch(batchSize),
    }));
  }

  /** Creates the accounts, and sends at least so many batches for at least so long. */
  async fill(batches: number, seconds: number): Promise<void> {
    for (let first = 1; first <= accounts; first += 5000) {
      const ids = Array.from({ length: 5000 }, (_, at) => BigInt(first + at));
      await this.senders[0]!.client.createAccounts(ids.map((id) => ({ id, ledger: 1, code: 1 })));
    }
    const endMs = performance.now() + seconds * 1000;
    while (this.transfers < batches * this.batchSize || performance.now() < endMs) {
      await this.maximum(1);
    }
  }

  /** Batches per second. */
  async maximum(seconds: number): Promise<number> {
    const startMs = performance.now();
    let sent = 0;
    await this.together(async (send) => {
      for (; performance.now() < startMs + seconds * 1000; sent += 1) await send();
    });
    return (1000 * sent) / (performance.now() - startMs);
  }

  /** Sends so many batches as fast as it can. Returns their latencies. Milliseconds. */
  async timed(batches: number): Promise<number[]> {
    const latenciesMs: number[] = [];
    let taken = 0;
    await this.together(async (send) => {
      while (taken++ < batches) latenciesMs.push(await send());
    });
    return latenciesMs;
  }

  /** Each batch goes to a client that is free, or waits for one. */
  async steady(offered: number, seconds: number): Promise<Turn> {
    const startMs = performance.now();
    const latenciesMs: number[] = [];
    let taken = 0;
    let lastSentMs = startMs;
    await this.together(async (send) => {
      while (taken < offered * seconds) {
        let dueMs = startMs + (1000 * taken++) / offered;
        const earlyMs = dueMs - performance.now();
        if (earlyMs > 0) {
          // A timer's own lateness is not the cluster's.
          await sleep(earlyMs);
          dueMs = performance.now();
        }
        lastSentMs = performance.now();
        await send();
        latenciesMs.push(performance.now() - dueMs);
      }
    });
    return { offered, served: Math.min(1, (1000 * seconds) / (lastSentMs - startMs)), latenciesMs };
  }

  close(): void {
    for (const { client } of this.senders) client.destroy();
  }

  private async together(work: (send: () => Promise<number>) => Promise<void>): Promise<void> {
    await Promise.all(
      this.senders.map(({ client, batch }) =>
        work(async () => {
          this.fillBatch(batch);
          const sentMs = performance.now();
          const results = await client.createTransferBatch(batch);
          if (results.refused > 0) throw new Error("a transfer was refused");
          const timestamp = results.timestamp(results.length - 1);
          if (timestamp > this.lastTimestamp) this.lastTimestamp = timestamp;
          return performance.now() - sentMs;
        }),
      ),
    );
  }

  private fillBatch(batch: TransferBatch): void {
    const half = accounts / 2;
    batch.clear();
    for (let index = 0; index < this.batchSize; index += 1) {
      batch.next();
      batch.id = ++this.transfers;
      batch.debit_account_id = 1 + Math.floor(Math.random() * half);
      batch.credit_account_id = accounts - Math.floor(Math.random() * half);
      batch.amount = 1;
      batch.ledger = 1;
      batch.code = 1;
    }
  }
}
