/**
 * The rate of transfers through the clients that programs use, and what they cost: the official one, ours with the same
 * interface, and ours without objects. Two calls are under way, so that the client builds one request while
 * the server works on the other. What the official one shows is mostly the client, which spends more CPU time on a transfer than
 * the server does.
 *
 * Usage: node scripts/bench.mjs clients [--client=official|own|batch] [--backend=auto|uring|portable]
 *          [--transfers=N] [--batch=N] [--calls=N] [--json]
 *   --batch  transfers of one call
 *   --calls  calls under way at a time; with --batch=1 and many of them the client makes the batches
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import * as official from "tigerbeetle-node";
import { startTemporaryServer } from "../src/cli/temporary-server.ts";
import * as own from "../src/client/index.ts";
import { formatCount, formatMilliseconds } from "../src/formats/terminal/output.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { createAccounts, runTransfers, sendBatches, sendObjects } from "./clients/load.ts";

const { values } = parseArgs({
  options: {
    client: { type: "string", default: "official" },
    calls: { type: "string", default: "2" },
    backend: { type: "string", default: "auto" },
    transfers: { type: "string", default: "1000000" },
    batch: { type: "string", default: "8189" },
    json: { type: "boolean", default: false },
  },
});
const transfers = Number(values.transfers);
const batch = Number(values.batch);
const calls = Number(values.calls);

const server = await startTemporaryServer({
  directory: tmpdir(),
  formatOptions: [],
  startOptions: [`--backend=${values.backend}`],
});
const place = { cluster_id: 0n, replica_addresses: [String(server.address.port)] };
const client =
  values.client === "official" ? official.createClient(place) : own.createClient(place);
const makeSender = () =>
  values.client === "batch"
    ? sendBatches(client as own.ExtendedClient, batch)
    : sendObjects(client);

try {
  await createAccounts(client);
  const serverBefore = processUsage(server.pid);
  const measured = await runTransfers(transfers, batch, calls, makeSender);
  const usage = processUsage(server.pid);
  const figures = {
    client: values.client,
    ...measured,
    server:
      usage === undefined
        ? null
        : {
            startMs: server.startMs,
            cpuS: usage.cpuS - (serverBefore?.cpuS ?? 0),
            residentBytesMax: usage.residentBytesMax,
          },
  };
  if (values.json) {
    console.log(JSON.stringify(figures));
  } else {
    console.log(
      `client '${values.client}': ${formatCount(figures.transfersPerSecond)} transfers/s, ` +
        `p50 ${formatMilliseconds(measured.latencyMs.p50)}, p99 ${formatMilliseconds(measured.latencyMs.p99)}, ` +
        `client CPU ${((figures.generatorCpuS * 1e6) / transfers).toFixed(2)} µs per transfer`,
    );
  }
} finally {
  client.destroy();
  await server.stop();
}
