/**
 * The books in the data files of 9fd79128 (0.5.0), and the questions that the release answered about them. Beside the
 * books of level 6, there are more than 1,000 tenants, and `fleet` has every rule of level 7 for guards.
 *
 * Never change an entry or a question: the stored answers depend on them.
 */
import { setTimeout } from "node:timers/promises";
import type { Books, Chart, NewEntry } from "../../src/books/index.ts";
import { type Answers, type Keyed, line, postEach } from "./book-questions.ts";
import type { Open } from "./book-sets.ts";
import * as level5 from "./level-5-questions.ts";
import * as level6 from "./level-6-questions.ts";

const { all } = level5;

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: {
    bank: { type: "asset" },
    "cards:*": { type: "asset" },
    "drivers:*:earnings": { type: "liability" },
    "drivers:*:owes": { type: "asset" },
  },
};

const tenantCount = 1002;
const tenant = (number: number) => `tenant-${number}`;
const tenantChart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, sales: { type: "income" } },
};
/** The second has a number that level 6 does not allow. */
const askedTenants = [tenant(0), tenant(tenantCount - 1)];
const sale: NewEntry = { lines: [line("bank", "sales", "7 USD")] };

const driver = (name: string) => `drivers:${name}`;
const earnings = (name: string) => `${driver(name)}:earnings`;
const owes = (name: string) => `${driver(name)}:owes`;
const drivers = ["ada", "bob", "cy"];

type Side = "debit" | "credit";

const payout = (name: string, sum: number, side?: Side): NewEntry => ({
  lines: [line(earnings(name), "bank", `${sum} USD`)],
  expect: [{ account: driver(name), min: "0 USD", ...(side && { side }) }],
});
const payAll = (name: string): NewEntry => ({
  lines: [{ ...line(earnings(name), "bank", "all USD"), upTo: driver(name), side: "credit" }],
});
const authorize = (sum: number, seconds?: number): NewEntry => ({
  hold: seconds === undefined ? {} : { seconds },
  lines: [line("cards:acme:ada", "bank", `${sum} USD`)],
  expect: [{ account: "cards:acme", max: "1000 USD" }],
});

/** It expires before the others are posted, or `authorized` would not fit. */
const lapsing: Keyed = ["lapsed", authorize(900, 1)];

/** In the order of posting. The advance comes first, so each branch's own side is the debit side. 70 USD are due. */
const entries: readonly Keyed[] = [
  ...drivers.flatMap((name): Keyed[] => [
    [`advance-${name}`, { lines: [line(owes(name), "bank", "30 USD")] }],
    [`fares-${name}`, { lines: [line("bank", earnings(name), "100 USD")] }],
  ]),
  ["authorized", authorize(600)],
  // A hold on the other side of the branch lowers what is due.
  ["damage-ada", { hold: {}, lines: [line(owes("ada"), "bank", "15 USD")] }],
  ["damage-bob", { hold: {}, lines: [line(owes("bob"), "bank", "25 USD")] }],
  ["mistake", { lines: [line("bank", owes("cy"), "1 USD")] }],
  ["payout-ada", payout("ada", 20, "credit")],
  ["payout-bob", payAll("bob")],
  [
    "advance-limit",
    {
      lines: [line(owes("cy"), "bank", "10 USD")],
      expect: [
        { account: driver("cy"), side: "debit", max: "0 USD" },
        { account: owes("cy"), side: "credit", exact: true, min: "-40 USD" },
      ],
    },
  ],
];

/** The entry that the data set `undone` lacks. The undo must judge the sides of the later ones again. */
export const mistake = { book: "fleet", key: "mistake" };

export async function fill(open: Open): Promise<string> {
  for (let number = 0; number < tenantCount; number += 1)
    await (await open(tenant(number))).define(tenantChart);
  for (const name of askedTenants) await (await open(name)).post("sale", sale);
  const moment = await level6.fill(open);
  const books = await open("fleet");
  await books.define(chart);
  await books.post(...lapsing);
  while ((await books.entry(lapsing[0]))!.state === "held") await setTimeout(100);
  for (const [key, entry] of entries) await books.post(key, entry);
  return moment;
}

async function balancesOf(books: Books, knownAt?: string): Promise<Answers> {
  const answers: Answers = {};
  for (const name of ["cards:acme", ...drivers.map(driver)]) {
    for (const side of ["debit", "credit"] as const) {
      const { posted, held, available, incoming } = await books.balance(name, "USD", {
        side,
        knownAt,
      });
      answers[`${name} ${side}`] = { posted, held, available, incoming };
    }
  }
  return answers;
}

async function inTenants(open: Open, work: (books: Books) => Promise<unknown>): Promise<Answers> {
  const answers: Answers = {};
  for (const name of askedTenants) answers[name] = await work(await open(name));
  return answers;
}

export async function askFigures(open: Open): Promise<Answers> {
  const books = await open("fleet");
  const fleet = {
    balances: await balancesOf(books),
    entries: (await all(books.entries())).map(({ key, state, lines }) => ({ key, state, lines })),
  };
  const tenants = await inTenants(open, async (each) => ({
    chart: await each.chart(),
    income: (await each.report("income", "USD")).netIncome,
  }));
  return { ...(await level6.askFigures(open)), fleet, ...tenants };
}

export async function askHistory(open: Open, moment: string): Promise<Answers> {
  const books = await open("fleet");
  const fleet = {
    "before the expiry": await balancesOf(books, (await books.entry(lapsing[0]))!.recorded),
    entries: await all(books.entries()),
    records: await all(books.records()),
    retries: await postEach(books, [lapsing, ...entries]),
    "retry without its side": await postEach(books, [["payout-ada", payout("ada", 20)]]),
  };
  return { ...(await level6.askHistory(open, moment)), fleet };
}

export async function writeMore(open: Open): Promise<Answers> {
  const books = await open("fleet");
  const results = await postEach(books, [
    ["beyond-the-holds", authorize(401)],
    ["within-the-holds", authorize(400)],
    ["late-capture", { settles: lapsing[0] }],
    ["backwards", payout("ada", 80)],
    ["beyond-the-damage", payout("ada", 36, "credit")],
    ["last-payout-ada", payout("ada", 35, "credit")],
    ["no-damage", { settles: "damage-bob", action: "release" }],
    ["last-payout-bob", payAll("bob")],
  ]);
  const fleet = { results, balances: await balancesOf(books) };
  await (await open(tenant(tenantCount))).define(tenantChart);
  const tenants = await inTenants(open, (each) =>
    postEach(each, [
      ["sale", sale],
      ["second-sale", sale],
    ]),
  );
  return { ...(await level6.writeMore(open)), fleet, ...tenants };
}
