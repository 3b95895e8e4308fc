/**
 * Programs over books with a chart. Nothing here runs. declarations.test.ts also compiles it against the package, and
 * checks that each error says what its directive says.
 */
import {
  type AccountName,
  add,
  type Books,
  type Chart,
  type ChartPart,
  fromUnits,
  type Line,
  type Money,
  multiply,
  type NamesOf,
  type NewEntry,
  openBooks,
  split,
  subtract,
} from "../../src/books/index.ts";

const chart = {
  zone: "UTC",
  currencies: { USD: 2, EUR: 2 },
  accounts: {
    bank: { type: "asset" },
    4000: { type: "income" },
    "income:fees": { type: "income" },
    "wallets:*": { type: "liability", min: "0" },
    "customers:*:cash": { type: "liability" },
  },
} satisfies ChartPart;
type Shop = NamesOf<typeof chart>;

const line: Line<Shop> = { debit: "bank", credit: "wallets:ada", amount: "12.50 USD" };

export async function mistakes(text: string): Promise<void> {
  const books = await openBooks(":memory:", { chart });
  // @ts-expect-error '"walets:ada"' is not assignable to type '"4000" | "bank" | "income:fees" | `customers:${string}:cash` | `wallets:${string}`'
  books.post("k", { lines: [{ ...line, debit: "walets:ada" }] });
  // @ts-expect-error '"12.50"' is not assignable to type
  books.post("k", { lines: [{ ...line, amount: "12.50" }] });
  // @ts-expect-error `${string} USD`
  books.post("k", { lines: [{ ...line, amount: "12.50 UDS" }] });
  // @ts-expect-error '"all UDS"'
  books.post("k", { lines: [{ ...line, amount: "all UDS", upTo: "wallets:ada" }] });
  // @ts-expect-error '"wallets"'
  books.post("k", { lines: [{ ...line, credit: "wallets" }] });
  // @ts-expect-error '"customers:ada:csah"'
  books.post("k", { lines: [{ ...line, credit: "customers:ada:csah" }] });
  // @ts-expect-error '`walets:${string}`'
  books.post("k", { lines: [{ ...line, credit: `walets:${text}` }] });
  // @ts-expect-error 'string' is not assignable
  books.post("k", { lines: [{ ...line, credit: text }] });
  // @ts-expect-error '"walets"'
  books.post("k", { lines: [{ ...line, upTo: "walets" }] });
  // @ts-expect-error '"5"'
  books.post("k", { lines: [{ ...line, floor: "5" }] });
  // @ts-expect-error '`${string} UDS`'
  books.post("k", { lines: [{ ...line, amount: fromUnits(1, "UDS", 2) }] });
  // @ts-expect-error '"0"'
  books.post("k", { expect: [{ account: "bank", min: "0" }] });
  // @ts-expect-error '"bnak"'
  books.post("k", { force: [{ account: "bnak", past: ["limits"] }] });
  // @ts-expect-error '"bnak"'
  books.postMany([{ key: "k", entry: { lines: [{ ...line, debit: "bnak" }] } }]);
  // @ts-expect-error 'null'
  books.post("k", { lines: [{ ...line, amount: null }] });
  // @ts-expect-error 'mmeo'
  books.post("k", { lines: [line], mmeo: null });
  // @ts-expect-error '"walets:*"'
  books.balance("walets:*", "USD");
  // @ts-expect-error '"UDS"' is not assignable to parameter of type
  books.balance("bank", "UDS");
  // @ts-expect-error '"1000"'
  books.balances("USD", { min: "1000" });
  // @ts-expect-error Did you mean '"income"'?
  books.entries({ account: "incom" });
  // @ts-expect-error '"walets:ada"'
  books.update("walets:ada", { frozen: true });
  // @ts-expect-error '"walets"'
  books.statement("walets", "USD");
  // @ts-expect-error '"walets"'
  books.report("income", "USD", { under: "walets" });
  const { rows } = await books.report("income", "USD", { depth: 1 });
  // @ts-expect-error is not assignable
  books.post("k", { lines: [{ ...line, debit: rows[0]!.account }] });
}

