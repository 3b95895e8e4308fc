/**
 * The books in the data files of 965224d0 (0.6.0), and the questions that the release answered about them. Beside the
 * books of level 7, `issuer` has shared limits and parent rows, and `halfway` has a count that was interrupted.
 *
 * Never change an entry or a question: the stored answers depend on them.
 */
import type { Books, Chart, NewEntry } from "../../src/books/index.ts";
import { type Answers, type Keyed, line, postEach } from "./book-questions.ts";
import type { DefineHalfway, Open } from "./book-sets.ts";
import * as level5 from "./level-5-questions.ts";
import * as level7 from "./level-7-questions.ts";

const { all } = level5;

/** A book's first chart needs no count, so the pattern of wallets is in force at once. */
const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2, EUR: 2 },
  inherit: true,
  accounts: {
    bank: { type: "asset" },
    "credit:*:*": { type: "asset", min: "0" },
    "wallets:*": { type: "liability" },
    "vendors:*": { type: "liability" },
  },
  shared: { "wallets:*": { side: "credit", min: "0" } },
};

/** These patterns come after their accounts, and each card joins two sums. */
const counted = {
  shared: {
    credit: { side: "debit", max: { USD: "2000", "*": "500" } },
    "credit:*": { side: "debit", max: { USD: "1000", "*": "100" } },
  },
} as const;

/** One step of a count joins 256 accounts. */
const cardCount = 300;
const branches = ["credit", "credit:acme", "credit:big", "credit:small", "wallets:ada"];

const spend = (card: string, amount: string): NewEntry => ({
  lines: [line(`credit:${card}`, "bank", amount)],
});
const withdraw = (wallet: string, amount: string): NewEntry => ({
  lines: [line(`wallets:${wallet}`, "bank", amount)],
});
const bill = (vendor: string, amount: string): NewEntry => ({
  lines: [line("bank", `vendors:${vendor}`, amount)],
});
/** The guard sees the accounts below its name only if it finds the name's parent row. */
const guardedBill = (vendor: string, max: string): NewEntry => ({
  ...bill(vendor, "1 USD"),
  expect: [{ account: `vendors:${vendor}`, side: "credit", max }],
});

/** They spend 300 USD on the cards of acme. */
const cards = Array.from({ length: cardCount / 20 }, (_, entry): Keyed => {
  const card = (number: number) => `credit:acme:c${20 * entry + number}`;
  const lines = Array.from({ length: 20 }, (_, number) => line(card(number), "bank", "1 USD"));
  return [`cards-${entry}`, { lines }];
});

const beforeCount: readonly Keyed[] = [
  ["bill-north", bill("mill:north:flour", "40 USD")],
  ["bill-south", bill("mill:south", "25 USD")],
  ["bill-dairy", bill("dairy", "5 USD")],
  ["mistake", spend("acme:typo", "7 USD")],
  ...cards,
  ["authorized", { ...spend("acme:c0", "200 USD"), hold: {} }],
  ["euros", spend("acme:c1", "60 EUR")],
  ["deposit", { lines: [line("bank", "wallets:ada:main", "50 USD")] }],
];

const afterCount: readonly Keyed[] = [
  ["joins", spend("acme:new", "93 USD")],
  ["big", spend("big:ceo", "1100 USD")],
  ["small", spend("small:bob", "4 USD")],
  ["part", { settles: "authorized", action: "capture", ...spend("acme:c0", "50 USD") }],
  ["reserved", { ...spend("acme:c2", "150 USD"), hold: {} }],
  ["overdraft", withdraw("ada:card", "53 USD")],
  ["guarded", guardedBill("mill", "66 USD")],
];

/** The entry that the data set `undone` lacks. The later count then meets one account fewer. */
export const mistake = { book: "issuer", key: "mistake" };

/** Also notes the name that each refusal blames. */
const postBlaming = (books: Books, each: readonly Keyed[]) =>
  postEach(books, each, ({ code, account }) => `${code} ${account}`);

