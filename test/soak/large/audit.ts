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
   * acknowledged orders have then expired too.
   */
  expiry(): Promise<void> {
    const probe = async (): Promise<void> => {
      this.probes += 1;
      const lines = [{ debit: "probe", credit: "bank", amount: "1 USD" }];
      await this.books.post(`probe-${this.probes}`, { hold: { seconds: holdSeconds }, lines });
      while ((await this.books.balance("probe", "USD")).held !== "0 USD")
        await this.watch.pause(100);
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

  /** The book has each of the first `count` orders once and no other, and the right ones have expired in time. */
  async records(count: number, lateMsMax: number): Promise<{ expiries: number; lateMs: number }> {
    const found = new Uint8Array(count);
    const deadlinesMs = new Map<string, number>();
    let [expiries, lateMs] = [0, 0];
    let after: string | undefined;
    do {
      const page = this.books.records().page({ limit: 10_000, ...(after && { after }) });
      const { items, next } = await this.watch.within("a page of records", page);
      after = next;
      for (const record of items) {
        if (!("key" in record) || record.key.startsWith("probe-")) continue;
        const { key, type, recorded } = record;
        const n = numberOf(key);
        if (type === "entry" ? found[n] !== 0 : !deadlinesMs.has(key)) {
          throw new Anomaly(`the book has an unexpected ${type} of ${key}`);
        }
        if (type === "expiry") {
          const ms = Date.parse(recorded) - deadlinesMs.get(key)!;
          // Both times are cut to milliseconds.
          if (!(ms >= -1 && ms <= lateMsMax))
            throw new Anomaly(`${key} expired ${ms} ms after its deadline`);
          deadlinesMs.delete(key);
          expiries += 1;
          lateMs = Math.max(lateMs, ms);
          continue;
        }
        found[n] = 1;
        const { kind, lines } = this.orders.at(n);
        same(key, text(record.lines), text(lines));
        if (kind === "expiring") deadlinesMs.set(key, Date.parse(recorded) + 1000 * holdSeconds);
      }
    } while (after !== undefined);
    const lost = found.indexOf(0);
    if (lost !== -1) throw new Anomaly(`lost write: the book has no record of ${keyOf(lost)}`);
    const [stuck] = deadlinesMs.keys();
    if (stuck !== undefined) throw new Anomaly(`the hold ${stuck} has not expired`);
    return { expiries, lateMs };
  }
}
