/**
 * The loads of the books benchmark. In both, a wallet with a minimum pays a merchant and a fee, and orders spread over
 * a year.
 */
import type { Books, NewEntry } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";

export const days = 365;
const dayTexts = Array.from({ length: days }, (_, day) =>
  new Date(Date.UTC(2025, 0, 1 + day)).toISOString().slice(0, 10),
);
export const dayOf = (day: number): string => dayTexts[day]!;
export const merchants = (wallets: number): number => Math.ceil(wallets / 100);
export const merchant = (number: number): string => `merchants:${number}`;

export interface Order {
  readonly key: string;
  readonly entry: NewEntry;
}

/** An order has a memo, a tag and two lines. One in a hundred is backdated by up to a month. */
export class Orders {
  count = 0;
  funded = 0;
  protected holds = 0;
  protected readonly random = new Prng(42);

  /** @param firstDay - Of the orders. The deposits are on day 0. */
  constructor(
    readonly wallets: number,
    private readonly perYear = 1e7,
    private readonly firstDay = 0,
  ) {}

  /** What the account `income:fees` must have. */
  get fees(): string {
    return `${this.count - this.holds}.00 USD`;
  }

  nextDeposit(): Order {
    const lines = [{ debit: "bank", credit: `wallets:${this.funded}`, amount: "100000.00 USD" }];
    this.funded += 1;
    return { key: `deposit-${this.funded}`, entry: { date: dayOf(0), memo: "", tags: {}, lines } };
  }

  next(): Order {
    const { random, wallets, count } = this;
    const debit = `wallets:${random.below(wallets)}`;
    const date = this.date(count % 100 === 0);
    this.count += 1;
    return {
      key: `order-${count}`,
      entry: {
        date,
        memo: `Payment for order ${count}`,
        tags: { order: String(count) },
        lines: [
          { debit, credit: merchant(random.below(merchants(wallets))), amount: "24.50 USD" },
          { debit, credit: "income:fees", amount: "1.00 USD" },
        ],
      },
    };
  }

  protected date(isBackdated: boolean): string {
    const today = Math.min(
      days - 1,
      this.firstDay + Math.floor((days * this.count) / this.perYear),
    );
    return dayOf(isBackdated ? Math.max(0, today - this.random.below(31)) : today);
  }
}

const hexDigits = Buffer.from("0123456789abcdef");
const uuidBytes = Buffer.from("00000000-0000-0000-0000-000000000000");
const uuidPlaces = [...uuidBytes.keys()].filter((at) => uuidBytes[at] === hexDigits[0]);
const channels = ["web", "app", "shop"];

/**
 * The application's load: UUID keys, a memo, two tags, three lines and varying amounts. One order in ten is a hold that
 * stays open, and one in twenty is backdated by up to a month.
 */
export class ApplicationOrders extends Orders {
  constructor(wallets: number) {
    // A month after the deposits, so that even a short run has days to date back to.
    super(wallets, 1e7, 31);
  }

  override next(): Order {
    const { random, wallets, count } = this;
    const debit = `wallets:${random.below(wallets)}`;
    const amount = `${1 + random.below(90)}.${10 + random.below(90)} USD`;
    const entry: NewEntry = {
      date: this.date(count % 20 === 0),
      memo: `Payment for order ${count}`,
      tags: { order: String(count), channel: channels[count % channels.length]! },
      lines: [
        { debit, credit: merchant(random.below(merchants(wallets))), amount },
        { debit, credit: "income:fees", amount: "1.00 USD" },
        { debit, credit: "tax", amount: "0.19 USD" },
      ],
    };
    if (count % 10 === 5) {
      entry.hold = { seconds: 7 * 86_400 };
      this.holds += 1;
    }
    this.count += 1;
    return { key: uuidOf(random), entry };
  }
}

/** From the seed, so that every build gets the same keys. */
export function uuidOf(random: Prng): string {
  let bits = 0;
  for (let digit = 0; digit < uuidPlaces.length; digit += 1) {
    bits = digit % 8 === 0 ? random.u32() : bits >>> 4;
    uuidBytes[uuidPlaces[digit]!] = hexDigits[bits & 15]!;
  }
  return uuidBytes.toString("latin1");
}

/** Defines the chart that the orders need, and funds their wallets. */
export async function openWallets(books: Books, orders: Orders, callers: number): Promise<void> {
  await books.define({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: {
      bank: { type: "asset" },
      "wallets:*": { type: "liability", min: "0" },
      "merchants:*": { type: "liability", min: "0" },
      tax: { type: "liability" },
      "income:fees": { type: "income" },
    },
  });
  const deposit = (): Promise<unknown> => {
    const { key, entry } = orders.nextDeposit();
    return books.post(key, entry);
  };
  await repeat(callers, () => orders.funded < orders.wallets, deposit);
}

/** Makes so many calls, each with its number. */
export function callInTurn(
  calls: number,
  callers: number,
  work: (call: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  return repeat(
    callers,
    () => next < calls,
    () => work(next++),
  );
}

export async function repeat(
  callers: number,
  goesOn: () => boolean,
  work: () => Promise<unknown>,
): Promise<void> {
  await Promise.all(
    Array.from({ length: callers }, async () => {
      while (goesOn()) await work();
    }),
  );
}
