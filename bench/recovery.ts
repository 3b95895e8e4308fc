/**
 * The time until a server listens again after full load. A start adds no ops, so it can be repeated on the same file.
 * By default the server is killed at the worst moment: just before a checkpoint becomes durable, so that the start
 * replays from the one before.
 *
 * Usage: node scripts/bench.mjs recovery -- [--clean] [--ops=991] [--transfers=N] [--accounts=10000] [--starts=5]
 *          [--pending=0] [--directory=PATH]
 *   --clean stops the server with SIGTERM instead, after 2 million transfers.
 *   --transfers  the load, instead of --ops.
 *   --pending    the share of pending transfers, 0 to 1.
 *   --ops   the last op before the crash. With few accounts the checkpoint of op 960 is durable after op 992, and with a
 *           million after about op 1,035.
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { startTemporaryServer } from "../src/cli/temporary-server.ts";
import { formatCount, formatMilliseconds, formatTable } from "../src/formats/terminal/output.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { Runner } from "../src/tools/benchmark/runner.ts";

const { values } = parseArgs({
  options: {
    clean: { type: "boolean", default: false },
    ops: { type: "string" },
    transfers: { type: "string" },
    pending: { type: "string", default: "0" },
    accounts: { type: "string", default: "10000" },
    starts: { type: "string", default: "5" },
    directory: { type: "string", default: tmpdir() },
  },
});
const batch = 8189;
const accounts = Number(values.accounts);
/** The upgrade, a pulse, the client's registration, and creating and reading the accounts. */
const otherOps = 3 + 2 * Math.ceil(accounts / batch);
const byOps = (Number(values.ops ?? 991) - otherOps) * batch;
const transfers = Number(values.transfers ?? (values.clean && !values.ops ? 2_000_000 : byOps));

const server = await startTemporaryServer({
  directory: values.directory,
  formatOptions: [],
  startOptions: [],
});
try {
  const runner = new Runner(
    {
      addresses: [server.address],
      cluster: 0n,
      accounts,
      transfers,
      batch,
      clients: 1,
      idOrder: "time",
      pendingShare: Number(values.pending),
      hotAccounts: 0,
      userData: false,
      seed: 42,
      idSpace: 0,
    },
    { onPhase() {}, onProgress() {}, onBatch() {} },
  );
  await runner.run();
  const rows: string[][] = [];
  for (let start = 0; start < Number(values.starts); start += 1) {
    const stopBeganMs = performance.now();
    if (!values.clean) process.kill(server.pid, "SIGKILL");
    await server.stopProcess();
    const stopMs = performance.now() - stopBeganMs;
    await server.start();
    const [, first, last] = /replaying ops ([0-9]+) to ([0-9]+)/.exec(server.startText) ?? [];
    rows.push([
      formatMilliseconds(stopMs),
      first === undefined ? "0" : formatCount(Number(last) - Number(first) + 1),
      formatMilliseconds(server.startMs),
      processUsage(server.pid)?.cpuS.toFixed(1) ?? "",
    ]);
  }
  process.stdout.write(formatTable(["stop", "ops replayed", "until listening", "CPU, s"], rows));
} finally {
  await server.stop();
}
