/**
 * What three replicas on this machine take, beside one: every load in a cluster of its own, then on a single
 * replica, and that some times over; the medians are printed.
 *
 * Usage: node scripts/bench.mjs cluster [--rounds=N] [--quick] [--json]
 *   --quick  a tenth of the transfers: to see that it works, not for figures to be quoted
 */
import { parseArgs } from "node:util";
import { formatCount, formatMilliseconds, formatTable } from "../src/formats/terminal/output.ts";
import { ClusterProcesses } from "../test/support/processes/cluster.ts";
import { cleanUp } from "../test/support/processes/server.ts";
import { benchmark, type Figures, median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    quick: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(rounds) || rounds < 1 || rounds % 2 === 0) {
  throw new Error("'--rounds' takes an odd number, whose middle is the median");
}

const loads = [
  { name: "batch 8189, 1 client", transfers: 10_000_000, options: ["--batch=8189"] },
  {
    name: "batch 8189, 4 clients",
    transfers: 10_000_000,
    options: ["--batch=8189", "--clients=4"],
  },
  { name: "batch 1, 1 client", transfers: 20_000, options: ["--batch=1"] },
  { name: "batch 1, 32 clients", transfers: 100_000, options: ["--batch=1", "--clients=32"] },
];

async function onThree(args: readonly string[]): Promise<Figures> {
  const cluster = await ClusterProcesses.start(3, { development: false });
  const figures = await benchmark([`--addresses=${cluster.addresses}`, ...args]);
  await cluster.stop();
  cluster.remove();
  return figures;
}

const results = loads.map(({ name }) => ({ name, three: [] as Figures[], one: [] as Figures[] }));
try {
  for (let round = 0; round < rounds; round += 1) {
    for (const [index, load] of loads.entries()) {
      const transfers = Math.ceil(load.transfers / (values.quick ? 10 : 1));
      const args = [`--transfers=${transfers}`, ...load.options];
      const { name, three, one } = results[index]!;
      three.push(await onThree(args));
      one.push(await benchmark(args));
      const rates = [three, one].map((all) => formatCount(all.at(-1)!.transfersPerSecond));
      process.stderr.write(`${name}: ${rates.join(", alone ")} transfers/s\n`);
    }
  }
} finally {
  await cleanUp();
}

if (values.json) {
  console.log(JSON.stringify(results, null, 2));
} else {
  const rows = results.flatMap(({ name, three, one }) =>
    [three, one].map((all, index) => [
      name,
      index === 0 ? "3" : "1",
      formatCount(median(all.map(({ transfersPerSecond }) => transfersPerSecond))),
      formatMilliseconds(median(all.map(({ latencyMs }) => latencyMs.p50))),
      formatMilliseconds(median(all.map(({ latencyMs }) => latencyMs.p99))),
      formatMilliseconds(median(all.map(({ latencyMs }) => latencyMs.max))),
    ]),
  );
  const head = [`medians of ${rounds}`, "replicas", "transfers/s", "p50", "p99", "slowest"];
  process.stdout.write(formatTable(head, rows));
}
