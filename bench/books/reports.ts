/**
 * Reports that need no single accounts, on the application's load. With another build, both get the same orders and
 * alternate, and must give the same answers.
 */
import { deepStrictEqual } from "node:assert";
import type { Books } from "../../src/books/index.ts";
import { BooksServer } from "./books-server.ts";
import { ApplicationOrders, dayOf, repeat } from "./orders.ts";

export interface ReportsOptions {
  readonly wallets: number;
  readonly orders: number;
  readonly rounds: number;
  /** Another built checkout. */
  readonly against: string | undefined;
}

/** @param knownAt - The middle of the orders. */
type Read = (books: Books, knownAt: string) => Promise<unknown>;

/** Before the newest orders, and after some that were backdated. */
const through = dayOf(25);

const total = async (books: Books, at: { through?: string; knownAt?: string } = {}) =>
  (await books.balance("wallets", "USD", at)).posted;
const sheet = async (books: Books, at: { through?: string; knownAt?: string } = {}) =>
  (await books.report("balance-sheet", "USD", { ...at, depth: 1 })).rows.map(
    // Only the fields that every build has.
    ({ account, opening, debits, credits, closing }) => [
      account,
      opening,
      debits,
      credits,
      closing,
    ],
  );

const reads: Record<string, Read> = {
  async "twelve monthly income statements"(books) {
    const incomes: string[] = [];
    for (let month = 0; month < 12; month += 1) {
      const period = { from: dayOf(30 * month), through: dayOf(30 * month + 29) };
      incomes.push((await books.report("income", "USD", period)).netIncome);
    }
    return incomes;
  },
  "total of all wallets": (books) => total(books),
  "  with through": (books) => total(books, { through }),
  "  with through and knownAt": (books, knownAt) => total(books, { through, knownAt }),
  "balance sheet at depth 1": (books) => sheet(books),
  "  the sheet with through": (books) => sheet(books, { through }),
  "  the sheet with through and knownAt": (books, knownAt) => sheet(books, { through, knownAt }),
};

async function fill({ wallets, orders }: ReportsOptions, checkout?: string) {
  const server = await BooksServer.create(new ApplicationOrders(wallets), checkout);
  const postUpTo = (count: number) =>
    repeat(
      BooksServer.callers,
      () => server.orders.count < count,
      () => server.order(),
    );
  await postUpTo(Math.floor(orders / 2));
  const { knownAt } = await server.books.report("income", "USD");
  await postUpTo(orders);
  return { server, knownAt };
}

export async function measureReports(options: ReportsOptions): Promise<void> {
  const { wallets, orders, rounds, against } = options;
  const builds = [await fill(options)];
  if (against !== undefined) builds.push(await fill(options, against));
  console.log(`${wallets} wallets, ${orders} orders; medians`);
  for (const [name, read] of Object.entries(reads)) {
    const times = builds.map((): number[] => []);
    for (let round = 0; round < rounds; round += 1) {
      const answers: unknown[] = [];
      for (const [index, { server, knownAt }] of builds.entries()) {
        const startMs = performance.now();
        answers.push(await read(server.books, knownAt));
        times[index]!.push(performance.now() - startMs);
      }
      deepStrictEqual(answers[0], answers.at(-1));
    }
    const [own, other] = times.map((each) => each.sort((a, b) => a - b)[rounds >> 1]!);
    const compared = other
      ? `; the other build ${other.toFixed(1)} ms, ${(other / own!).toFixed(0)} times`
      : "";
    console.log(`${name}: ${own!.toFixed(1)} ms${compared}`);
  }
  for (const { server } of builds) await server.stop();
}
