/**
 * The entries of one book, and the balances that it must have. A purchase has a UUID key, a memo, two tags and three
 * lines. Every build gets the same names.
 *
 * Invariant: an entry counts as soon as it is made. So it must be posted, and balances are checked only while none waits.
 */
import { ok, strictEqual } from "node:assert";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { callInTurn, dayOf, uuidOf } from "../books/orders.ts";

export const random = new Prng(42);
export const uuid = (): string => uuidOf(random);
export const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index));

export const euros = (cents: number): string =>
  `${Math.floor(cents / 100)}.${String(cents % 100).padStart(2, "0")} EUR`;
const newWallet = (): string => `customers:${uuid()}:wallet`;
export const depositCents = 1e9;
export const feeCents = 75;
const costs = times(2000, (number) => `costs:c${1000 + number}`);

export interface Wallet {
  readonly name: string;
  cents: number;
}

export const checkAvailable = (wallet: Wallet, { available }: { available: string }): void =>
  strictEqual(available, euros(wallet.cents));

/** For a purchase or a bill. */
export async function post(books: Books, entry: NewEntry): Promise<void> {
  const { state, replayed, balances } = await books.post(uuid(), entry);
  ok(state === "posted" && !replayed && balances.length === 4);
}

const forEach = <T>(items: readonly T[], work: (item: T) => Promise<unknown>): Promise<void> =>
  callInTurn(items.length, 1000, (index) => work(items[index]!));

export class Shop {
  protected readonly wallets: Wallet[];
  private readonly sellers: string[];
  protected bankCents = 0;
  protected feeCents = 0;
  private serial = 0;

  constructor(wallets: number) {
    this.wallets = times(wallets, () => ({ name: newWallet(), cents: depositCents }));
    this.sellers = times(Math.min(200, Math.ceil(wallets / 25)), () => `sellers:${uuid()}`);
  }

  /** Defines the chart, and funds the wallets. */
  async create(books: Books): Promise<void> {
    await this.define(books);
    await forEach(this.wallets, ({ name }) => this.signUp(books, name));
  }

  protected async define(books: Books): Promise<void> {
    await books.define({
      zone: "UTC",
      currencies: { EUR: 2 },
      accounts: {
        bank: { type: "asset" },
        "customers:*": { type: "liability", min: "0" },
        "sellers:*": { type: "liability", min: "0" },
        "tax:*": { type: "liability" },
        "income:fees": { type: "income" },
      },
    });
  }

  /** Adds the accounts of bills, each with a rule of its own. */
  async addCosts(books: Books): Promise<void> {
    await books.define({
      accounts: Object.fromEntries(costs.map((name) => [name, { type: "expense" }])),
    });
    await forEach(costs, (debit) =>
      books.post(uuid(), { lines: [{ debit, credit: "bank", amount: "0 EUR" }] }),
    );
  }

  async signUp(books: Books, credit = newWallet()): Promise<void> {
    const amount = euros(depositCents);
    this.bankCents += depositCents;
    const { balances } = await books.post(uuid(), {
      date: dayOf(0),
      lines: [{ debit: "bank", credit, amount }],
    });
    strictEqual(balances[1]!.posted, amount);
  }

  anyWallet(): Wallet {
    return this.wallets[random.below(this.wallets.length)]!;
  }

  purchase(wallet = this.anyWallet()): NewEntry {
    const debit = wallet.name;
    const netCents = 200 + random.below(8000);
    wallet.cents -= netCents + feeCents + 210;
    this.feeCents += feeCents;
    return this.described([
      { debit, credit: this.sellers[random.below(this.sellers.length)]!, amount: euros(netCents) },
      { debit, credit: "income:fees", amount: "0.75 EUR" },
      { debit, credit: "tax:de", amount: "2.10 EUR" },
    ]);
  }

  bill(): NewEntry {
    this.bankCents -= 300;
    const debitOf = (line: number) => costs[3 * random.below(Math.floor(costs.length / 3)) + line]!;
    return this.described(
      [0, 1, 2].map((line) => ({ debit: debitOf(line), credit: "bank", amount: "1.00 EUR" })),
    );
  }

  private described(lines: NonNullable<NewEntry["lines"]>): NewEntry {
    this.serial += 1;
    return {
      memo: `Purchase ${this.serial}`,
      tags: { invoice: `R-${this.serial}`, country: "de" },
      lines,
    };
  }

  async checkWallet(books: Books, wallet = this.anyWallet()): Promise<void> {
    checkAvailable(wallet, await books.balance(wallet.name, "EUR"));
  }

  /** Every entry moves the bank or the fees. */
  async check(books: Books): Promise<void> {
    const sums = [
      { name: "bank", cents: this.bankCents },
      { name: "income:fees", cents: this.feeCents },
    ];
    await forEach([...sums, ...this.wallets.slice(0, 200)], (each) =>
      this.checkWallet(books, each),
    );
  }
}
