/**
 * The time from a crash at full load until the server listens again. The server is killed at the worst moment: just
 * before a checkpoint becomes durable, so that the start replays from the one before. A start adds no ops, so it can be
 * repeated on the same file.
 *
 * Usage: node scripts/bench.mjs recovery -- [--ops=991] [--accounts=10000] [--starts=5] [--directory=PATH]
 *   --ops   the last op before the crash. With few accounts the checkpoint of op 960 is durable after op 992, and with a
 *           million after about op 1,035.
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { processUsage } from "../src/cli/benchmark/process-usage.ts";
import { Runner } from "../src/cli/benchmark/runner.ts";
import { startTemporaryServer } from "../src/cli/benchmark/temporary-server.ts";
import { formatCount, formatMilliseconds, formatTable } from "../src/cli/output.ts";
import { openIo } from "../src/io/open-io.ts";

const { values } = parseArgs({
  options: {
    ops: { type: "string", default: "991" },
    accounts: { type: "string", default: "10000" },
    starts: { type: "string", default: "5" },
    directory: { type: "string", default: tmpdir() },
  },
});
const batch = 8189;
const accounts = Number(values.accounts);
/** The upgrade, a pulse, the client's registration, and creating and reading the accounts. */
const otherOps = 3 + 2 * Math.ceil(accounts / batch);

const server = await startTemporaryServer({
  directory: values.directory,
  formatOptions: [],
  startOptions: [],
});
try {
  const runner = new Runner(
    openIo({ backend: "auto", drive: "owned" }).io,
    {
      addresses: [server.address],
      cluster: 0n,
      accounts,
      transfers: (Number(values.ops) - otherOps) * batch,
      batch,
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
  await runner.run();
  const rows: string[][] = [];
  for (let start = 0; start < Number(values.starts); start += 1) {
    process.kill(server.pid, "SIGKILL");
    await server.restart();
    const [, first, last] = /replaying ops ([0-9]+) to ([0-9]+)/.exec(server.startText) ?? [];
    rows.push([
      first === undefined ? "0" : formatCount(Number(last) - Number(first) + 1),
      formatMilliseconds(server.startMs),
      processUsage(server.pid)?.cpuS.toFixed(1) ?? "",
    ]);
  }
  process.stdout.write(formatTable(["ops replayed", "until listening", "CPU, s"], rows));
} finally {
  await server.stop();
}
