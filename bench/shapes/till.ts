/**
 * Makes entries of one line in each shape, and knows what the account `sales` must have.
 *
 * Invariant: an entry counts as soon as it is made. So it must be posted, and get its shape's status.
 */
import { strictEqual } from "node:assert";
import type { Books, NewEntry } from "../../src/books/index.ts";
import { callInTurn, type Order } from "../books/orders.ts";
import { random, times, uuid } from "../mix/shop.ts";

export interface Shape {
  /** @param number - Below the `count` of `Till.create`, and different for each entry of a shape. */
  make(till: Till, number: number): Order;
  /** Default: booked. */
  readonly status?: "refused" | "replayed";
  readonly atomic?: boolean;
  readonly http?: boolean;
  prepare?(books: Books): Promise<unknown>;
}

export const listEntries = 50;
export const listsAtOnce = 100;

const order = (debit: string, credit: string, amount = "1 USD", more = {}): Order => ({
  key: uuid(),
  entry: { lines: [{ debit, credit, amount }], ...more },
});
const newAccount = (): string => `orders:${uuid()}`;

export async function postList(books: Books, list: Order[], shape: Partial<Shape> = {}) {
  const { status = "booked", atomic = false } = shape;
  for (const result of await books.postMany(list, { atomic })) strictEqual(result.status, status);
}

/** Sends `count` entries, from the number `first` on. Both are multiples of `listEntries`. */
export function inLists(
  first: number,
  count: number,
  make: (number: number) => Order,
  send: (list: Order[]) => Promise<void>,
): Promise<void> {
  return callInTurn(count / listEntries, listsAtOnce, (list) =>
    send(times(listEntries, (at) => make(first + list * listEntries + at))),
  );
}

export class Till {
  /** Those that `create` has booked. */
  earlier: Order[] = [];
  sold = 0;

  constructor(private readonly wallets: number) {}

  /** Funds the wallets, and books `count` sales. */
  async create(books: Books, count: number): Promise<void> {
    await books.define({
      zone: "UTC",
      currencies: { USD: 2 },
      accounts: {
        bank: { type: "asset" },
        sales: { type: "income" },
        "wallets:*": { type: "liability", min: "0" },
        "orders:*": { type: "liability" },
      },
    });
    const send = (list: Order[]) => postList(books, list);
    const deposit = (number: number) => order("bank", `wallets:w${number}:cash`, "1000000 USD");
    await inLists(0, this.wallets, deposit, send);
    this.earlier = times(count, () => this.sale());
    await inLists(0, count, (number) => this.earlier[number]!, send);
  }

  /** The name above a wallet's account. */
  anyOwner(): string {
    return `wallets:w${random.below(this.wallets)}`;
  }

  sale(owner = this.anyOwner(), more: Partial<NewEntry> = {}): Order {
    this.sold += 1;
    return order(`${owner}:cash`, "sales", "1 USD", more);
  }

  async check(books: Books): Promise<void> {
    strictEqual((await books.balance("sales", "USD")).posted, `${this.sold}.00 USD`);
  }
}

const sale = (till: Till): Order => till.sale();

export const shapes: Readonly<Record<string, Shape>> = {
  ordinary: { make: sale },
  atomic: { make: sale, atomic: true },
  oneNewAccount: { make: (till) => order(`${till.anyOwner()}:cash`, newAccount()) },
  branchGuard: {
    make(till) {
      const account = till.anyOwner();
      return till.sale(account, { expect: [{ account, min: "0 USD" }] });
    },
  },
  refused: {
    make: (till) => order(`${till.anyOwner()}:cash`, "sales", "9000000 USD"),
    status: "refused",
  },
  replayed: { make: (till, number) => till.earlier[number]!, status: "replayed" },
  reversal: {
    make(till, number) {
      till.sold -= 1;
      return { key: uuid(), entry: { reverses: till.earlier[number]!.key } };
    },
  },
  httpOrdinary: { make: sale, http: true },
  httpAtomicTwoNewAccounts: {
    make: () => order(newAccount(), newAccount()),
    http: true,
    atomic: true,
  },
  // It comes last, because the limit stays.
  sharedLimit: {
    make: sale,
    prepare: (books) => books.define({ shared: { "wallets:*": { side: "credit", min: "0" } } }),
  },
};
