/**
 * The books in the data files of 29dae8f3, and the questions that the release answered about them. The functions take
 * books of any release's library.
 *
 * Never change an entry or a question: the stored answers depend on them. They leave out what was wrong in 0.2.0 (`held`
 * and `available` with `through`, reversals of zero) and what may change its form (a report's `knownAt`, new cursors).
 */
import type { Books, Chart, List, NewEntry, Row } from "../../src/books/index.ts";

/** A row or total without the fields that came later. */
export const asReleased = ({ amount: _amount, title: _title, ...row }: Partial<Row>) => row;

export const chart: Chart = {
  zone: "Europe/Berlin",
  currencies: { USD: 2, JPY: 0, ETH: 18 },
  accounts: {
    bank: { type: "asset" },
    capital: { type: "equity" },
    "costs:*": { type: "expense" },
    "fees:*": { type: "income" },
    "sellers:*": { type: "liability" },
    "wallets:*": { type: "liability", min: "0" },
  },
};

export const line = (debit: string, credit: string, amount: string) => ({ debit, credit, amount });
const day = (number: number) => new Date(Date.UTC(2024, 0, 1 + number)).toISOString().slice(0, 10);
const wallet = (number: number) => `wallets:w${number % 12}`;
const seller = (number: number) => `sellers:${["eu", "us", "日本"][number % 3]}:s${number % 5}`;
const pay = (number: number, amount: string) => [line(wallet(number), seller(number), amount)];
const refund = (number: number, amount: string) => [line(seller(number), wallet(number), amount)];

export type Keyed = readonly [key: string, entry: NewEntry];

export function repeat(length: number, make: (number: number) => Keyed): Keyed[] {
  return Array.from({ length }, (_, number) => make(number));
}

/** In the order of posting. */
export const entries: readonly Keyed[] = [
  ...repeat(12, (n) => [
    `top-up-${n}`,
    {
      date: day(0),
      lines: [line("bank", wallet(n), "900 USD"), line("bank", wallet(n), `${n + 1} JPY`)],
    },
  ]),
  ...repeat(120, (n) => [
    `order-${n}`,
    {
      // Every seventh is out of order.
      date: day(n % 7 === 0 ? (n * 37) % 600 : 5 * n),
      memo: `Order ${n} für Zoë`,
      tags: { shop: `s${n % 5}`, kind: n % 4 === 0 ? "gift" : "sale" },
      ...(n % 20 === 0 && { data: { items: [n, "é", null, 1.5] } }),
      lines: [...pay(n, `${5 + (n % 17)}.25 USD`), line(wallet(n), `fees:f${n % 2}`, "0.30 USD")],
    },
  ]),
  ["refund-0", { reverses: "order-0", date: day(610) }],
  ["refund-1", { reverses: "order-1", date: day(610), lines: refund(1, "1.00 USD") }],
  ["refund-1b", { reverses: "order-1", lines: refund(1, "2.00 USD") }],
  ["refund-2", { reverses: "order-2", lines: refund(2, "1.00 USD") }],
  ["refund-2b", { reverses: "order-2" }],
  ...repeat(6, (n) => [`hold-${n}`, { hold: {}, lines: pay(n, "20.00 USD") }]),
  ["capture-0", { settles: "hold-0" }],
  ["capture-1", { settles: "hold-1", lines: pay(1, "12.00 USD") }],
  ["release-2", { settles: "hold-2", lines: [] }],
  ["renew-3", { settles: "hold-3", hold: { seconds: 2_000_000_000 } }],
  ["brief", { hold: { seconds: 1 }, lines: pay(6, "20.00 USD") }],
  ["cancelled", { lines: [] }],
  ["rent", { date: day(59), lines: [line("costs:rent", "bank", "300.00 USD")] }],
  [
    "ether",
    {
      lines: [line("bank", "capital", "12345678.000000000000000001 ETH")],
      expect: [{ account: "bank", min: "1 ETH" }],
    },
  ],
];

const sortedLists = {
  entries: (books: Books) => books.entries(),
  "entries, newest first": (books: Books) => books.entries({ order: "newest" }),
  "entries with a tag": (books: Books) => books.entries({ tags: { kind: "sale" } }),
  statement: (books: Books) => books.statement("fees:f1", "USD"),
  "statement, newest first": (books: Books) =>
    books.statement("fees:f1", "USD", { order: "newest" }),
  accounts: (books: Books) => books.accounts(),
  records: (books: Books) => books.records(),
};

/** What an application has saved from the release. */
export interface Saved {
  /** When one of the orders was recorded. */
  readonly moment: string;
  /** The `next` of a first page of 11 items, by list. */
  readonly lists: Readonly<Record<string, string>>;
  /** The cursor of the 60th event. */
  readonly feed: string;
}

export type Answers = Record<string, unknown>;

/** @returns By key, the lines that were booked, or the refusal. By default, a refusal is noted by its code. */
export async function postEach(
  books: Books,
  each: readonly Keyed[],
  noteOf = (refusal: { code: string; account?: string }) => refusal.code,
): Promise<Answers> {
  const answers: Answers = {};
  for (const [key, entry] of each) {
    answers[key] = await books.post(key, entry).then(
      ({ lines, replayed }) => ({ lines, replayed }),
      (error) => (error.code ? noteOf(error) : Promise.reject(error)),
    );
  }
  return answers;
}

