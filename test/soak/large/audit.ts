/** Compares the book of a large soak with its orders. Every difference is an `Anomaly`. */
import type { Books, Line } from "../../../src/books/index.ts";
import { Anomaly } from "../checker.ts";
import type { Watch } from "../watch.ts";
import { type Balances, holdSeconds, keyOf, numberOf, type Orders } from "./orders.ts";

const text = (lines: readonly Line[]): string =>
  lines.map(({ debit, credit, amount }) => `${amount} from ${debit} to ${credit}`).join(", ");

function same(what: string, found: unknown, expected: unknown): void {
  if (found !== expected) throw new Anomaly(`${what} is ${found}, and must be ${expected}`);
}

export class Audit {
  private probes = 0;

  constructor(
    private readonly books: Books,
    private readonly orders: Orders,
    private readonly watch: Watch,
  ) {}

  /** Looks up an acknowledged order by its key. */
  async key(n: number): Promise<void> {
    const { key, lines } = this.orders.at(n);
    const entry = await this.watch.within(`the lookup of ${key}`, this.books.entry(key));
    if (!entry) throw new Anomaly(`lost write: ${key} was acknowledged, and is not found`);
    same(key, text(entry.lines), text(lines));
  }

  /**
   * Posts a hold and waits until its amount is free again. Holds expire in the order of their deadlines, so those of all
   * acknowledged orders have then expired too. Resolves with how late it was, in milliseconds.
   */
  expiry(): Promise<number> {
    const probe = async (): Promise<number> => {
      this.probes += 1;
      const lines = [{ debit: "probe", credit: "bank", amount: "1 USD" }];
      await this.books.post(`probe-${this.probes}`, { hold: { seconds: holdSeconds }, lines });
      const dueMs = performance.now() + 1000 * holdSeconds;
      while ((await this.books.balance("probe", "USD")).held !== "0 USD")
        await this.watch.pause(100);
      return Math.max(0, performance.now() - dueMs);
    };
    return this.watch.within("a hold to expire", probe());
  }

  /** Every account, and the total that the ledger maintains for the wallets. No order may be in flight. */
  async sums({ accounts }: Balances): Promise<void> {
    const { books } = this;
    const { rows } = await books.report("trial-balance", "USD", { titles: false });
    same("the number of accounts", rows.length, accounts.size);
    for (const { account, debits, credits } of rows) {
      same(`the debit sum of ${account}`, debits, `${accounts.get(account)?.debits} USD`);
      same(`the credit sum of ${account}`, credits, `${accounts.get(account)?.credits} USD`);
    }
    let [posted, held] = [0, 0];
    for (const [account, sums] of accounts) {
      if (!account.startsWith("wallets:")) continue;
      posted += sums.credits - sums.debits;
      held += sums.held;
    }
    const wallets = await books.balance("wallets", "USD");
    same("the balance of all wallets", wallets.posted, `${posted} USD`);
    same("the held amount of all wallets", wallets.held, `${held} USD`);
  }

  /** The book has each of the first `count` orders once and no other, and the right ones have expired. */
  async records(count: number): Promise<number> {
    const [absent, awaitsExpiry, complete] = [0, 1, 2];
    const states = new Uint8Array(count);
    let expiries = 0;
    let after: string | undefined;
    do {
      const page = this.books.records().page({ limit: 10_000, ...(after && { after }) });
      const { items, next } = await this.watch.within("a page of records", page);
      after = next;
      for (const record of items) {
        if (!("key" in record) || record.key.startsWith("probe-")) continue;
        const n = numberOf(record.key);
        if (states[n] !== (record.type === "entry" ? absent : awaitsExpiry)) {
          throw new Anomaly(`the book has an unexpected ${record.type} of ${record.key}`);
        }
        states[n] = complete;
        if (record.type === "expiry") {
          expiries += 1;
          continue;
        }
        const { kind, lines } = this.orders.at(n);
        same(record.key, text(record.lines), text(lines));
        if (kind === "expiring") states[n] = awaitsExpiry;
      }
    } while (after !== undefined);
    const [lost, stuck] = [states.indexOf(absent), states.indexOf(awaitsExpiry)];
    if (lost !== -1) throw new Anomaly(`lost write: the book has no record of ${keyOf(lost)}`);
    if (stuck !== -1) throw new Anomaly(`the hold ${keyOf(stuck)} has not expired`);
    return expiries;
  }
}
