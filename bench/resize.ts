/**
 * Whether a cluster that has grown from an embedded file posts as fast as a freshly formatted one. The last release
 * writes the file, and the commands of docs/operating/replace.md make three replicas of it. The fresh cluster gets the
 * same entries. Then the two take turns.
 *
 * Usage: node scripts/bench.mjs resize [OPTIONS]
 *   --entries=N  before the resize; default 200,000
 *   --turn=N     entries in each turn; default 50,000
 *   --rounds=N   default 7, after one that warms up
 */
import { strictEqual } from "node:assert";
import { parseArgs } from "node:util";
import { type Books, openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { processUsage } from "../src/tools/benchmark/process-usage.ts";
import { lastRelease, releasedLibrary } from "../test/releases/modules.ts";
import { ManualSteps } from "../test/support/processes/manual-steps.ts";
import { cleanUp } from "../test/support/processes/server.ts";
import { ApplicationOrders, type Orders, openWallets, repeat } from "./books/orders.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    entries: { type: "string", default: "200000" },
    turn: { type: "string", default: "50000" },
    rounds: { type: "string", default: "7" },
  },
});
const turn = Number(values.turn);
const callers = 3000;
const replicas = [0, 1, 2];

async function post(books: Books, orders: Orders, entries: number): Promise<void> {
  const end = orders.count + entries;
  const postNext = () => {
    const { key, entry } = orders.next();
    return books.post(key, entry);
  };
  await repeat(callers, () => orders.count < end, postNext);
}

async function fill(books: Books, orders: Orders): Promise<void> {
  await openWallets(books, orders, callers);
  await post(books, orders, Number(values.entries));
}

async function createCluster(name: "grown" | "fresh") {
  const steps = await ManualSteps.of("docs/operating/replace.md", "## Resize");
  const orders = new ApplicationOrders(10_000);
  if (name === "grown") {
    const embedded = await releasedLibrary(lastRelease).openBooks(steps.path("ledger.pacioli"));
    await fill(embedded, orders);
    await embedded.close();
    const startMs = performance.now();
    await steps.run(steps.line("resize"));
    console.log(`the resize took ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  } else {
    const format = "pacioli format --cluster=7 --replica-count=3 --clients-max=1024";
    for (const replica of replicas)
      await steps.run(`${format} --replica=${replica} ${replica}.pacioli`);
  }
  const servers = await Promise.all(
    replicas.map((replica) =>
      steps.start(steps.line("start").replace("0.pacioli", `${replica}.pacioli`), false),
    ),
  );
  const client = createClient({
    cluster_id: 7n,
    replica_addresses: steps.ports.slice(0, 3).map(String),
  });
  const books = await openBooks(client);
  if (name === "fresh") await fill(books, orders);
  await post(books, orders, turn);
  const cpuSeconds = () =>
    servers.reduce((sum, { processId }) => sum + processUsage(processId)!.cpuS, 0);
  return { name, client, books, orders, cpuSeconds, rates: [] as number[], costs: [] as number[] };
}

const clusters = [await createCluster("grown"), await createCluster("fresh")];
for (let round = 0; round < Number(values.rounds); round += 1) {
  for (const { books, orders, cpuSeconds, rates, costs } of clusters.reverse()) {
    const [startMs, before] = [performance.now(), cpuSeconds()];
    await post(books, orders, turn);
    rates.push(Math.round((1000 * turn) / (performance.now() - startMs)));
    costs.push((1e6 * (cpuSeconds() - before)) / turn);
  }
}
for (const { name, client, books, orders, rates, costs } of clusters) {
  strictEqual((await books.balance("income:fees", "USD")).posted, orders.fees);
  console.log(
    `${name}: ${median(rates)} entries a second (${rates.join(", ")}); ` +
      `${median(costs).toFixed(1)} CPU µs of all replicas for each`,
  );
  client.destroy();
}
await cleanUp();
