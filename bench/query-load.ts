/**
 * What single transfers of many clients wait for while another client asks a query that takes long: two conditions, each
 * met by every other transfer, and never both. Latencies without and with the query, and how long that takes.
 *
 * Usage: node scripts/bench.mjs query-load [--transfers=5000000] [--clients=32] [--seconds=10] [--rounds=3]
 *          [--server=PATH] [--json]
 *   --server  `dist/cli/main.js` of another build, to compare with
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import * as own from "../src/client/index.ts";
import { formatCount, formatMilliseconds, formatTable } from "../src/formats/terminal/output.ts";
import { Latencies } from "../src/tools/benchmark/latencies.ts";
import { makeQueryFilter } from "../test/reference/make.ts";
import { createAccounts } from "./clients/load.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "5000000" },
    clients: { type: "string", default: "32" },
    seconds: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    server: { type: "string", default: join(process.cwd(), "dist", "cli", "main.js") },
    json: { type: "boolean", default: false },
  },
});
const transfers = Number(values.transfers);
const batchMax = 8189;
const accounts = 10_000;
const filter = makeQueryFilter({ user_data_64: 1n, user_data_32: 1, limit: 8189 });

const folder = mkdtempSync(join(tmpdir(), "pacioli-query-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const file = join(folder, "file.pacioli");

function run(args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [values.server, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
}

/** Resolves with the port that the server listens on. */
function listening(server: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    server.stdout!.on("data", (chunk: Buffer) => {
      text += chunk.toString();
      const port = /listening on \S*?:?(\d+)\s/.exec(text)?.[1];
      if (port !== undefined) resolve(port);
    });
    server.on("exit", () => reject(new Error(`the server does not start: ${text}`)));
  });
}

interface Figures {
  readonly requests: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

let nextId = transfers + 1;

/** Each client creates one transfer after the other. */
async function measure(clients: readonly own.ExtendedClient[]): Promise<Figures> {
  const latencies = new Latencies();
  const endMs = performance.now() + 1000 * Number(values.seconds);
  const work = async (client: own.ExtendedClient): Promise<void> => {
    const room = new own.TransferBatch(1);
    while (performance.now() < endMs) {
      room.clear();
      fill(room, nextId);
      nextId += 1;
      const sentMs = performance.now();
      const results = await client.createTransferBatch(room);
      if (results.refused > 0) throw new Error("the server did not create the transfer");
      latencies.add(performance.now() - sentMs);
    }
  };
  await Promise.all(clients.map(work));
  const [p50, p99, max] = latencies.percentiles([0.5, 0.99, 1]) as [number, number, number];
  return { requests: latencies.count, p50, p99, max };
}

function fill(room: own.TransferBatch, id: number): void {
  room.next();
  room.id = id;
  room.debit_account_id = 1 + (id % accounts);
  room.credit_account_id = 1 + ((id * 7 + 1) % accounts);
  room.amount = 1;
  room.ledger = 1;
  room.code = 1;
  room.user_data_64 = 1 + (id % 2);
  room.user_data_32 = 2 - (id % 2);
}

async function load(client: own.ExtendedClient): Promise<void> {
  await createAccounts(client);
  const room = new own.TransferBatch(batchMax);
  for (let first = 1; first <= transfers; first += batchMax) {
    room.clear();
    for (let id = first; id < Math.min(transfers + 1, first + batchMax); id += 1) fill(room, id);
    const results = await client.createTransferBatch(room);
    if (results.refused > 0) throw new Error("the server did not create every transfer");
  }
}

await new Promise((resolve) => run(["format", "--cluster=0", file]).on("exit", resolve));
const server = run(["start", "--addresses=127.0.0.1:0", file]);
const port = await listening(server);
const connect = () => own.createClient({ cluster_id: 0n, replica_addresses: [port] });
const asker = connect();
const clients = Array.from({ length: Number(values.clients) }, connect);
const rows: { query: string; figures: Figures; queryMs: number | null }[] = [];
try {
  await load(asker);
  await measure(clients);
  for (let round = 0; round < Number(values.rounds); round += 1) {
    rows.push({ query: "no", figures: await measure(clients), queryMs: null });
    let going = true;
    const timesMs: number[] = [];
    const ask = async (): Promise<void> => {
      while (going) {
        const sentMs = performance.now();
        const found = await asker.queryTransfers(filter);
        if (found.length > 0) throw new Error("no transfer meets both conditions");
        timesMs.push(performance.now() - sentMs);
      }
    };
    const asked = ask();
    const figures = await measure(clients);
    going = false;
    await asked;
    const queryMs = timesMs.reduce((sum, time) => sum + time, 0) / timesMs.length;
    rows.push({ query: "yes", figures, queryMs });
  }
} finally {
  for (const client of [asker, ...clients]) client.destroy();
  server.kill();
}
if (values.json) {
  console.log(JSON.stringify(rows));
} else {
  console.log(
    formatTable(
      ["query", "transfers/s", "p50", "p99", "max", "query takes"],
      rows.map(({ query, figures, queryMs }) => [
        query,
        formatCount(Math.round(figures.requests / Number(values.seconds))),
        formatMilliseconds(figures.p50),
        formatMilliseconds(figures.p99),
        formatMilliseconds(figures.max),
        queryMs === null ? "" : formatMilliseconds(queryMs),
      ]),
    ),
  );
}
