// Events per second that one reader gets from an embedded ledger, whose engine shares its thread.
// Usage: `node scripts/bench.mjs feed [TRANSFERS]`. It also posts one entry for every 20 transfers.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openBooks } from "../src/books/index.ts";
import { type FeedOptions, id, openLedger } from "../src/embedded/index.ts";

const transfers = Number(process.argv[2] ?? 1_000_000);
const folder = mkdtempSync(join(tmpdir(), "pacioli-feed-"));
const ledger = await openLedger(join(folder, "ledger"));

async function measure(name: string, options: FeedOptions): Promise<void> {
  const start = performance.now();
  let count = 0;
  for (let after: string | undefined; ;) {
    const page = await ledger.readEvents({ ...options, after });
    count += page.events.length;
    if (page.remaining === 0) break;
    after = page.cursor;
  }
  const middle = performance.now();
  let left = count;
  for await (const _ of ledger.events(options)) if (--left === 0) break;
  const [pages, singly] = [middle - start, performance.now() - middle].map((ms) =>
    Math.round((1000 * count) / ms),
  );
  console.log(`${name}: ${count} events, ${pages}/s by pages, ${singly}/s by the iterator`);
}

try {
  const [from, to] = [id(), id()];
  await ledger.createAccounts([from, to].map((id) => ({ id, ledger: 1, code: 1 })));
  const transfer = () => ({
    id: id(),
    debit_account_id: from,
    credit_account_id: to,
    amount: 1n,
    ledger: 1,
    code: 1,
  });
  for (let done = 0; done < transfers; done += 8000)
    await ledger.createTransfers(Array.from({ length: 8000 }, transfer));
  await measure("transfers", {});
  const books = await openBooks(ledger);
  await books.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { "cash:*": { type: "asset" } },
  });
  const entry = { lines: [{ debit: "cash:a", credit: "cash:b", amount: "1 USD" }] };
  for (let done = 0; done < transfers / 20; done += 1000)
    await Promise.all(
      Array.from({ length: 1000 }, (_, index) => books.post(`${done + index}`, entry)),
    );
  await measure("entries", { book: "main" });
} finally {
  await ledger.close();
  rmSync(folder, { recursive: true });
}
