/**
 * The latency of `getAccountTransfers` right after a load: all transfers of a random account, up to a full reply. With
 * the defaults that is about 400 transfers, scattered over the whole table. It includes the client's decoding.
 *
 * Usage: node scripts/bench.mjs account-queries -- [--transfers=2000000] [--accounts=10000] [--queries=100] [--rounds=3]
 *          [--cache-grid=SIZE] [--directory=PATH]
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { Runner } from "../src/cli/benchmark/runner.ts";
import { startTemporaryServer } from "../src/cli/benchmark/temporary-server.ts";
import { formatCount, formatTable } from "../src/cli/output.ts";
import { AccountFilterFlags, createClient } from "../src/client/index.ts";
import { Prng } from "../src/core/prng.ts";
import { openIo } from "../src/io/open-io.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "2000000" },
    accounts: { type: "string", default: "10000" },
    queries: { type: "string", default: "100" },
    rounds: { type: "string", default: "3" },
    "cache-grid": { type: "string" },
    directory: { type: "string", default: tmpdir() },
  },
});
const limit = 8189;
const queries = Number(values.queries);
const cache = values["cache-grid"];

const server = await startTemporaryServer({
  directory: values.directory,
  formatOptions: [],
  startOptions: cache === undefined ? [] : [`--cache-grid=${cache}`],
});
const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.address.port}`] });
try {
  const runner = new Runner(
    openIo({ backend: "auto", drive: "owned" }).io,
    {
      addresses: [server.address],
      cluster: 0n,
      accounts: Number(values.accounts),
      transfers: Number(values.transfers),
      batch: limit,
      clients: 1,
      idOrder: "time",
      pendingShare: 0,
      hotAccounts: 0,
      userData: false,
      seed: 42,
      idSpace: 0,
    },
    { onPhase() {}, onProgress() {}, onBatch() {} },
  );
  const loadBeganMs = performance.now();
  await runner.run();
  const perSecond = (1000 * Number(values.transfers)) / (performance.now() - loadBeganMs);
  process.stdout.write(`Loaded at ${formatCount(Math.round(perSecond))} transfers/s.\n`);
  const accounts = await client.queryAccounts({ limit });
  const random = new Prng(42);
  const flags = AccountFilterFlags.debits | AccountFilterFlags.credits;
  const rows: string[][] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) {
    const times = new Float64Array(queries);
    let results = 0;
    for (let query = 0; query < queries; query += 1) {
      const { id } = accounts[random.below(accounts.length)]!;
      const beganMs = performance.now();
      results += (await client.getAccountTransfers({ account_id: id, flags, limit })).length;
      times[query] = performance.now() - beganMs;
    }
    times.sort();
    const at = (share: number): string => times[Math.floor(share * (queries - 1))]!.toFixed(2);
    rows.push([formatCount(Math.round(results / queries)), at(0.5), at(0.9), at(1)]);
  }
  process.stdout.write(formatTable(["results", "p50, ms", "p90, ms", "max, ms"], rows));
} finally {
  client.destroy();
  await server.stop();
}