export async function chartsOfEveryForm(text: string, loose: Chart): Promise<void> {
  const inline = await openBooks(":memory:", {
    chart: { currencies: { USD: 2 }, accounts: { bank: { type: "asset" } } },
  });
  inline.balance("bank", "USD");
  // @ts-expect-error '"cash"'
  inline.balance("cash", "USD");

  const fixed = { currencies: { USD: 2 }, accounts: { bank: { type: "asset" } } } as const;
  const constant = await openBooks(":memory:", { chart: fixed });
  constant.balance("bank", "USD");
  // @ts-expect-error '"EUR"'
  constant.balance("bank", "EUR");

  const accounts = { ...fixed.accounts, ...(text === "" && { cash: { type: "asset" as const } }) };
  (await openBooks(":memory:", { chart: { accounts } })).balance("cash", text);

  // @ts-expect-error 'mni'
  openBooks(":memory:", { chart: { accounts: { bank: { type: "asset", mni: "0" } } } });

  const entry = { lines: [{ debit: text, credit: text, amount: text }] };
  (await openBooks(":memory:", { chart: loose })).post("k", entry);
  (await openBooks(":memory:", { chart: JSON.parse(text) })).post("k", entry);
  (await openBooks(":memory:", { chart: { accounts: {} } })).post("k", entry);
  (await openBooks(":memory:", { chart: undefined })).post("k", entry);
}

export async function correct(books: Books<Shop>, id: string, cents: number): Promise<void> {
  const pay = (debit: AccountName<Shop>, amount: Money<Shop>) =>
    books.post(id, { lines: [{ debit, credit: "bank", amount }] });
  pay(`wallets:${id}`, `${id} USD`);
  pay(`customers:${cents}:cash`, fromUnits(cents, "EUR", 2));
  pay("4000", split("1.00 USD", [1, 2])[1]);
  pay("4000", multiply("1.00 USD", "0.19", { rounding: "half-up" }));
  pay("4000", multiply("1.00 CHF", "1.07", { rounding: "down", currency: "EUR" }));
  pay(id as AccountName<Shop>, id as Money<Shop>);

  const payout: NewEntry<Shop> = {
    lines: [{ ...line, amount: "all USD", upTo: "wallets", floor: "1 USD" }],
    expect: [{ account: `customers:${id}`, min: "0 USD" }],
  };
  const posted = await books.post(id, payout);
  books.postMany([{ key: id, entry: { reverses: id, lines: posted.reversible ?? [] } }]);
  pay(posted.balances[0]!.account, posted.lines[0]!.amount);

  for (const name of ["income", "income:*", "*:fees", "customers:*:cash", "wallets:*"] as const) {
    const { available, held } = await books.balance(name, "USD");
    pay("wallets:ada:savings", subtract(add(available, held, id), "1 USD"));
  }
  for await (const each of books.balances("USD", { match: "wallets:*", min: "1 USD" }))
    pay(each.account, each.available);
  for await (const { name } of books.accounts({ under: "wallets" })) pay(name, "1 USD");
  for await (const row of books.statement("income", "USD")) pay(row.accounts![0]!, row.change);
  for await (const { postings } of books.generalLedger())
    pay(postings[0]!.counterAccount, postings[0]!.amount);
  for await (const event of books.events({ balances: true })) {
    if (event.type === "entry") pay(event.balances![0]!.account, event.data.lines[0]!.amount);
  }
  for (const row of (await books.report("income", "USD")).rows) pay(row.account, row.amount);
  (await books.report("income", "USD", { depth: 1 })).rows.find((row) => row.account === "income");
  books.update("wallets:ada", (await books.account("wallets:ada"))!);
}

export async function conversions(plain: Books): Promise<[Books, Books<Shop>, Books<Shop>]> {
  const books = await openBooks(":memory:", { chart });
  return [books, books, plain as Books<Shop>];
}

export async function sums(books: Books, amounts: string[]): Promise<string> {
  let total = fromUnits(0, "USD", 2);
  total = add(total, (await books.balance("bank", "USD")).posted);
  return add(total, add(...amounts));
}

export function rows(books: Books<Shop>, text: string | null, seconds: number | null): void {
  books.post("k", {
    lines: [{ ...line, memo: text, upTo: null, floor: null }],
    expect: [{ account: "bank", version: text, min: null }],
    tags: { order: text },
    hold: { seconds },
    date: text,
    settles: text,
  });
  books.postMany([{ key: "k", entry: { settles: "cart", memo: text } }]);
  books.update("bank", { frozen: null, tags: { tier: text } });
  books.entries({ from: text }).page({ after: text, limit: null });
  books.events({ after: text });
  openBooks(":memory:", { by: text, strict: false });
}

/** A field whose absence means "all" may be left out, but not be missing. */
export function missing(books: Books, name: string | undefined): void {
  // @ts-expect-error 'null'
  books.post("k", { reverses: "order", lines: null });
  // @ts-expect-error 'null'
  books.entries({ account: null });
  // @ts-expect-error 'null'
  books.accounts({ under: null });
  // @ts-expect-error 'null'
  books.balances("USD", { match: null });
  // @ts-expect-error 'null'
  openBooks(":memory:", { book: null });
  books.entries(name === undefined ? {} : { account: name });
}
