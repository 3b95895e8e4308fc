/**
 * Whether a large ledger is as fast as a new one. One server takes a long load of full batches. Then it takes turns with
 * a fresh server, so that the drift of the machine and its disk affects both alike. The main thread's processor time
 * per batch shows how even the server's own work is.
 *
 * Usage: node scripts/bench.mjs aging [--transfers=100000000] [--turns=20] [--directory=PATH]
 */
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { startTemporaryServer, type TemporaryServer } from "../src/cli/temporary-server.ts";
import { formatCount, formatFacts, formatMilliseconds } from "../src/formats/terminal/output.ts";
import { median } from "./cluster/load.ts";
import { OpenLoad } from "./cluster/open-load.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "100000000" },
    turns: { type: "string", default: "20" },
    directory: { type: "string", default: tmpdir() },
  },
});
const batchSize = 8189;
/** Four cuts of the indexes. */
const turnBatches = 128;
const restMs = 200;
const servers: TemporaryServer[] = [];

async function freshLoad(): Promise<OpenLoad> {
  const { directory } = values;
  const server = await startTemporaryServer({ directory, formatOptions: [], startOptions: [] });
  servers.push(server);
  const load = new OpenLoad([server.address.port], 1, batchSize);
  await load.fill(0, 0);
  return load;
}

/** Transfers per second, without the time that the client needs between two batches. */
function rateOf(latenciesMs: readonly number[]): number {
  return (1000 * batchSize * latenciesMs.length) / latenciesMs.reduce((sum, each) => sum + each);
}

/** Processor time of a process's main thread so far. Milliseconds. */
function mainThreadMs(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8"), 10) / 1e6;
}

function evenness(timesMs: readonly number[]): string {
  const p50 = median(timesMs);
  const figures = [p50, timesMs.reduce((a, b) => Math.max(a, b))].map(formatMilliseconds);
  const slow = timesMs.filter((each) => each > 4 * p50).length;
  return `${figures.join(", ")}; ${slow} of ${formatCount(timesMs.length)} above four times the median`;
}

function share(part: number, whole: number): string {
  return `${((100 * part) / whole).toFixed(0)} %`;
}

try {
  const large = await freshLoad();
  const all: number[] = [];
  const busy: number[] = [];
  const { pid } = servers[0]!;
  for (let beforeMs = mainThreadMs(pid); large.transfers < Number(values.transfers);) {
    all.push(...(await large.timed(1)));
    const afterMs = mainThreadMs(pid);
    busy.push(afterMs - beforeMs);
    beforeMs = afterMs;
  }
  const tenth = Math.ceil(all.length / 10);
  const [first, last] = [rateOf(all.slice(0, tenth)), rateOf(all.slice(-tenth))];

  const loads = [large, await freshLoad()];
  // Until V8 has compiled the fresh one.
  await loads[1]!.timed(turnBatches);
  const turns: number[][] = [[], []];
  for (let turn = 0; turn < Number(values.turns); turn += 1) {
    for (const side of [turn % 2, 1 - (turn % 2)]) {
      await sleep(restMs);
      turns[side]!.push(...(await loads[side]!.timed(turnBatches)));
    }
  }
  for (const load of loads) load.close();
  const [aged, fresh] = turns.map(rateOf) as [number, number];
  process.stdout.write(
    formatFacts([
      ["whole load", `${formatCount(rateOf(all))} transfers/s`],
      [
        "first and last tenth",
        `${[first, last].map(formatCount).join(", ")}: ${share(last, first)}`,
      ],
      [
        "fresh and large, in turns",
        `${[fresh, aged].map(formatCount).join(", ")}: ${share(aged, fresh)}`,
      ],
      ["median and slowest batch", evenness(all)],
      ["the same for the main thread's time", evenness(busy)],
    ]),
  );
} finally {
  for (const server of servers) await server.stop();
}