export async function fill(open: Open, defineHalfway: DefineHalfway): Promise<string> {
  const moment = await level7.fill(open);
  const halfway = await open("halfway");
  await halfway.define(chart);
  for (const [key, entry] of cards) await halfway.post(key, entry);
  await defineHalfway("halfway", counted);

  const books = await open("issuer");
  await books.define(chart);
  for (const [key, entry] of beforeCount) await books.post(key, entry);
  await books.define(counted);
  await books.update("credit:big", { shared: { max: { USD: "1500" } } });
  await books.update("credit:small", { shared: { max: "10" } });
  await books.update("wallets:ada", { shared: { min: "-5" } });
  // In this release, these two settings bind only their own account, and none of those below it.
  await books.update("vendors:mill:north", { max: "10" });
  await books.update("vendors:dairy", { frozen: true });
  for (const [key, entry] of afterCount) await books.post(key, entry);
  return moment;
}

/** `account` reads the ledger's sums, and `balance` the accounts. */
async function sumsOf(books: Books): Promise<Answers> {
  const answers: Answers = {};
  for (const name of branches) {
    const { shared, balances } = (await books.account(name))!;
    const sums = Object.values(balances!).map(({ posted, held, incoming }) => [
      posted,
      held,
      incoming,
    ]);
    answers[name] = { shared, sums, ofAccounts: (await books.balance(name, "USD")).posted };
  }
  return answers;
}

export async function askFigures(open: Open): Promise<Answers> {
  const books = await open("issuer");
  const issuer = {
    chart: await books.chart(),
    sums: await sumsOf(books),
    entries: (await all(books.entries())).map(({ key, state, lines }) => ({ key, state, lines })),
  };
  const halfway = await (await open("halfway")).chart();
  return { ...(await level7.askFigures(open)), issuer, halfway };
}

export async function askHistory(open: Open, moment: string): Promise<Answers> {
  const books = await open("issuer");
  const issuer = {
    records: await all(books.records()),
    retries: await postBlaming(books, afterCount),
  };
  return { ...(await level7.askHistory(open, moment)), issuer };
}

export async function writeMore(open: Open): Promise<Answers> {
  const books = await open("issuer");
  const results = await postBlaming(books, [
    ["beyond-own-limit", spend("small:cy", "6.01 USD")],
    ["within-own-limit", spend("small:cy", "6 USD")],
    ["beyond-other-currencies", spend("acme:c299", "40.01 EUR")],
    ["beyond-branch", spend("acme:c299", "400.01 USD")],
    ["beyond-wider-branch", spend("big:cfo", "290.01 USD")],
    ["captured", { settles: "reserved" }],
    ["repaid", { lines: [line("bank", "credit:big:ceo", "600 USD")] }],
    ["within-both", spend("acme:c299", "240 USD")],
    ["beyond-overdraft", withdraw("ada:card", "2.01 USD")],
    ["no-overdraft", withdraw("bob:card", "0.01 USD")],
    ["beyond-the-parent", guardedBill("mill", "66 USD")],
    ["beyond-the-inner-parent", guardedBill("mill:north", "40 USD")],
    ["beyond-a-limit", bill("mill:north", "10.01 USD")],
    ["below-a-limit", bill("mill:north:flour", "20 USD")],
    ["frozen", bill("dairy", "1 USD")],
    ["below-a-freeze", bill("dairy:milk", "1 USD")],
  ]);
  const issuer = { results, sums: await sumsOf(books) };

  // The count goes on from its stored position, and must join each account once.
  const resumed = await open("halfway");
  const during = await postBlaming(resumed, [["not-bound-yet", spend("other:ada", "1001 USD")]]);
  await resumed.define(counted);
  const after = await postBlaming(resumed, [
    ["beyond", spend("acme:c0", "700.01 USD")],
    ["within", spend("acme:c299", "699 USD")],
  ]);
  const halfway = {
    during,
    after,
    sum: (await resumed.account("credit:acme"))!.balances!["USD"]!.posted,
  };
  return { ...(await level7.writeMore(open)), issuer, halfway };
}
