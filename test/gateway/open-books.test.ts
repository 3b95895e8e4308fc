/** Which books a gateway keeps open, over a ledger in memory. */
import { expect, onTestFinished, test } from "vitest";
import { BookBudget, booksForHeap, OpenBooks } from "../../src/edges/gateway/open-books.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { times } from "../books/items.ts";
import { chart } from "../books/shop.ts";
import { startGateway } from "./http.ts";

async function ledgerWith(names: string[]) {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const open = new OpenBooks(ledger, new BookBudget(0));
  for (const name of names) await open.with(name, (books) => books.define(chart));
  return ledger;
}

const get = (open: OpenBooks, name: string) => open.with(name, async (books) => books);

test("a gateway keeps every book of a full ledger open, unless its heap is small", () => {
  const heapsMiB = [64, 384, 1024, 4096];
  expect(heapsMiB.map((size) => booksForHeap(size * 2 ** 20))).toEqual([
    1000, 4096, 10_000, 10_000,
  ]);
});

test("a gateway with one session keeps more than 1,000 books open", async () => {
  const names = times(1100, (number) => `tenant-${number}`);
  const { gateway, api } = await startGateway(0, {
    ledger: await ledgerWith(names),
    sessionsMax: 1,
  });
  expect((await api.get("/v1/books/tenant-0/chart")).status).toBe(200);
  const bearer = gateway.admission.bearers.get(null)!;
  const all = () => Promise.all(names.map((name) => bearer.read(name, async (books) => books)));
  expect(new Set([...(await all()), ...(await all())]).size).toBe(names.length);
});

test("at the limit the session with the most books loses its oldest, and an unknown book takes no place", async () => {
  const ledger = await ledgerWith(["a", "b", "c"]);
  const budget = new BookBudget(3);
  const kept = () => [...budget.sessions].map((books) => [...books.keys()].join());
  const [small, large] = [new OpenBooks(ledger, budget), new OpenBooks(ledger, budget)];
  const [first, second] = await Promise.all([get(small, "a"), get(small, "a")]);
  expect(first).toBe(second);
  for (const name of ["a", "b", "c", "unknown"]) await get(large, name);
  expect(kept()).toEqual(["a", "b,c"]);
  small.close();
  await get(large, "a");
  expect(kept()).toEqual(["b,c,a"]);
});
