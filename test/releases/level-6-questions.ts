/**
 * The books in the data files of 6217dd75 (0.4.0), and the questions that the release answered about them. `main` is the
 * book of level 5. Three markets add every feature of level 6, and inherited limits.
 *
 * Never change an entry or a question: the stored answers depend on them.
 */
import type { Books, Chart, NewEntry, NewLine } from "../../src/books/index.ts";
import { type Answers, line } from "./book-questions.ts";
import type { Open } from "./book-sets.ts";
import * as level5 from "./level-5-questions.ts";

const { all, day } = level5;

const chart: Chart = {
  zone: "America/Lima",
  inherit: true,
  currencies: { USD: 2 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    "sellers:*": { type: "liability", min: "0" },
    "sellers:*:cards": { type: "liability", min: null },
    "sellers:*:wires": { type: "liability", max: "900" },
  },
};

const seller = (number: number) => `sellers:s${number}`;
const cards = (number: number) => `${seller(number)}:cards`;
const wires = (number: number) => `${seller(number)}:wires`;
const fee = (number: number) => [line(wires(number), "fees", "1.50 USD")];
const payout = (number: number, floor: string): NewLine[] => [
  { ...line(wires(number), "bank", "all USD"), upTo: seller(number), floor },
];

/** An atomic list, by key. */
type List = Readonly<Record<string, NewEntry>>;

/** Each seller's branch has less than its account `wires`, so a limit shows which of the two it is about. */
const sale = (n: number): List => ({
  [`sale-${n}`]: { date: day(10 * n), lines: [line("bank", wires(n), `${100 + n} USD`)] },
  [`chargeback-${n}`]: { date: day(50 - n), lines: [line(cards(n), "bank", "30 USD")] },
  [`reserve-${n}`]: { date: day(60), hold: {}, lines: [line(wires(n), "bank", "20 USD")] },
});

/** In the order of posting. The last is still in the journal of a killed replica, with every mark that a caller sets. */
const lists: readonly List[] = [
  ...[0, 1, 2, 3, 4].map(sale),
  {
    refund: { reverses: "chargeback-0" },
    capture: { settles: "reserve-0", action: "capture" },
    release: { settles: "reserve-1", action: "release" },
  },
  { mistake: { lines: fee(4) }, "beside-the-mistake": { lines: fee(4) } },
  {
    payout: { lines: payout(1, "5 USD") },
    "in-branch": { lines: fee(2), expect: [{ account: seller(2), min: "50 USD", max: "51 USD" }] },
    exact: { lines: fee(2), expect: [{ account: seller(2), exact: true, max: "0 USD" }] },
  },
];

/** The entry that the data set `undone` lacks, and so the rest of its list. */
export const mistake = { book: "north", key: "mistake" };

/** Works on all markets at once. While the call of one is under way, those of the others gather in a bundle. */
async function inMarkets<T>(open: Open, work: (books: Books) => Promise<T>) {
  const books = [await open("north"), await open("south"), await open("west")];
  const [north, south, west] = await Promise.all(books.map(work));
  return { north, south, west };
}

/** @returns For each entry, its status or the code of its refusal. */
async function post(books: Books, list: List) {
  const entries = Object.entries(list).map(([key, entry]) => ({ key, entry }));
  const results = await books.postMany(entries, { atomic: true });
  return results.map((result) => (result.status === "refused" ? result.code : result.status));
}

async function postEach(books: Books, each: readonly List[]) {
  const results = [];
  for (const list of each) results.push(await post(books, list));
  return results;
}

async function ifUnchanged(books: Books, number: number): Promise<NewEntry> {
  const { version } = await books.balance(seller(number), "USD");
  return { lines: fee(number), expect: [{ account: seller(number), version }] };
}

const overdrawn: List = {
  innocent: { lines: fee(3) },
  guilty: { lines: fee(3), expect: [{ account: seller(3), min: "60 USD" }] },
};

export async function fill(open: Open): Promise<string> {
  const moment = await level5.fill(open);
  await inMarkets(open, async (books) => {
    await books.define(chart);
    await postEach(books, lists.slice(0, -1));
    await books.post("unchanged", await ifUnchanged(books, 3));
    await postEach(books, [overdrawn, lists.at(-1)!]);
  });
  return moment;
}

async function balancesOf(books: Books, knownAt?: string): Promise<Answers> {
  const answers: Answers = {};
  for (const name of ["bank", "fees", "sellers", ...[0, 1, 2, 3, 4].map(seller), wires(1)]) {
    const { posted, held, available } = await books.balance(name, "USD", { knownAt });
    answers[name] = { posted, held, available };
  }
  return answers;
}

export async function askFigures(open: Open): Promise<Answers> {
  const markets = await inMarkets(open, async (books) => ({
    chart: await books.chart(),
    limits: [await books.account(cards(0)), await books.account(wires(0))],
    balances: await balancesOf(books),
    entries: (await all(books.records()))
      .filter((record) => record.type === "entry")
      .map(({ key, lines, list }) => ({ key, lines, position: list?.position, size: list?.size })),
  }));
  return { main: await level5.askFigures(open), ...markets };
}

export async function askHistory(open: Open, moment: string): Promise<Answers> {
  const markets = await inMarkets(open, async (books) => ({
    // A read at the first entry of a list sees the whole list.
    "amid a list": await balancesOf(books, (await books.entry("sale-2"))!.recorded),
    entries: await all(books.entries()),
    records: await all(books.records()),
    retries: await postEach(books, lists),
  }));
  return { main: await level5.askHistory(open, moment), ...markets };
}

export async function writeMore(open: Open): Promise<Answers> {
  const markets = await inMarkets(open, async (books) => {
    const unchanged = await ifUnchanged(books, 0);
    const results = await postEach(books, [
      overdrawn,
      { ...sale(0), "joins-late": { lines: fee(0) } },
      { "below-inherited": { lines: [line(wires(1), "bank", "35.01 USD")] } },
      { innocent: unchanged, "last-payout": { lines: payout(2, "-10 USD") } },
      { changed: unchanged },
      { "late-refund": { reverses: "chargeback-3" }, "late-capture": { settles: "reserve-3" } },
    ]);
    return { results, balances: await balancesOf(books) };
  });
  return { main: await level5.writeMore(open), ...markets };
}
