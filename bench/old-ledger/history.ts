/**
 * A shop with a year behind it. Of twenty entries, one is a sign-up, one is backdated, two are holds and two are captures.
 * One hold in ten stays open. A sample of the entries stays in memory, so that loads can refer to them.
 */
import { ok, strictEqual } from "node:assert";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { callInTurn, dayOf, days, type Order } from "../books/orders.ts";
import {
  depositCents,
  euros,
  feeCents,
  random,
  Shop,
  times,
  uuid,
  type Wallet,
} from "../mix/shop.ts";

export interface Purchase extends Order {
  readonly wallet: Wallet;
  readonly cents: number;
}

const closingDay = 333;
export const closingDate = dayOf(closingDay);
const listEntries = 1000;
const sampleMax = 20_000;
/** A capture follows so many holds after its own. */
const holdsOpenMin = 300;

export class History extends Shop {
  /** Without holds. */
  readonly purchases: Purchase[] = [];
  readonly openHolds: Purchase[] = [];
  private readonly awaitingCapture: Purchase[] = [];
  private readonly sums = new Map<Wallet, { held: number; closed: number }>();
  private signedUp = 0;

  /** @param entries - A multiple of 1,000. */
  constructor(private readonly entries: number) {
    super(entries / 20);
  }

  override async create(books: Books): Promise<void> {
    await this.define(books);
    await callInTurn(this.entries / listEntries, 1, async (list) => {
      const orders = times(listEntries, (at) => this.pastEntry(list * listEntries + at));
      for (const { status } of await books.postMany(orders)) strictEqual(status, "booked");
    });
  }

  override anyWallet(): Wallet {
    return this.wallets[random.below(this.signedUp)]!;
  }

  private pastEntry(number: number): Order {
    const back = number % 20 === 1 ? random.below(31) : 0;
    const day = Math.max(0, Math.floor((days * number) / this.entries) - back);
    const date = dayOf(day);
    if (number % 20 === 0) return { key: uuid(), entry: this.deposit(day) };
    if (number % 10 === 7 && this.awaitingCapture.length > holdsOpenMin)
      return { key: uuid(), entry: { ...this.capture(this.awaitingCapture.shift()!, day), date } };
    const wallet = this.anyWallet();
    const before = wallet.cents;
    const entry: NewEntry = { ...this.purchase(wallet), date };
    const purchase = { key: uuid(), entry, wallet, cents: before - wallet.cents };
    const isSampled = random.below(this.entries) < sampleMax;
    if (number % 10 === 5) {
      entry.hold = {};
      this.sumsOf(wallet).held += purchase.cents;
      this.feeCents -= feeCents;
      if (number % 100 !== 5) this.awaitingCapture.push(purchase);
      else this.openHolds.push(purchase);
    } else {
      if (day <= closingDay) this.sumsOf(wallet).closed -= purchase.cents;
      if (isSampled) this.purchases.push(purchase);
    }
    return { key: purchase.key, entry };
  }

  private deposit(day: number): NewEntry {
    const wallet = this.wallets[this.signedUp++]!;
    this.sums.set(wallet, { held: 0, closed: day <= closingDay ? depositCents : 0 });
    this.bankCents += depositCents;
    const lines = [{ debit: "bank", credit: wallet.name, amount: euros(depositCents) }];
    return { date: dayOf(day), lines };
  }

  private sumsOf(wallet: Wallet) {
    return this.sums.get(wallet)!;
  }

  capture({ key, wallet, cents }: Purchase, day = days): NewEntry {
    this.sumsOf(wallet).held -= cents;
    if (day <= closingDay) this.sumsOf(wallet).closed -= cents;
    this.feeCents += feeCents;
    return { settles: key };
  }

  refund({ key, wallet, cents }: Purchase): NewEntry {
    wallet.cents += cents;
    this.feeCents -= feeCents;
    return { reverses: key };
  }

  postedOf(wallet: Wallet): string {
    return euros(wallet.cents + this.sumsOf(wallet).held);
  }

  /** Through `closingDate`. */
  closedOf(wallet: Wallet): string {
    const { closed } = this.sumsOf(wallet);
    // A backdated purchase may come before its wallet's deposit.
    return closed < 0 ? `-${euros(-closed)}` : euros(closed);
  }

  /** In the order of their sign-ups. */
  wallet(number: number): Wallet {
    return this.wallets[number]!;
  }
}

/** Removes one at random, so that no call finds it in a cache or already settled. */
export function take(sample: Purchase[]): Purchase {
  ok(sample.length > 0, "the ledger is too small for these loads; give more --entries");
  return sample.splice(random.below(sample.length), 1)[0]!;
}
