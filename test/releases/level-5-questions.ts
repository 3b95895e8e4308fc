/**
 * The books in the data files of 0514db22 (0.3.0), and the questions that the release answered about them. They use
 * every feature of level 5.
 *
 * Never change an entry or a question: the stored answers depend on them.
 */
import type { Chart } from "../../src/books/index.ts";
import { type Answers, type Keyed, line, postEach, repeat } from "./book-questions.ts";
import type { Open } from "./book-sets.ts";

export const chart: Chart = {
  zone: "Asia/Tokyo",
  revision: 2,
  fiscalYearStart: "07-01",
  currencies: { EUR: 2 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    "drivers:*": { type: "liability", min: "0" },
    "riders:*": { type: "liability", min: "0" },
  },
};

const riderCount = 40;
export const day = (number: number) =>
  new Date(Date.UTC(2025, 0, 1 + number)).toISOString().slice(0, 10);
const purse = (number: number) => `riders:r${number % riderCount}:purse`;
const coupon = (number: number) => `riders:r${number % riderCount}:coupon`;
const driver = (number: number) => `drivers:${number % 2 === 0 ? "day" : "night"}:d${number % 6}`;
const fare = (number: number, amount: string) => [line(purse(number), driver(number), amount)];

/** In the order of posting. There are enough postings for several rollups of the totals. */
const entries: readonly Keyed[] = [
  ...repeat(riderCount, (n) => [
    `deposit-${n}`,
    { date: day(0), lines: [line("bank", purse(n), "200 EUR"), line("bank", coupon(n), "9 EUR")] },
  ]),
  ...repeat(120, (n) => [
    `ride-${n}`,
    {
      // Every ninth is out of order.
      date: day(n % 9 === 0 ? (n * 41) % 480 : 4 * n),
      lines: [
        { ...line(coupon(n), driver(n), `${4 + (n % 7)}.20 EUR`), upTo: coupon(n), memo: "Coupon" },
        line(purse(n), driver(n), "rest"),
        { ...line(purse(n), "fees", "0.45 EUR"), memo: `Gebühr ${n}` },
      ],
    },
  ]),
  ...repeat(6, (n) => [
    `trip-${n}`,
    { hold: n % 2 === 0 ? {} : { seconds: 2_000_000_000 }, lines: fare(n, "30.00 EUR") },
  ]),
  ...repeat(5, (n) => [
    `detour-${n}`,
    { settles: `trip-${n}`, action: "increase", lines: fare(n, "8.00 EUR") },
  ]),
  ...repeat(4, (n) => [
    `leg-${n}`,
    { settles: `trip-${n}`, action: "capture-part", lines: fare(n, "11.00 EUR") },
  ]),
  ...repeat(3, (n) => [
    `shortcut-${n}`,
    { settles: `trip-${n}`, action: "release-part", lines: fare(n, "2.50 EUR") },
  ]),
  ["arrived", { settles: "trip-0", action: "capture" }],
  ["cancelled", { settles: "trip-1", action: "release" }],
  ["refund-of-a-part", { reverses: "leg-2" }],
  ["refund-of-a-ride", { reverses: "ride-41", date: day(500) }],
  [
    "payout",
    { lines: [{ ...line(driver(5), "bank", "all EUR"), upTo: driver(5), floor: "15.00 EUR" }] },
  ],
  [
    "chargeback",
    {
      force: [{ account: purse(20), past: ["limits"] }],
      lines: [line(purse(20), "bank", "700 EUR")],
    },
  ],
];

/** @returns When one of the rides was recorded. */
export async function fill(open: Open): Promise<string> {
  const books = await open("main");
  await books.define(chart);
  for (const [key, entry] of entries) await books.post(key, entry);
  await books.update("riders:r30", { frozenBelow: true });
  await books.lock({ through: day(89) });
  return (await books.entry("ride-70"))!.recorded;
}

export async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of source) items.push(item);
  return items;
}

export async function askFigures(open: Open, knownAt?: string): Promise<Answers> {
  const books = await open("main");
  const answers: Answers = { chart: await books.chart() };
  for (const through of [undefined, day(89), day(300)]) {
    const at = { through, knownAt };
    const of: Answers = {};
    answers[`through ${through ?? "today"}`] = of;
    for (const name of ["bank", "riders", "riders:r2", purse(20), "drivers:day", driver(5)]) {
      const { posted, held, available, incoming } = await books.balance(name, "EUR", at);
      of[name] = { posted, held, available, incoming };
    }
    for (const kind of ["trial-balance", "balance-sheet", "income"] as const) {
      const period = kind === "balance-sheet" ? { depth: 1 } : { from: day(31), depth: 2 };
      const { rows, totals, netIncome } = await books.report(kind, "EUR", { ...at, ...period });
      of[kind] = { rows, totals, netIncome };
    }
    of["statement"] = await all(books.statement(purse(2), "EUR", at));
  }
  const held = await all(books.entries({ state: "held", knownAt }));
  answers["open holds"] = held.map(({ key, remaining }) => ({ key, remaining }));
  answers["settings"] = await books.account("riders:r30");
  return answers;
}

/** Recorded times, and the amounts that the ledger worked out. */
export async function askHistory(open: Open, moment: string): Promise<Answers> {
  const books = await open("main");
  return {
    earlier: await askFigures(open, moment),
    entries: await all(books.entries()),
    retries: await Promise.all(entries.map(([key, entry]) => books.post(key, entry))),
  };
}

/** Each answer is a refusal's code, or the lines that were booked. */
export async function writeMore(open: Open): Promise<Answers> {
  const books = await open("main");
  const frozen = [line("bank", "riders:r30:new", "1.00 EUR")];
  const writes: Keyed[] = [
    entries[riderCount + 50]!,
    ["locked", { date: day(10), lines: fare(7, "1.00 EUR") }],
    ["frozen", { lines: frozen }],
    ["thawed", { force: [{ account: "riders:r30:new", past: ["frozen"] }], lines: frozen }],
    ["overdrawn", { lines: fare(20, "1.00 EUR") }],
    ["too-much", { settles: "trip-2", action: "capture-part", lines: fare(2, "24.51 EUR") }],
    ["last-leg", { settles: "trip-2", action: "capture-part", lines: fare(2, "24.50 EUR") }],
    ["the-rest", { settles: "trip-3", action: "capture" }],
    ["after-release", { settles: "trip-1", action: "increase", lines: fare(1, "1.00 EUR") }],
    ["second-refund", { reverses: "leg-2" }],
    ["backdated", { reverses: "ride-50", date: day(250) }],
    ["last-payout", { lines: [{ ...line(driver(5), "bank", "all EUR"), upTo: driver(5) }] }],
  ];
  await books.define(chart);
  const answers = await postEach(books, writes);
  for (const through of [undefined, day(249), day(250)]) {
    const { posted, held } = await books.balance("drivers", "EUR", { through });
    answers[`drivers through ${through ?? "today"}`] = { posted, held };
  }
  return answers;
}
