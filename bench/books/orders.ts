/**
 * The load of the books benchmark. An order has a memo, a tag and two lines: a wallet with a minimum pays a merchant and
 * a fee. Orders spread over a year, and one in a hundred is backdated by up to a month.
 */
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
  readonly entry: {
    readonly date: string;
    readonly memo: string;
    readonly tags: Record<string, string>;
    readonly lines: { debit: string; credit: string; amount: string }[];
  };
}

export class Orders {
  count = 0;
  funded = 0;
  private readonly random = new Prng(42);

  constructor(
    readonly wallets: number,
    private readonly perYear = 1e7,
  ) {}

  /** What the account `income:fees` must have. */
  get fees(): string {
    return `${this.count}.00 USD`;
  }

  nextDeposit(): Order {
    const lines = [{ debit: "bank", credit: `wallets:${this.funded}`, amount: "100000.00 USD" }];
    this.funded += 1;
    return { key: `deposit-${this.funded}`, entry: { date: dayOf(0), memo: "", tags: {}, lines } };
  }

  next(): Order {
    const { random, wallets, count } = this;
    const today = Math.min(days - 1, Math.floor((days * count) / this.perYear));
    const debit = `wallets:${random.below(wallets)}`;
    this.count += 1;
    return {
      key: `order-${count}`,
      entry: {
        date: dayOf(count % 100 === 0 ? Math.max(0, today - random.below(31)) : today),
        memo: `Payment for order ${count}`,
        tags: { order: String(count) },
        lines: [
          { debit, credit: merchant(random.below(merchants(wallets))), amount: "24.50 USD" },
          { debit, credit: "income:fees", amount: "1.00 USD" },
        ],
      },
    };
  }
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
