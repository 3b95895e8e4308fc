/**
 * A book of wallets that only get deposits of 1 EUR, and what it should contain.
 *
 * Invariant: a wallet's balance lies between the deposits that were answered and those that were sent.
 */
import { ok, strictEqual } from "node:assert";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { random, times } from "../mix/shop.ts";

export interface Deposit {
  readonly wallet: { readonly name: string; sent: number; answered: number };
  readonly key: string;
  readonly entry: NewEntry;
}

export class Wallets {
  private readonly all = times(50, (at) => ({ name: `wallets:w${at}`, sent: 0, answered: 0 }));
  private sent = 0;
  private keys = 0;

  async create(books: Books): Promise<void> {
    await books.define({
      zone: "UTC",
      currencies: { EUR: 0 },
      accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } },
    });
    await Promise.all(this.all.map((wallet) => this.post(books, true, this.deposit(wallet))));
  }

  newKey(): string {
    return `key-${++this.keys}`;
  }

  any(): Deposit["wallet"] {
    return this.all[random.below(this.all.length)]!;
  }

  deposit(wallet = this.any()) {
    const key = this.newKey();
    const lines = [{ debit: "bank", credit: wallet.name, amount: "1 EUR" }];
    return { wallet, key, entry: { memo: "Deposit", tags: { invoice: key }, lines } };
  }

  /** Makes a call that changes the deposit's wallet by so many euros. */
  async count<Result>(
    { wallet }: Deposit,
    euros: number,
    call: () => Promise<Result>,
  ): Promise<Result> {
    this.sent += euros;
    wallet.sent += euros;
    const result = await call();
    wallet.answered += euros;
    return result;
  }

  /** @param isOnlyWriter - The bank's balance then shows whether this call has kept its place. */
  async post(books: Books, isOnlyWriter = true, deposit = this.deposit()): Promise<Deposit> {
    const bank = `${this.sent + 1} EUR`;
    const posted = await this.count(deposit, 1, () => books.post(deposit.key, deposit.entry));
    ok(posted.state === "posted" && !posted.replayed);
    if (isOnlyWriter)
      strictEqual(posted.balances[0]!.posted, bank, "posts were booked out of order");
    return deposit;
  }

  async hold(books: Books, seconds: number): Promise<Deposit> {
    const deposit = this.deposit();
    await books.post(deposit.key, { ...deposit.entry, hold: { seconds } });
    return deposit;
  }

  async read(books: Books, wallet = this.any()): Promise<void> {
    const { name, answered } = wallet;
    const found = Number.parseInt((await books.balance(name, "EUR")).posted, 10);
    ok(
      found >= answered && found <= wallet.sent,
      `${name} has ${found}, not ${answered} to ${wallet.sent}`,
    );
  }

  async check(books: Books): Promise<void> {
    ok(this.all.every(({ sent, answered }) => sent === answered));
    await Promise.all(this.all.map((wallet) => this.read(books, wallet)));
    strictEqual((await books.balance("bank", "EUR")).posted, `${this.sent} EUR`);
  }
}
