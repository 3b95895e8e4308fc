// @module-tag nightly
/** The story of docs/operating/replace.md, with its commands as written. bench/resize.ts compares the speed. */
import { afterAll, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { ManualSteps } from "../support/processes/manual-steps.ts";
import { cleanUp } from "../support/processes/server.ts";
import { isNightly } from "../support/sweeps.ts";

afterAll(cleanUp);

const clientCount = isNightly ? 500 : 80;
const [ada, bob] = ["wallets:ada", "wallets:bob"];
const pay = (debit: string, credit: string, amount: number) => ({
  lines: [{ debit, credit, amount: `${amount}.00 USD` }],
});
const entries = {
  "top-up": pay("bank", ada, 1000),
  ...Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`gift-${at}`, pay(ada, bob, 1)])),
  cart: { ...pay(ada, bob, 60), hold: { seconds: 86_400 } },
  order: { ...pay(ada, bob, 50), settles: "cart" },
  refund: { ...pay(bob, ada, 10), reverses: "order" },
  deposit: { ...pay(ada, bob, 70), hold: { seconds: 86_400 } },
};

async function answersOf(books: Books): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (const [key, entry] of Object.entries(entries)) {
    answers.push(await books.post(key, entry), await books.entry(key));
  }
  for (const key of ["top-up", "overdraft"]) {
    answers.push(await books.post(key, pay(ada, bob, 900)).catch(String));
  }
  for (const account of ["bank", "wallets", ada, bob]) {
    answers.push(await books.balance(account, "USD"));
    for await (const row of books.statement(account, "USD")) answers.push(row);
  }
  return answers;
}

test("a default embedded file of the last release becomes a production cluster for many clients", async () => {
  const steps = await ManualSteps.of("docs/operating/replace.md", "## Resize");
  const released = releasedLibrary(lastRelease);
  const embedded = await released.openBooks(steps.path("ledger.pacioli"));
  await embedded.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } },
  });
  for (const [key, entry] of Object.entries(entries)) await embedded.post(key, entry);
  const answers = await answersOf(embedded);
  await embedded.close();

  const printed = await steps.run(steps.line("resize"));
  expect(printed).toContain("cluster 7, 1024 journal slots and 1024 sessions");
  expect(printed).not.toContain("unfit");
  await expect(released.openBooks(steps.path("ledger.pacioli"))).rejects.toThrow("retired");
  const servers = await Promise.all(
    [0, 1, 2].map((replica) =>
      steps.start(steps.line("start").replace("0.pacioli", `${replica}.pacioli`), true),
    ),
  );
  const options = { cluster_id: 7n, replica_addresses: servers.map(({ port }) => `${port}`) };
  const first = released.createClient(options);
  const books = await released.openBooks(first);
  expect(await answersOf(books)).toEqual(answers);

  // Each has its session before the first one posts. An eviction would reject that client's call.
  const clients = Array.from({ length: clientCount }, () => createClient(options));
  await Promise.all(clients.map((client) => client.lookupAccounts([1n])));
  await Promise.all(
    clients.map(async (client, at) =>
      (await openBooks(client)).post(`job-${at}`, pay("bank", bob, 1)),
    ),
  );
  await books.post("capture", { ...pay(ada, bob, 70), settles: "deposit" });
  expect((await books.balance(bob, "USD")).posted).toBe(`${160 + clientCount}.00 USD`);
  for (const client of [first, ...clients]) client.destroy();
});
