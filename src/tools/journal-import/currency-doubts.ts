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
const amountName =
  /amount|debit|credit|total|betrag|montant|importe|\b(?:sum|summe|gross|net|brutto|netto|value(?! date))\b/i;
const idName = /\b(?:id|code|no|nr|number|(?<!in )account)\.?$/i;
const rateName = /\b(?:rate|taux|cours|cambio)\b|kurs\b/i;
const exchangeName = /exchange|conversion|\b(?:change|cours|cambio)\b|kurs\b/i;
/** Such a column has a part or a factor of the amount, and so is never the same amount in another currency. */
const partName =
  /\b(?:vat|tax(?:es)?|[ghp]st|mwst|ust|tva|iva|btw|fees?|discount|tip|shipping|quantity|qty|unit price)\b|steuer|%/i;
/** "Total incl. VAT" is no part. */
const wholeName =
  /\b(?:in[ck]l?|ex[ck]?l?|including|excluding|with|without|before|after|net|gross)\b/i;

/** What a column's name says about its figures. Only the values can tell about one that is `unnamed`. */
type Kind = "foreign" | "amount" | "rate" | "part" | "text" | "unnamed";

function kindOf({ name, role = "skip" }: Column<Role>): Kind {
  const words = name.replace(/_|(?<=\p{Ll})(?=\p{Lu}\p{Ll}{2})/gu, " ");
  if (idName.test(words)) return "text";
  const isForeign = foreignName.test(words);
  if (rateName.test(words) && (isForeign || exchangeName.test(words))) return "rate";
  if (isForeign) return "foreign";
  if (partName.test(words) && !wholeName.test(words)) return "part";
  if (amountName.test(words)) return "amount";
  return role === "skip" || role === "tag" ? "unnamed" : "text";
}

interface Watched {
  readonly column: Column<Role>;
  readonly kind: Kind;
  /** For each currency, the first whole number that is not its row's amount, or null while all of them are. */
  readonly wholes: Map<string, Problem | null>;
}

const sizeOf = (units: bigint): bigint => (units < 0n ? -units : units);
const cellOf = ({ cells }: WrittenRow, { at }: Column<Role>): string =>
  String(cells[at] ?? "").trim();

export class CurrencyDoubts {
  /** The first doubt about each currency. */
  private readonly found = new Map<string, Problem>();
  private readonly hasSeveral: boolean;
  private readonly watched: readonly Watched[];
  private readonly parts: readonly Column<Role>[];

  /** @param given - The value of `--currency`. */
  constructor(
    private readonly file: JournalFile,
    private readonly amounts: AmountReader,
    private readonly chart: Pick<Chart, "currencies">,
    private readonly given: string | undefined,
  ) {
    this.hasSeveral = Object.keys(chart.currencies).length > 1;
    this.parts = file.unbooked.filter((column) => kindOf(column) === "part");
    this.watched = file.unbooked
      .filter(({ isChosen }) => !(isChosen && file.by.currency?.isChosen))
      .map((column): Watched => ({ column, kind: kindOf(column), wholes: new Map() }))
      .filter(({ kind }) => kind !== "part" && kind !== "text");
  }

  /** @param column - The amount's. @param text - The amount as it is written. */
  note(row: WrittenRow, column: Column<Role>, text: string, amount: Amount): void {
    if (amount.units === 0n || this.found.has(amount.code)) return;
    const message =
      this.otherAmountIn(row, text, amount) ?? this.contradictionIn(row, column, amount);
    if (message !== undefined)
      this.found.set(amount.code, { line: row.line, code: "currency", message });
  }

  /** @param fresh - The vouchers that would be booked. */
  about(fresh: readonly Voucher[]): Problem[] {
    const has = (voucher: Voucher, code: string): boolean =>
      postingsOf(voucher).some(({ account }) => account.currency.code === code);
    // Whole numbers are amounts after all if they equal every amount in one currency, which is then the firm's.
    const copied = this.watched
      .flatMap(({ wholes }) => ([...wholes.values()].includes(null) ? [...wholes] : []))
      .filter((pair): pair is [string, Problem] => pair[1] !== null);
    return [...new Map([...copied, ...this.found])]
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

  private otherAmountIn(row: WrittenRow, written: string, amount: Amount): string | undefined {
    if (row.currency === "") return undefined;
    const { code, units } = amount;
    // If the currency is the only one of the book, or the user has stated it, a price or a rate proves nothing.
    const isStated = code === this.given || !this.hasSeveral;
    for (const { column, kind, wholes } of this.watched) {
      const text = cellOf(row, column);
      if (!/[1-9]/.test(text) || !isFigureLike(text)) continue;
      if (kind === "rate") {
        if (isStated || /^1(?:[.,]0*)?$/.test(text)) continue;
        return this.doubt(code, `the rate ${shown(text)}`, column);
      }
      const other = this.sizeIn(text, code);
      if (other === sizeOf(units)) {
        if (!wholes.has(code)) wholes.set(code, null);
        continue;
      }
      if (kind === "foreign") return this.doubt(code, shown(text), column);
      if (isStated || this.addsUp(row, other, amount)) continue;
      // A whole number is more likely a quantity or an id, unless the amount has cents that its currency lacks.
      const isAmount =
        kind === "amount" ||
        isMoneyLike(text) ||
        (this.chart.currencies[code] === 0 && /[.,]\d\d(?!\d)/.test(written));
      if (isAmount) return this.doubt(code, shown(text), column);
      if (wholes.get(code)) continue;
      const message = this.doubt(code, shown(text), column);
      wholes.set(code, { line: row.line, code: "currency", message });
    }
    return undefined;
  }

  private sizeIn(text: string, code: string): bigint | undefined {
    return ifReadable(() => sizeOf(this.amounts.read(text, code).units));
  }

  /** A net and a gross amount are in one currency if a tax or a fee is their difference. */
  private addsUp(row: WrittenRow, other: bigint | undefined, { units, code }: Amount): boolean {
    if (other === undefined) return false;
    const difference = sizeOf(sizeOf(units) - other);
    return this.parts.some((column) => this.sizeIn(cellOf(row, column), code) === difference);
  }

  private doubt(code: string, what: string, column: Column<Role>): string {
    const currency = this.file.by.currency!;
    const isSkipped = (column.role ?? "skip") === "skip";
    return `the column ${shown(labelOf(currency))} says ${code}, but that may be the currency of ${what} in the ${isSkipped ? "skipped " : ""}column ${shown(labelOf(column))}; ${advice(currency, isSkipped ? column : undefined)}`;
  }
}

function advice(currency: Column<Role>, skipped?: Column<Role>): string {
  const place = positionOf(currency);
  const skip = skipped === undefined ? "" : `,skip=${positionOf(skipped)}`;
  return `if the amounts to book are all in the firm's currency, give that as --currency and add --columns=skip=${place}${skip}, or if each is in its row's currency, add --columns=currency=${place}${skip}.`;
}
