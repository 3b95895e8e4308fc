/**
 * Three whole trial balances at once from a gateway with a small heap, while entries are posted through it.
 *
 * Usage: node scripts/bench.mjs large-reports [--accounts=1000000] [--heap=128]
 */
import { deepStrictEqual } from "node:assert";
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { readTrialBalances } from "../test/gateway/large-reports.ts";
import { cleanUp, startFresh } from "../test/support/processes/server.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    accounts: { type: "string", default: "1000000" },
    heap: { type: "string", default: "128" },
  },
});
const accounts = Number(values.accounts);
/** All different, and in no order. */
const wallet = (index: number): string => `wallets:${Math.imul(index, 0x9e3779b1) >>> 0}`;

const { port } = (await startFresh({ development: false })).server;
const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
try {
  const books = await openBooks(client);
  await books.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
  });
  for (let first = 1; first < accounts; first += 1000) {
    const lines = Array.from({ length: Math.min(1000, accounts - first) }, (_, at) => ({
      debit: "bank",
      credit: wallet(first + at),
      amount: "125.50 USD",
    }));
    await books.post(`deposits-${first}`, { lines });
  }
  const startMs = performance.now();
  const last = wallet(accounts - 1);
  const { rows, postsMs, gateway } = await readTrialBalances(
    port,
    "main",
    last,
    Number(values.heap),
  );
  const seconds = (performance.now() - startMs) / 1000;
  deepStrictEqual(rows, [accounts, accounts, accounts]);
  const ofGateway = (name: string) => readFileSync(`/proc/${gateway.child.pid}/${name}`, "utf8");
  const peakMiB = Number(/VmHWM:\s+(\d+)/.exec(ofGateway("status"))![1]) >> 10;
  const [user, system] = ofGateway("stat").split(") ")[1]!.split(" ").slice(11).map(Number);
  console.log(
    `three trial balances of ${accounts} rows, sorted and balanced: ${seconds.toFixed(1)} s`,
  );
  console.log(`gateway: ${(user! + system!) / 100} s of CPU, peak memory ${peakMiB} MiB`);
  console.log(
    `${postsMs.length} entries meanwhile: median ${median(postsMs).toFixed(0)} ms, slowest ${Math.max(...postsMs).toFixed(0)} ms`,
  );
} finally {
  client.destroy();
  await cleanUp();
}
