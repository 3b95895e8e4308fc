/**
 * Gives a live book a shared limit while one client awaits each post, and then checks that the limit holds to the cent.
 * The cards belong to one firm, or with `--firms` to that many.
 *
 * Usage: node scripts/bench.mjs shared-limits [--cards=100000] [--firms=1]
 */
import { rejects } from "node:assert";
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { cleanUp, startFresh } from "../test/support/processes/server.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    cards: { type: "string", default: "100000" },
    firms: { type: "string", default: "1" },
  },
});
const [cards, firms] = [Number(values.cards), Number(values.firms)];
const limit = 10_000_000;
const purchase = (card: number, dollars = 1) => ({
  debit: `credit:firm${card % firms}:card${card}`,
  credit: "network",
  amount: `${dollars} USD`,
});

const { server } = await startFresh({ development: false });
const connect = () => createClient({ cluster_id: 0n, replica_addresses: [server.port] });
const clients = [connect(), connect()];
const residentMiB = (): number =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${server.processId}/status`, "utf8"))![1]) >> 10;
try {
  const [admin, books] = [await openBooks(clients[0]!), await openBooks(clients[1]!)];
  await admin.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { network: { type: "liability" }, "credit:*": { type: "asset" } },
  });
  for (let first = 0; first < cards; first += 1000) {
    const length = Math.min(1000, cards - first);
    await books.post(`cards-${first}`, {
      lines: Array.from({ length }, (_, at) => purchase(first + at)),
    });
  }

  let posts = 0;
  let owed = Math.ceil(cards / firms);
  async function postWhile(goesOn: (count: number) => boolean): Promise<string> {
    const timesMs: number[] = [];
    for (; goesOn(timesMs.length); posts += 1) {
      const card = (posts * 7919) % cards;
      const startMs = performance.now();
      await books.post(`purchase-${posts}`, { lines: [purchase(card)] });
      timesMs.push(performance.now() - startMs);
      if (card % firms === 0) owed += 1;
    }
    const slowestMs = timesMs.reduce((most, ms) => Math.max(most, ms));
    return `${timesMs.length} posts, median ${median(timesMs).toFixed(1)} ms, slowest ${slowestMs.toFixed(0)} ms`;
  }

  console.log(`before: ${await postWhile((count) => count < 1000)}; ${residentMiB()} MiB`);
  const startMs = performance.now();
  let seconds = 0;
  const shared = { "credit:*": { side: "debit", max: String(limit) } } as const;
  const [meanwhile] = await Promise.all([
    postWhile(() => seconds === 0),
    admin.define({ shared }).finally(() => {
      seconds = (performance.now() - startMs) / 1000;
    }),
  ]);
  console.log(`define for ${cards} cards of ${firms} firms: ${seconds.toFixed(1)} s`);
  console.log(`meanwhile: ${meanwhile}`);
  console.log(`after: ${await postWhile((count) => count < 1000)}; ${residentMiB()} MiB`);

  await books.post("rest", { lines: [purchase(0, limit - owed)] });
  await rejects(books.post("cent", { lines: [purchase(0, 0.01)] }), { code: "above_maximum" });
} finally {
  for (const client of clients) client.destroy();
  await cleanUp();
}
