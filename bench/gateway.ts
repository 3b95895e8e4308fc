/**
 * The gateway against its two ceilings, in turns within one run: Fastify without work, and `pacioli/books` without HTTP.
 * Then its memory, while callers offer ten times the work that it admits. The books must hold all that was answered.
 *
 * Usage: node scripts/bench.mjs gateway [--seconds=2] [--rounds=3] [--overload=15]
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { formatTable } from "../src/formats/terminal/output.ts";
import { serveHttp } from "../test/gateway/command.ts";
import { cleanUp, startFresh } from "../test/support/processes/server.ts";
import { median } from "./cluster/load.ts";
import { load, requestText } from "./gateway/load.ts";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "2" },
    rounds: { type: "string", default: "3" },
    overload: { type: "string", default: "15" },
  },
});
const [connections, bulkCallers, bulkSize, overloadCallers] = [256, 8, 1000, 300];
const path = "/v1/books/main/entries";

const { server } = await startFresh({ development: false });
const gateway = await serveHttp([
  "gateway",
  `--addresses=${server.port}`,
  "--listen=0",
  "--timeout=30",
]);
const empty = await serveHttp([], join(import.meta.dirname, "gateway", "empty-server.js"));
const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
const books = await openBooks(client);
await books.define({
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } },
});

let keys = 0;
let booked = 0;
const entries = Array.from({ length: bulkSize }, (_, at) => ({
  lines: [{ debit: "bank", credit: `wallets:${at}`, amount: "1.00 USD" }],
}));
const bodies = entries.map((entry) => JSON.stringify(entry));
const single = (): string => requestText("PUT", `${path}/${keys++}`, bodies[keys % bulkSize]);
const bulk = (): string =>
  requestText(
    "POST",
    path,
    `{"entries":[${bodies.map((body) => `{"key":"${keys++}",${body.slice(1)}`)}]}`,
  );

function book(count = 0): number {
  booked += count;
  return count;
}

/** Each returns how many it has done. */
const cases: Record<string, (untilMs: number) => Promise<number>> = {
  "empty route, GET": async (untilMs) =>
    (await load(empty.url, connections, untilMs, () => requestText("GET", "/")))[200]!,
  "empty route, same PUT": async (untilMs) =>
    (await load(empty.url, connections, untilMs, single))[200]!,
  "gateway, single": async (untilMs) =>
    book((await load(gateway.url, connections, untilMs, single))[201]),
  async "pacioli/books"(untilMs) {
    const first = keys;
    async function work(): Promise<void> {
      while (performance.now() < untilMs)
        await Promise.all(entries.map((entry) => books.post(String(keys++), entry)));
    }
    await Promise.all(Array.from({ length: bulkCallers }, work));
    return book(keys - first);
  },
  "gateway, bulk": async (untilMs) =>
    book(bulkSize * (await load(gateway.url, bulkCallers, untilMs, bulk))[200]!),
};

function peakMiB(): number {
  const status = readFileSync(`/proc/${gateway.child.pid}/status`, "utf8");
  return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)![1]) / 1024);
}

try {
  const rates = new Map(Object.keys(cases).map((name): [string, number[]] => [name, []]));
  // Round 0 warms up.
  for (let round = 0; round <= Number(values.rounds); round += 1) {
    for (const [name, run] of Object.entries(cases)) {
      const startMs = performance.now();
      const count = await run(startMs + 1000 * Number(values.seconds));
      if (round > 0)
        rates.get(name)!.push(Math.round((1000 * count) / (performance.now() - startMs)));
    }
  }
  const rows = [...rates].map(([name, all]) => [name, String(median(all)), all.join(" ")]);
  process.stdout.write(formatTable(["per second", "median", "rounds"], rows));
  console.log(`peak memory: ${peakMiB()} MiB`);
  for (let seconds = 3; seconds <= Number(values.overload); seconds += 3) {
    const answers = await load(gateway.url, overloadCallers, performance.now() + 3000, bulk);
    book(bulkSize * (answers[200] ?? 0));
    console.log(`after ${seconds} s of overload: ${peakMiB()} MiB, ${JSON.stringify(answers)}`);
  }
  const { posted } = await books.balance("bank", "USD");
  if (posted !== `${booked}.00 USD`)
    throw new Error(`${booked} entries were answered, but the bank has ${posted}`);
  await gateway.stop();
} finally {
  client.destroy();
  await cleanUp();
}
