/**
 * Says which of a series of one-line entries the ledger would refuse, and books none.
 *
 * The ledger judges each in a dry run, but a dry run does not see the entries before it. Only limits depend on those,
 * and they come last among the rules. So they are judged here, on running balances, as in ledger/books/rules.ts.
 */

import { signOf } from "../../books/totals.ts";
import type { Books } from "../../books/types.ts";
import { type Chart, limitIn } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Line, NewEntry } from "../../protocol/books/values.ts";
import { currencyOf, unitsOf } from "../export/sheets.ts";

export interface Planned {
  readonly key: string;
  readonly entry: NewEntry & { lines: [Line] };
}

/** An account with a limit. */
interface Bounded {
  readonly name: string;
  /** 1 if debits raise it. */
  readonly sign: bigint;
  readonly min: string | null;
  readonly max: string | null;
  available: bigint;
  /** With what holds may still add. */
  highest: bigint;
}

export function refusalOf(error: unknown): Refused {
  if (error instanceof Refused) return error;
  throw error;
}

/** Positive if the units exceed the limit, which may have more decimals than their currency. */
function excess(units: bigint, decimals: number, limit: string): bigint {
  const [whole, fraction = ""] = limit.split(".");
  return (
    units * 10n ** BigInt(bookLimits.decimals - decimals) -
    BigInt(whole + fraction.padEnd(bookLimits.decimals, "0"))
  );
}

export class Rehearsal {
  private readonly accounts = new Map<string, Promise<Bounded | null>>();

  constructor(
    private readonly books: Books,
    private readonly chart: Chart,
  ) {}

  /** The next entries of the series. Null for each that would be booked. */
  async judge(batch: readonly Planned[]): Promise<(Refused | null)[]> {
    const answers = await Promise.all(batch.map((planned) => this.ask(planned).catch(refusalOf)));
    return answers.map((answer, at) =>
      answer instanceof Refused ? answer : this.move(answer, batch[at]!.entry.lines[0]),
    );
  }

  /** Returns the accounts whose limits remain to be judged. */
  private async ask(planned: Planned): Promise<Bounded[]> {
    try {
      // Another import of the same file may be ahead of this one.
      if ((await this.books.post(planned.key, planned.entry, { dryRun: true })).replayed) return [];
    } catch (error) {
      if (!["below_minimum", "above_maximum"].includes(refusalOf(error).code)) throw error;
    }
    const [{ debit, credit, amount }] = planned.entry.lines;
    const accounts = [debit, credit].map((name) => {
      const id = `${currencyOf(amount)} ${name}`;
      if (!this.accounts.has(id)) this.accounts.set(id, this.load(name, planned));
      return this.accounts.get(id)!;
    });
    return (await Promise.all(accounts)).filter((account) => account !== null);
  }

  private async load(name: string, { entry }: Planned): Promise<Bounded | null> {
    const { books } = this;
    const code = currencyOf(entry.lines[0].amount);
    const account = (await books.account(name))!;
    const min = limitIn(account.min, code);
    const max = limitIn(account.max, code);
    if (min === null && max === null) return null;
    const { posted, available } = await books.balance(name, code, { exact: true });
    const sign = signOf(account.type);
    let highest = unitsOf(posted);
    for await (const hold of max === null ? [] : books.entries({ account: name, state: "held" })) {
      for (const { debit, credit, amount } of hold.remaining!) {
        if ((sign > 0n ? debit : credit) === name && currencyOf(amount) === code)
          highest += unitsOf(amount);
      }
    }
    return { name, sign, min, max, available: unitsOf(available), highest };
  }

  private move(accounts: readonly Bounded[], { debit, amount }: Line): Refused | null {
    const code = currencyOf(amount);
    const decimals = this.chart.currencies[code]!;
    const changes = accounts.map(
      ({ name, sign }) => (name === debit ? sign : -sign) * unitsOf(amount),
    );
    for (const [at, { name, min, max, available, highest }] of accounts.entries()) {
      const change = changes[at]!;
      const after = (units: bigint): string => moneyText(units + change, { code, decimals });
      if (change < 0n && min !== null && excess(available + change, decimals, min) < 0n) {
        return new Refused(
          "below_minimum",
          `${name} would have ${after(available)} available, but its minimum is ${min} ${code}`,
        );
      }
      if (change > 0n && max !== null && excess(highest + change, decimals, max) > 0n) {
        return new Refused(
          "above_maximum",
          `${name} would reach ${after(highest)}, but its maximum is ${max} ${code}`,
        );
      }
    }
    for (const [at, account] of accounts.entries()) {
      account.available += changes[at]!;
      account.highest += changes[at]!;
    }
    return null;
  }
}
