/**
 * Whether a large ledger is as fast as a new one. One server takes a long load of full batches. Then it takes turns with
 * a fresh server, so that the drift of the machine and its disk affects both alike.
 *
 * Usage: node scripts/bench.mjs aging [--transfers=100000000] [--turns=10] [--directory=PATH]
 */
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import {
  startTemporaryServer,
  type TemporaryServer,
} from "../src/cli/benchmark/temporary-server.ts";
import { formatCount, formatFacts, formatMilliseconds } from "../src/cli/output.ts";
import { median } from "./cluster/load.ts";
import { OpenLoad } from "./cluster/open-load.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "100000000" },
    turns: { type: "string", default: "10" },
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

function share(part: number, whole: number): string {
  return `${((100 * part) / whole).toFixed(0)} %`;
}

try {
  const large = await freshLoad();
  const all = await large.timed(Math.ceil(Number(values.transfers) / batchSize));
  const tenth = Math.ceil(all.length / 10);
  const [first, last] = [rateOf(all.slice(0, tenth)), rateOf(all.slice(-tenth))];
  const [p50, slowest] = [median(all), all.reduce((a, b) => Math.max(a, b))];
  const slow = all.filter((latencyMs) => latencyMs > 4 * p50).length;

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
      ["median and slowest batch", [p50, slowest].map(formatMilliseconds).join(", ")],
      ["above four times the median", `${slow} of ${formatCount(all.length)} batches`],
    ]),
  );
} finally {
  for (const server of servers) await server.stop();
}
