/**
 * The load of the benchmarks of clients: accounts, then transfers between them in calls of one size, some of which are under way at a
 * time, so that the client makes one request while the server works on another.
 */

import * as own from "../../src/client/index.ts";
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import { makeAccount } from "../../test/reference/make.ts";

const accounts = 10_000;
const accountsPerCall = 5000;
const created = 0xffff_ffff;

/** What the official client can do as well as ours. */
export interface PlainClient {
  createAccounts(batch: own.Account[]): Promise<readonly { readonly status: number }[]>;
  createTransfers(batch: own.Transfer[]): Promise<readonly { readonly status: number }[]>;
}

/** Creates so many transfers with ids from `first` on. */
export type Send = (first: number, count: number) => Promise<void>;

/** A literal: what it costs to make is part of what is measured. */
function makeTransfer(id: number): own.Transfer {
  return {
    id: BigInt(id),
    debit_account_id: BigInt(1 + (id % accounts)),
    credit_account_id: BigInt(1 + ((id * 7 + 1) % accounts)),
    amount: 1n,
    pending_id: 0n,
    user_data_128: 0n,
    user_data_64: 0n,
    user_data_32: 0,
    timeout: 0,
    ledger: 1,
    code: 1,
    flags: 0,
    timestamp: 0n,
  };
}

function checkCreated(results: readonly { readonly status: number }[], count: number): void {
  const ok = results.length === count && results.every((result) => result.status === created);
  if (!ok) throw new Error("the server did not create every event");
}

/** Both sides differ for every id: 6·id + 1 is no multiple of the number of accounts here. */
function listFrom(first: number, count: number): own.Transfer[] {
  return Array.from({ length: count }, (_, index) => makeTransfer(first + index));
}

function fill(into: own.TransferBatch, first: number, count: number): void {
  into.clear();
  for (let id = first; id < first + count; id += 1) {
    into.next();
    into.id = id;
    into.debit_account_id = 1 + (id % accounts);
    into.credit_account_id = 1 + ((id * 7 + 1) % accounts);
    into.amount = 1;
    into.ledger = 1;
    into.code = 1;
  }
}

export function sendObjects(client: PlainClient): Send {
  return async (first, count) =>
    checkCreated(await client.createTransfers(listFrom(first, count)), count);
}

export function sendBatches(client: own.ExtendedClient, batch: number): Send {
  const room = new own.TransferBatch(batch);
  return async (first, count) => {
    fill(room, first, count);
    const results = await client.createTransferBatch(room);
    if (results.length !== count || results.refused > 0) {
      throw new Error("the server did not create every event");
    }
  };
}

export async function createAccounts(client: PlainClient): Promise<void> {
  for (let first = 1; first <= accounts; first += accountsPerCall) {
    const list = Array.from({ length: accountsPerCall }, (_, index) =>
      makeAccount(BigInt(first + index)),
    );
    checkCreated(await client.createAccounts(list), list.length);
  }
}

export interface Figures {
  readonly transfers: number;
  readonly transfersPerSecond: number;
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number };
  /** Of this process. */
  readonly generatorCpuS: number;
}

/** @param calls - Under way at a time; each has a sender of its own. */
export async function runTransfers(
  transfers: number,
  batch: number,
  calls: number,
  makeSender: () => Send,
): Promise<Figures> {
  const latencies = new Latencies();
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  let next = 1;
  const worker = async (): Promise<void> => {
    const send = makeSender();
    while (next <= transfers) {
      const first = next;
      next += batch;
      const sentMs = performance.now();
      await send(first, Math.min(batch, transfers - first + 1));
      latencies.add(performance.now() - sentMs);
    }
  };
  await Promise.all(Array.from({ length: calls }, worker));
  const elapsedMs = performance.now() - startMs;
  const cpu = process.cpuUsage(cpuBefore);
  const [p50, p99, max] = latencies.percentiles([0.5, 0.99, 1]) as [number, number, number];
  return {
    transfers,
    transfersPerSecond: Math.round(transfers / (elapsedMs / 1000)),
    latencyMs: { p50, p99, max },
    generatorCpuS: (cpu.user + cpu.system) / 1e6,
  };
}
