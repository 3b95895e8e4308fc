/**
 * What TLS costs: three replicas and the load generator with and without it, each run on a fresh cluster. The two
 * take turns going first, so that a drift of the machine affects both alike. The medians are printed.
 *
 * Usage: node scripts/bench.mjs tls [--rounds=N] [--quick] [--json]
 *   --quick  a tenth of the transfers: to see that it works, not for figures to be quoted
 */
import { parseArgs } from "node:util";
import { formatCount, formatTable } from "../src/cli/output.ts";
import { ClusterProcesses } from "../test/process/cluster.ts";
import { cleanUp, temporaryFolder } from "../test/process/server.ts";
import { makeAuthority, writeCredentials } from "../test/support/certificates.ts";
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

/** In shorter runs, the four processes spend much of their time compiling. */
const loads = [
  { name: "batch 8189", transfers: 4_000_000, options: ["--batch=8189"] },
  { name: "batch 1", transfers: 20_000, options: ["--batch=1"] },
];

const authority = await makeAuthority();
const folder = temporaryFolder();

function tlsOptions(name: string, identity: { cert: string; key: string }): string[] {
  const { ca, cert, key } = writeCredentials(folder, name, { ca: authority.ca, ...identity });
  return [`--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
}

const serverTls = tlsOptions("replica", await authority.replica(0, 1, 2));
const clientTls = tlsOptions("client", await authority.issue({ name: "benchmark" }));

async function measure(secure: boolean, args: readonly string[]): Promise<Figures> {
  const options = { development: false, args: secure ? serverTls : [] };
  const cluster = await ClusterProcesses.start(3, options);
  const target = [`--addresses=${cluster.addresses}`, ...(secure ? clientTls : [])];
  const figures = await benchmark([...target, ...args]);
  await cluster.stop();
  cluster.remove();
  return figures;
}

const results = loads.map(({ name }) => ({ name, plain: [] as Figures[], tls: [] as Figures[] }));
try {
  for (let round = 0; round < rounds; round += 1) {
    for (const [index, load] of loads.entries()) {
      const transfers = Math.ceil(load.transfers / (values.quick ? 10 : 1));
      for (const secure of round % 2 === 0 ? [false, true] : [true, false]) {
        const figures = await measure(secure, [`--transfers=${transfers}`, ...load.options]);
        const mode = secure ? "tls" : "plain";
        results[index]![mode].push(figures);
        const rate = formatCount(figures.transfersPerSecond);
        const p50 = figures.latencyMs.p50.toFixed(3);
        process.stderr.write(`${load.name}, ${mode}: ${rate} transfers/s, p50 ${p50} ms\n`);
      }
    }
  }
} finally {
  await cleanUp();
}

if (values.json) {
  console.log(JSON.stringify(results, null, 2));
} else {
  const rate = (all: Figures[]) => median(all.map(({ transfersPerSecond }) => transfersPerSecond));
  const p50 = (all: Figures[]) => median(all.map(({ latencyMs }) => latencyMs.p50));
  const rows = results.map(({ name, plain, tls }) => [
    name,
    formatCount(rate(plain)),
    formatCount(rate(tls)),
    `${((100 * rate(tls)) / rate(plain)).toFixed(0)} %`,
    ...[p50(plain), p50(tls), p50(tls) - p50(plain)].map((ms) => ms.toFixed(3)),
  ]);
  const head = ["plain, transfers/s", "TLS", "ratio", "plain p50, ms", "TLS", "difference"];
  process.stdout.write(formatTable([`medians of ${rounds}`, ...head], rows));
}
