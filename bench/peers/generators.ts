/**
 * The load generators for servers that speak TigerBeetle's protocol. One run of the benchmark uses one of them for all
 * servers. Ours also defines the transfers and queries that PostgreSQL gets.
 */

import {
  AccountFilterFlags,
  AccountFlags,
  CreateAccountStatus,
  CreateTransferStatus,
  createClient,
} from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import { Runner } from "../../src/tools/benchmark/runner.ts";
import type { WorkloadOptions } from "../../src/tools/benchmark/workload.ts";
import { measureCpu, type ServersCpu } from "./cpu.ts";
import { Program } from "./processes.ts";
import {
  accounts,
  type Figure,
  type Load,
  type LoadFigures,
  queryCount,
  type Session,
} from "./scenarios.ts";
import { statementLimit } from "./shop.ts";

export const host = "127.0.0.1";
export const queryLimit = 8189;

/** @param number - Counts the loads of one database from 0, so that their ids differ. */
export type Generator = (
  ports: readonly number[],
  load: Load,
  number: number,
  withQueries: boolean,
  serversS: ServersCpu,
) => Promise<LoadFigures>;

export function workloadOptions(load: Load, number: number): WorkloadOptions {
  const { transfers, idOrder, hotAccounts } = load;
  const pendingShare = load.pending ? 30 : 0;
  const seed = 42 + number;
  return { accounts, transfers, idOrder, pendingShare, hotAccounts, seed, idSpace: number };
}

/** Asks for all transfers of random accounts of a load, one account after the other. */
export async function timeQueries(
  number: number,
  ask: (accountId: bigint) => Promise<unknown>,
): Promise<Figure> {
  const random = new Prng(42);
  const latencies = new Latencies();
  for (let query = 0; query < queryCount; query += 1) {
    const accountId = (BigInt(number) << 64n) + BigInt(1 + random.below(accounts));
    const sentMs = performance.now();
    await ask(accountId);
    latencies.add(performance.now() - sentMs);
  }
  const [value, p99Ms, slowestMs] = latencies.percentiles([0.5, 0.99, 1]);
  return { value: value!, p99Ms: p99Ms!, slowestMs: slowestMs! };
}

function clientOf(ports: readonly number[]): ReturnType<typeof createClient> {
  return createClient({
    cluster_id: 0n,
    replica_addresses: ports.map((port) => `${host}:${port}`),
  });
}

function expectAll(results: readonly { status: number }[], created: number): void {
  const refused = results.find(({ status }) => status !== created);
  if (refused !== undefined) throw new Error(`refused with ${refused.status}`);
}

/** A registered session of `pacioli/client`. */
export async function clientSession(ports: readonly number[]): Promise<Session> {
  const client = clientOf(ports);
  await client.lookupAccounts([1n]);
  const { debits, credits, reversed } = AccountFilterFlags;
  return {
    async createAccounts(ids, limited) {
      const flags =
        AccountFlags.history | (limited ? AccountFlags.debits_must_not_exceed_credits : 0);
      const results = await client.createAccounts(
        ids.map((id) => ({ id, ledger: 1, code: 1, flags })),
      );
      expectAll(results, CreateAccountStatus.created);
    },
    post: (transfers) =>
      client
        .createTransfers(transfers)
        .then((results) => expectAll(results, CreateTransferStatus.created)),
    credits: async (id) => (await client.lookupAccounts([id]))[0]!.credits_posted,
    async statement(account_id) {
      const filter = { account_id, limit: statementLimit, flags: debits | credits | reversed };
      return (await client.getAccountTransfers(filter)).length;
    },
    close: async () => client.destroy(),
  };
}

/** Connects, and closes the client after `use`. */
export async function withClient<T>(
  ports: readonly number[],
  use: (client: ReturnType<typeof createClient>) => Promise<T>,
): Promise<T> {
  const client = clientOf(ports);
  try {
    return await use(client);
  } finally {
    client.destroy();
  }
}

/** The generator of `pacioli benchmark`. It checks every status, and the totals of all balances. */
export const ownGenerator: Generator = async (ports, load, number, withQueries, serversS) => {
  let cpuPer = measureCpu(serversS);
  let cpu = {};
  const result = await new Runner(
    {
      ...workloadOptions(load, number),
      addresses: ports.map((port) => ({ host, port })),
      cluster: 0n,
      clients: load.clients,
      batch: load.batch,
    },
    {
      onPhase(phase) {
        if (phase === "transfers") cpuPer = measureCpu(serversS);
        if (phase === "balances") cpu = cpuPer(load.transfers);
      },
      onProgress() {},
      onBatch() {},
    },
  ).run();
  if (result.refused.size > 0) throw new Error(`refused with ${[...result.refused.keys()]}`);
  if (result.imbalance !== undefined) throw new Error(result.imbalance);
  const transfers = {
    value: load.transfers / (result.transfersMs / 1000),
    p99Ms: result.latencyP99Ms,
    slowestMs: result.latencyMaxMs,
    ...cpu,
  };
  if (!withQueries) return { transfers };
  const queries = await withClient(ports, async (client) => {
    // Registers the session, which is no part of a query.
    await client.lookupAccounts([1n]);
    const flags = AccountFilterFlags.debits | AccountFilterFlags.credits;
    return timeQueries(number, (account_id) =>
      client.getAccountTransfers({ account_id, limit: queryLimit, flags }),
    );
  });
  return { transfers, queries };
};

/**
 * `tigerbeetle benchmark`. It fails unless every event is created. Unlike ours, it sets all user data, lets pending
 * transfers expire instead of posting them, and rounds latencies down to whole milliseconds.
 */
export function tigerBeetleGenerator(binary: string): Generator {
  return async (ports, load, number, withQueries) => {
    const text = await new Program([
      binary,
      "benchmark",
      `--addresses=${ports.map((port) => `${host}:${port}`).join(",")}`,
      `--account-count=${accounts}`,
      `--account-count-hot=${load.hotAccounts}`,
      `--transfer-count=${load.transfers}`,
      `--transfer-batch-count=${load.batch}`,
      `--clients=${load.clients}`,
      `--id-order=${load.idOrder === "time" ? "tbid" : "random"}`,
      `--query-count=${withQueries ? queryCount : 0}`,
      `--seed=${42 + number}`,
      ...(load.pending ? ["--transfer-pending"] : []),
    ]).output();
    const read = (label: string): number => {
      const found = new RegExp(`^${label} *= ([0-9]+) `, "m").exec(text);
      if (found === null) throw new Error(`the load generator printed no '${label}':\n${text}`);
      return Number(found[1]);
    };
    const figure = (value: number, kind: string): Figure => ({
      value,
      p99Ms: read(`${kind} latency p99`),
      slowestMs: read(`${kind} latency p100`),
    });
    return {
      transfers: figure(read("load accepted"), "batch"),
      ...(withQueries && { queries: figure(read("query latency p50"), "query") }),
    };
  };
}
