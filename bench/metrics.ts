/**
 * What `--metrics` costs. The difference is far below the noise between two runs, so the servers run side by side and
 * take single requests in turn: one without the option, one with it that is scraped every second. Each round has fresh
 * servers. It prints the median latency over all rounds, and times the meter and a scrape alone.
 *
 * Usage: node scripts/bench.mjs metrics [--rounds=N] [--before=MAIN]
 *   --before  also runs the dist/command/main.js of another build, without the option
 */
import { parseArgs } from "node:util";
import type { Message } from "../src/bus/message-pool.ts";
import { createClient } from "../src/client/index.ts";
import { headerSize } from "../src/core/limits.ts";
import { formatTable } from "../src/formats/terminal/output.ts";
import { systemTime } from "../src/native/system/clocks.ts";
import { Operation } from "../src/protocol/operations.ts";
import { ReplicaMeter } from "../src/server/metrics/replica-meter.ts";
import { frame, replyHeader, requestHeader } from "../src/wire/header.ts";
import { ask } from "../test/monitoring/scrape.ts";
import { freePorts } from "../test/support/ports.ts";
import {
  cleanUp,
  freshDataFile,
  removeDataFile,
  ServerProcess,
} from "../test/support/processes/server.ts";
import { createAccounts, sendBatches } from "./clients/load.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, before: { type: "string" } },
});
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(rounds) || rounds < 1)
  throw new Error("'--rounds' takes a number from 1");

const loads = [
  { batch: 8189, requests: 100 },
  { batch: 1, requests: 3000 },
];
const modes = [...(values.before === undefined ? [] : ["before"]), "off", "on"];
const port = (await freePorts(1))[0]!;
/** By load and mode. Milliseconds. */
const latencies = loads.map(() => modes.map((): number[] => []));
const scrapes: number[] = [];

async function start(mode: string) {
  const path = freshDataFile({ development: false });
  const server = await ServerProcess.start(path, {
    development: false,
    args: mode === "on" ? [`--metrics=${port}`] : [],
    ...(mode === "before" && { main: values.before! }),
  });
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(server.port)] });
  await createAccounts(client);
  return { path, server, client, send: sendBatches(client, 8189) };
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function round(): Promise<void> {
  const servers = await Promise.all(modes.map(start));
  let id = 1;
  let scrapedMs = 0;
  for (const [load, { batch, requests }] of loads.entries()) {
    for (let request = 0; request < requests; request += 1, id += batch) {
      // The order rotates, so that no server always follows the same one.
      for (let turn = 0; turn < modes.length; turn += 1) {
        const mode = (request + turn) % modes.length;
        latencies[load]![mode]!.push(await timed(() => servers[mode]!.send(id, batch)));
      }
      if (performance.now() - scrapedMs < 1000) continue;
      scrapes.push(await timed(() => ask(port, "/metrics")));
      scrapedMs = performance.now();
    }
  }
  for (const { path, server, client } of servers) {
    client.destroy();
    await server.stop();
    removeDataFile(path);
  }
}

/** All calls for one request in an op of its own. */
function meterNs(): number {
  const meter = new ReplicaMeter(systemTime());
  const [request, reply] = [0, 1].map(() => {
    const words = new Uint32Array(headerSize);
    return { words, bytes: new Uint8Array(words.buffer) } as Message;
  }) as [Message, Message];
  request.words[frame.word.size] = headerSize + 128;
  request.bytes[requestHeader.at.operation] = Operation.createTransfersUnbatched;
  reply.bytes[replyHeader.at.operation] = Operation.createTransfersUnbatched;
  const ops = 2_000_000;
  const startMs = performance.now();
  for (let op = 0; op < ops; op += 1) {
    meter.requested(request, 0);
    meter.prepared(op, 1);
    meter.writeStarted(0);
    meter.writeEnded(0);
    meter.committed(op, 1);
    meter.replied(reply, 0);
  }
  return ((performance.now() - startMs) * 1e6) / ops;
}

try {
  for (let count = 0; count < rounds; count += 1) await round();
} finally {
  await cleanUp();
}
const rows = loads.map(({ batch }, load) => [
  `batch ${batch}`,
  ...latencies[load]!.map((all) => median(all).toFixed(3)),
]);
process.stdout.write(formatTable(["median latency, ms", ...modes], rows));
console.log(`the meter: ${meterNs().toFixed(0)} ns for a request in an op of its own`);
console.log(`a scrape's round trip: ${median(scrapes).toFixed(1)} ms`);
