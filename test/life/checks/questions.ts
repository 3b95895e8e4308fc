/** Sums by pattern, accounts by balance, balances in events and what is left to reverse are those of the model. */
import type { Books } from "../../../src/books/index.ts";
import type { Life } from "../life.ts";
import type { Book } from "../model/book.ts";
import { type Balance, type Currency, isAsset } from "../model/calls.ts";
import { figureOf } from "../world/application.ts";
import { isExpiryKey } from "../world/observe.ts";

/** Each has only liabilities. */
const patterns = [
  ["wallets:*", /^wallets:/],
  ["sellers:*:cards", /^sellers:\w+:cards /],
] as const;

function figuresOf(id: string, { posted, debitsHeld, creditsHeld }: Balance): [number, number] {
  return isAsset(id.split(" ")[0]!)
    ? [-posted, -posted - creditsHeld]
    : [posted, posted - debitsHeld];
}

const modelText = ([id, balance]: [string, Balance]): string => `${id} ${figuresOf(id, balance)}`;

function ledgerText(found: { account: string; posted: string; available: string }): string {
  const { account, posted, available } = found;
  return `${account} ${posted.split(" ")[1]} ${[figureOf(posted), figureOf(available)]}`;
}

async function checkSums(life: Life, books: Books, book: Book, currency: Currency): Promise<void> {
  const accounts = [...book.balances].filter(([id]) => id.endsWith(currency));
  for (const [pattern, matches] of patterns) {
    const figures = accounts.filter(([id]) => matches.test(id)).map((one) => figuresOf(...one));
    const sums = [0, 1].map((at) => figures.reduce((sum, each) => sum + each[at]!, 0));
    const { posted, available } = await books.balance(pattern, currency);
    life.checkEqual([posted, available].map(figureOf), sums, "a pattern has the model's sum");
  }
  const found: string[] = [];
  const bounds = { min: `1 ${currency}`, max: `100 ${currency}` };
  for await (const balance of books.balances(currency, bounds)) found.push(ledgerText(balance));
  const within = accounts.filter((one) => figuresOf(...one)[1] >= 1 && figuresOf(...one)[1] <= 100);
  life.checkEqual(found.sort(), within.map(modelText).sort(), "a scan finds the model's accounts");
}

async function checkEvents(life: Life, books: Books, { entries }: Book): Promise<void> {
  let left = entries.size;
  if (left === 0) return;
  for await (const { data, balances } of books.events({ balances: true })) {
    if (data.type !== "entry" || isExpiryKey(data.key)) continue;
    life.checkEqual(
      [data.key, ...balances!.map(ledgerText).sort()],
      [data.key, ...[...entries.get(data.key)!.balances].map(modelText).sort()],
      "an event has the balances that its entry left",
    );
    left -= 1;
    if (left === 0) return;
  }
}

async function checkReversible(life: Life, books: Books, book: Book): Promise<void> {
  for await (const { key, reversible = [] } of books.entries()) {
    if (isExpiryKey(key)) continue;
    const entry = book.entries.get(key)!;
    const { state } = entry;
    life.checkEqual(
      [key, ...reversible.map(({ amount }) => figureOf(amount))],
      [key, ...(state === "posted" || state === "partly_reversed" ? book.reversible(entry) : [])],
      "an entry says what is left to reverse",
    );
  }
}

export async function checkQuestions(life: Life): Promise<void> {
  await Promise.all(
    [...life.model.books].map(async ([name, book]) => {
      const books = await life.auditor.books(name);
      await Promise.all([
        ...[...book.currencies].map((currency) => checkSums(life, books, book, currency)),
        checkEvents(life, books, book),
        checkReversible(life, books, book),
      ]);
    }),
  );
}
