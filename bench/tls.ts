/**
 * What TLS costs. Two clusters of three run side by side, one with TLS and client certificates, and one without.
 *
 * For single transfers the difference is smaller than the drift between two runs, so our client sends short bursts to
 * each cluster in turn. The rounds of the warm-up are printed too. Then `pacioli benchmark` sends full batches to each
 * in turn.
 *
 * Usage: node scripts/bench.mjs tls [--rounds=N] [--quick] [--json]
 *   --quick  a tenth of the transfers: to see that it works, not for figures to be quoted
 */
import { parseArgs } from "node:util";
import { createClient } from "../src/client/index.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { makeAuthority, writeCredentials } from "../test/support/certificates.ts";
import { ClusterProcesses } from "../test/support/processes/cluster.ts";
import { cleanUp, temporaryFolder } from "../test/support/processes/server.ts";
import { createAccounts, type Send, sendBatches } from "./clients/load.ts";
import { benchmark, median } from "./cluster/load.ts";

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

const scale = values.quick ? 0.1 : 1;
/** For each round and cluster. */
const transfersInBatches = 2_000_000 * scale;
const bursts = 50 * scale;
const burstTransfers = 100;
/** V8 optimises code that runs once per request only after some 20,000 requests. */
const warmUpRounds = 5;

const authority = await makeAuthority();
const folder = temporaryFolder();
const replica = { ca: authority.ca, ...(await authority.replica(0, 1, 2)) };
const caller = { ca: authority.ca, ...(await authority.issue({ name: "benchmark" })) };

function tlsOptions(name: string, credentials: typeof caller): string[] {
  const { ca, cert, key } = writeCredentials(folder, name, credentials);
  return [`--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
}

const modes = [
  { server: [], load: [], client: {} },
  {
    server: tlsOptions("replica", replica),
    load: tlsOptions("client", caller),
    client: { tls: caller },
  },
];

const inTurn = (turn: number): number[] => (turn % 2 === 0 ? [0, 1] : [1, 0]);

/** @returns The median latency of each mode. Milliseconds. */
async function singleTransfers(senders: readonly Send[], round: number): Promise<number[]> {
  const latencies = senders.map((): number[] => []);
  let id = 1 + round * bursts * burstTransfers * senders.length;
  for (let burst = 0; burst < bursts; burst += 1) {
    for (const mode of inTurn(burst)) {
      for (let count = 0; count < burstTransfers; count += 1, id += 1) {
        const startMs = performance.now();
        await senders[mode]!(id, 1);
        latencies[mode]!.push(performance.now() - startMs);
      }
    }
  }
  return latencies.map(median);
}

async function fullBatches(
  clusters: readonly ClusterProcesses[],
  round: number,
): Promise<number[]> {
  const perSecond = [0, 0];
  for (const mode of inTurn(round)) {
    const target = [`--addresses=${clusters[mode]!.addresses}`, ...modes[mode]!.load];
    const figures = await benchmark([...target, `--transfers=${transfersInBatches}`]);
    perSecond[mode] = figures.transfersPerSecond;
  }
  return perSecond;
}

const results: Record<"plain" | "tls", { transfersPerSecond: number; p50Ms: number }>[] = [];
try {
  const clusters: ClusterProcesses[] = [];
  for (const { server } of modes) {
    clusters.push(await ClusterProcesses.start(3, { development: false, args: server }));
  }
  const clients = clusters.map(({ ports }, mode) =>
    createClient({ cluster_id: 0n, replica_addresses: ports.map(String), ...modes[mode]!.client }),
  );
  for (const client of clients) await createAccounts(client);
  const senders = clients.map((client) => sendBatches(client, 1));
  const medians: number[][] = [];
  for (let round = 0; round < warmUpRounds + rounds; round += 1) {
    const p50Ms = await singleTransfers(senders, round);
    if (round >= warmUpRounds) medians.push(p50Ms);
    else console.error(`warm-up, p50: ${p50Ms.map((ms) => ms.toFixed(3)).join(" ms, with TLS ")}`);
  }
  for (const client of clients) client.destroy();
  for (const [round, p50Ms] of medians.entries()) {
    const perSecond = await fullBatches(clusters, round);
    const of = (mode: number) => ({ transfersPerSecond: perSecond[mode]!, p50Ms: p50Ms[mode]! });
    results.push({ plain: of(0), tls: of(1) });
  }
} finally {
  await cleanUp();
}

if (values.json) {
  console.log(JSON.stringify(results, null, 2));
} else {
  const figures = results.map(({ plain, tls }) => [
    plain.transfersPerSecond,
    tls.transfersPerSecond,
    (100 * tls.transfersPerSecond) / plain.transfersPerSecond,
    plain.p50Ms,
    tls.p50Ms,
    tls.p50Ms - plain.p50Ms,
  ]);
  const medians = figures[0]!.map((_, column) => median(figures.map((row) => row[column]!)));
  const rows = [...figures, medians].map((row, round) => [
    round < rounds ? String(round + 1) : "median",
    ...row.map((figure, column) => (column < 3 ? formatCount(figure) : figure.toFixed(3))),
  ]);
  const head = ["plain, transfers/s", "TLS", "%", "plain p50, ms", "TLS", "difference"];
  process.stdout.write(formatTable(["round", ...head], rows));
}
