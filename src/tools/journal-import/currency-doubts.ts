/**
 * Finds the currencies whose amounts may be in another one. Some programs write debit and credit in the firm's currency,
 * and beside them the currency and the amount of the invoice. Such a file balances, so no other check would notice.
 *
 * Invariant: a doubt stops only an import that would book something new in that currency.
 */
import { isFigureLike, isMoneyLike } from "../../formats/columns/cell-kinds.ts";
import { type Column, labelOf, positionOf } from "../../formats/columns/column-file.ts";
import {
  type Amount,
  type AmountReader,
  ifReadable,
} from "../../formats/columns/journal-values.ts";
import { shown } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { Role } from "./column-names.ts";
import type { JournalFile, WrittenRow } from "./journal-file.ts";
import { type Problem, postingsOf, type Voucher } from "./voucher.ts";

const foreignName = /currenc|foreign|devise|divisa|moneda|währung|\b(?:fc|fcy|fx|fw)\b/i;
/** Under another name, a whole number is more likely a quantity or an id. */
const amountName = /amount|debit|credit|betrag|montant|importe/i;

export class CurrencyDoubts {
  /** The first doubt about each currency. */
  private readonly found = new Map<string, Problem>();
  private readonly hasSeveral: boolean;

  /** @param given - The value of `--currency`. */
  constructor(
    private readonly file: JournalFile,
    private readonly amounts: AmountReader,
    chart: Pick<Chart, "currencies">,
    private readonly given: string | undefined,
  ) {
    this.hasSeveral = Object.keys(chart.currencies).length > 1;
  }

  /** @param column - The amount's. */
  note(row: WrittenRow, column: Column<Role>, amount: Amount): void {
    if (amount.units === 0n || this.found.has(amount.code)) return;
    const message = this.otherAmountIn(row, amount) ?? this.contradictionIn(row, column, amount);
    if (message !== undefined)
      this.found.set(amount.code, { line: row.line, code: "currency", message });
  }

  /** @param fresh - The vouchers that would be booked. */
  about(fresh: readonly Voucher[]): Problem[] {
    const has = (voucher: Voucher, code: string): boolean =>
      postingsOf(voucher).some(({ account }) => account.currency.code === code);
    return [...this.found]
      .filter(([code]) => fresh.some((voucher) => has(voucher, code)))
      .map(([, problem]) => problem);
  }

  private contradictionIn(
    row: WrittenRow,
    own: Column<Role>,
    { code }: Amount,
  ): string | undefined {
    const { given } = this;
    const { currency, group } = this.file.by;
    if (given === undefined || given === code) return undefined;
    const start = (column: Column<Role>): string =>
      `--currency says ${given}, but the column ${shown(labelOf(column))} says ${code}`;
    // In hledger's files, the commodity is always that of the amount, and `--currency` explains a symbol.
    if (row.currency !== "")
      return currency!.isChosen || group ? undefined : `${start(currency!)}; ${advice(currency!)}`;
    if (own.unit === "") return undefined;
    return `${start(own)}; leave out --currency, or correct the column's name.`;
  }

  private otherAmountIn(row: WrittenRow, { units, code }: Amount): string | undefined {
    if (row.currency === "") return undefined;
    const currency = this.file.by.currency!;
    for (const column of this.file.leftOut) {
      if (column.isChosen && currency.isChosen) continue;
      const isForeign = foreignName.test(column.name);
      // If the currency is the only one of the book, or the user has stated it, a tax or a price proves nothing.
      if (!isForeign && (code === this.given || !this.hasSeveral)) continue;
      const text = String(row.cells[column.at] ?? "").trim();
      const isAmount = isForeign || amountName.test(column.name) ? isFigureLike : isMoneyLike;
      if (!/[1-9]/.test(text) || !isAmount(text)) continue;
      const other = ifReadable(() => this.amounts.read(text, code).units);
      if (other === units || other === -units) continue;
      return `the column ${shown(labelOf(currency))} says ${code}, but that may be the currency of ${shown(text)} in the skipped column ${shown(labelOf(column))}; ${advice(currency, column)}`;
    }
    return undefined;
  }
}

function advice(currency: Column<Role>, skipped?: Column<Role>): string {
  const place = positionOf(currency);
  const skip = skipped === undefined ? "" : `,skip=${positionOf(skipped)}`;
  return `if the amounts to book are all in the firm's currency, give that as --currency and add --columns=skip=${place}${skip}, or if each is in its row's currency, add --columns=currency=${place}${skip}.`;
}
