/**
 * What the large soak books, and the balances that must result. Order n is a function of n alone, and none is ever
 * refused. So millions of entries can be checked without keeping them, in whatever order they arrive.
 *
 * The first orders fund the wallets. Most others are payments with a fee. Of every 200, two are holds that expire, two
 * are holds that stay, and one captures a hold that is half as old as the ledger, and so long out of the caches.
 */
import type { Chart, Line, NewEntry } from "../../../src/books/index.ts";

export const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 0 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    probe: { type: "liability" },
    "merchants:*": { type: "liability" },
    "wallets:*": { type: "liability", min: "0" },
  },
};

/** Order n is sent only when all before n − `window` are acknowledged. */
export const window = 16_000;
export const holdSeconds = 3;

export interface Order {
  readonly kind: "posted" | "expiring" | "held" | "capture";
  readonly key: string;
  readonly entry: NewEntry;
  /** What it posts or holds. */
  readonly lines: Line[];
}

export const keyOf = (n: number): string => `order-${n}`;
export const numberOf = (key: string): number => Number(/^order-(\d+)$/.exec(key)?.[1]);

export class Orders {
  constructor(
    readonly wallets: number,
    private readonly seed: number,
  ) {}

  at(n: number): Order {
    const key = keyOf(n);
    if (n < this.wallets) {
      const lines = [{ debit: "bank", credit: `wallets:${n}`, amount: "1000000000 USD" }];
      return { kind: "posted", key, entry: { lines }, lines };
    }
    const half = (n - 1) / 2;
    if (n % 200 === 1 && half >= Math.max(window, this.wallets)) {
      return { kind: "capture", key, entry: { settles: keyOf(half) }, lines: this.at(half).lines };
    }
    const debit = `wallets:${this.draw(n, 0) % this.wallets}`;
    const credit = `merchants:${this.draw(n, 1) % 100}`;
    const lines = [{ debit, credit, amount: `${1 + (this.draw(n, 2) % 500)} USD` }];
    if (n % 100 === 0) return { kind: "held", key, entry: { hold: {}, lines }, lines };
    if (n % 100 === 50) {
      return { kind: "expiring", key, entry: { hold: { seconds: holdSeconds }, lines }, lines };
    }
    lines.push({ debit, credit: "fees", amount: "1 USD" });
    return { kind: "posted", key, entry: { lines }, lines };
  }

  private draw(n: number, field: number): number {
    let bits = Math.imul((3 * n + field) ^ this.seed, 0x9e3779b1);
    bits = Math.imul(bits ^ (bits >>> 15), 0x85ebca6b);
    return (bits ^ (bits >>> 13)) >>> 0;
  }
}

export interface Sums {
  debits: number;
  credits: number;
  held: number;
}

/** The accounts after the acknowledged orders, once every hold with a timeout has expired. */
export class Balances {
  readonly accounts = new Map<string, Sums>();

  add({ kind, lines }: Order): void {
    if (kind === "expiring") return;
    for (const line of lines) {
      const amount = Number.parseInt(line.amount, 10);
      const debited = this.of(line.debit);
      if (kind !== "posted") debited.held += kind === "held" ? amount : -amount;
      if (kind === "held") continue;
      debited.debits += amount;
      this.of(line.credit).credits += amount;
    }
  }

  private of(account: string): Sums {
    let sums = this.accounts.get(account);
    if (sums === undefined) {
      sums = { debits: 0, credits: 0, held: 0 };
      this.accounts.set(account, sums);
    }
    return sums;
  }
}