async function first<T>(source: AsyncIterable<T>, count = Number.POSITIVE_INFINITY): Promise<T[]> {
  const items: T[] = [];
  for await (const item of source) if (items.push(item) === count) break;
  return items;
}

async function keysOf(list: List<{ key: string }>): Promise<string[]> {
  return (await first(list)).map(({ key }) => key);
}

/** What also survives an export and import. */
export async function askFigures(books: Books, knownAt?: string): Promise<Answers> {
  const answers: Answers = { chart: await books.chart() };
  for (const through of [undefined, day(59), day(400)]) {
    const at = { through, knownAt };
    const of: Answers = {};
    answers[`through ${through ?? "today"}`] = of;
    for (const name of ["bank", "wallets", "wallets:w4", "sellers:日本", "fees"]) {
      const { posted, held, available } = await books.balance(name, "USD", at);
      of[name] = through === undefined ? { posted, held, available } : { posted };
    }
    for (const kind of ["trial-balance", "balance-sheet", "income"] as const) {
      for (const currency of Object.keys(chart.currencies)) {
        const period = kind === "balance-sheet" ? { depth: 1 } : { from: day(31) };
        const { rows, totals, netIncome } = await books.report(kind, currency, {
          ...at,
          ...period,
        });
        of[`${kind} ${currency}`] = {
          rows: rows.map(asReleased),
          totals: totals.map(asReleased),
          netIncome,
        };
      }
    }
    of["statement"] = await first(books.statement("wallets:w1", "USD", at));
    of["tags"] = await keysOf(books.entries({ ...at, tags: { shop: "s3", kind: "gift" } }));
    of["branch"] = await keysOf(books.entries({ ...at, account: "sellers:eu", order: "newest" }));
  }
  answers["open holds"] = await keysOf(books.entries({ state: "held", knownAt }));
  answers["settings"] = await books.account("wallets:w11");
  answers["under"] = await first(books.accounts({ under: "sellers:us" }));
  answers["tagged"] = await first(books.accounts({ tags: { tier: "gold" } }));
  return answers;
}

/** Recorded times, and the ids of plain rows. */
export async function askHistory(books: Books, { moment }: Saved): Promise<Answers> {
  return {
    earlier: await askFigures(books, moment),
    entries: await first(books.entries()),
    records: await first(books.records()),
    byKey: await Promise.all(["order-1", "hold-1", "brief"].map((key) => books.entry(key))),
    balance: await books.balance("wallets:w4", "USD"),
    place: await books.locate("bank", "JPY"),
    retries: await Promise.all(entries.map(([key, entry]) => books.post(key, entry))),
  };
}

/** Cursors are valid only in the history that made them. */
export async function askCursors(books: Books, saved: Saved): Promise<Answers> {
  const answers: Answers = {};
  for (const [name, open] of Object.entries(sortedLists))
    answers[name] = (await open(books).page({ after: saved.lists[name], limit: 5 })).items;
  const events = await first(books.events({ after: saved.feed }), 5);
  answers["feed"] = events.map(({ id, type, timestamp, data }) => ({ id, type, timestamp, data }));
  return answers;
}

/** New writes that depend on old records. Each answer is a refusal's code, or the lines that were booked. */
export async function writeMore(books: Books): Promise<Answers> {
  const one = (debit: string, credit: string) => [line(debit, credit, "1.00 USD")];
  const writes: Keyed[] = [
    entries[20]!,
    ["order-5", { lines: [] }],
    ["locked", { date: day(100), lines: one("bank", "capital") }],
    ["frozen", { lines: one("bank", "wallets:w11") }],
    ["overdrawn", { lines: [line("wallets:w1", "bank", "900.00 USD")] }],
    ["above-its-own-limit", { lines: [line("bank", "wallets:w10", "5000.00 USD")] }],
    ["second-refund", { reverses: "order-0" }],
    ["third-refund", { reverses: "order-2" }],
    ["too-much", { reverses: "order-1", lines: refund(1, "3.26 USD") }],
    ["the-rest", { reverses: "order-1" }],
    ["second-capture", { settles: "hold-0" }],
    ["after-release", { settles: "hold-2" }],
    ["after-expiry", { settles: "brief" }],
    ["capture-3", { settles: "renew-3" }],
    ["capture-4", { settles: "hold-4" }],
    ["backdated", { date: day(300), lines: one("wallets:w1", "fees:f1") }],
  ];
  await books.define(chart);
  const answers = await postEach(books, writes);
  for (const through of [undefined, day(299), day(400)]) {
    const { posted } = await books.balance("wallets:w1", "USD", { through });
    answers[`posted through ${through ?? "today"}`] = posted;
  }
  return answers;
}

/** The book "side" has what was only in the journal, and a hold whose deadline came after the server was killed. */
export async function askSide(side: Books): Promise<Answers> {
  return {
    entries: await first(side.entries()),
    bank: (await side.balance("bank", "USD")).posted,
    held: (await side.balance("capital", "USD")).held,
  };
}

/** The contents of `books.json.gz`. */
export interface ReleasedBooks {
  readonly saved: Saved;
  readonly figures: Answers;
  readonly history: Answers;
  readonly cursors: Answers;
  readonly side: Answers;
  readonly more: Answers;
  /** After the release imported its own export. */
  readonly imported: { readonly figures: Answers; readonly more: Answers };
}
