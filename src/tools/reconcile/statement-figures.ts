/**
 * Reads the amount, the fees and the balance of a statement's rows.
 *
 * Invariant: the direction of an amount comes from the file and the options. It is never inferred from the books, which
 * may be the side that is wrong.
 */

import {
  bankSideIn,
  bankSideOf,
  isCurrencyLike,
  isNegative,
  type Side,
} from "../../formats/columns/cell-kinds.ts";
import { type Column, labelOf, positionOf } from "../../formats/columns/column-file.ts";
import { AmountReader, ifReadable, type ValueRules } from "../../formats/columns/journal-values.ts";
import { unknownSideError, wordsOption } from "../../formats/columns/words.ts";
import { CellError, type RawRow, shown } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { shortened } from "./items.ts";
import { type StatementFile, statementKind } from "./statement-columns.ts";
import type { Role } from "./statement-names.ts";

export interface FigureRules extends Omit<ValueRules, "positive"> {
  /** Reads every amount the other way round. */
  readonly invert?: boolean | undefined;
}

export interface Account {
  readonly chart: Chart;
  /** 1 if a debit raises it. */
  readonly sign: bigint;
  /** Its only currency. */
  readonly usual: string | undefined;
}

const sideMark =
  /^(?:([dc]r|db)\.? ?(?=[\d\p{Sc}])(.*)|(.*[\d\p{Sc}]) ?\(?([dcsh]|[dc]r|db|od)\.?\)?)$/iu;
const noFigure = /^(?:--+|n\/?a|null|none)$/i;

/** How many figures have no minus, and how many have one. */
type Signs = [positive: number, negative: number];

/** The signs that some fees are written with. */
class FeeSigns {
  /** Their sum on money received, and on all rows. */
  received = 0;
  all = 0;

  add(sign: number, isReceived: boolean): void {
    this.all += sign;
    if (isReceived) this.received += sign;
  }
}

export class StatementFigures {
  /** Undefined until a figure is read. */
  code: string | undefined;
  /** What a positive amount, or a credit of the bank, does to the account. */
  readonly direction: bigint;
  /** Otherwise the sign of an amount gives its side. */
  readonly hasSides: boolean;
  private readonly amounts: AmountReader;
  private readonly by: Partial<Record<Role, Column<Role>>>;
  private readonly signs: Record<Side | "unsided", Signs> = {
    debit: [0, 0],
    credit: [0, 0],
    unsided: [0, 0],
  };
  /** The columns with figures, beginning with the amount. */
  private readonly columns: readonly (readonly [Role, Column<Role>])[];
  private readonly feeSigns: ReadonlyMap<Column<Role>, FeeSigns>;
  private readonly namedFeeSigns = new FeeSigns();
  private markedCredits = 0;
  /** The first word, such as `RMB`, that set a row apart although it is no known currency. */
  private unknownCurrency: string | undefined;
  /** The answers of `isForeign`, since a refused currency costs an exception. */
  private readonly foreign = new Map<string, boolean>();

  constructor(
    private readonly file: StatementFile,
    private readonly account: Account,
    private readonly rules: FigureRules,
  ) {
    this.by = Object.fromEntries(file.columns.map((column) => [column.role, column]));
    this.columns = statementKind.figures.flatMap((role) =>
      file.columnsOf(role).map((column) => [role, column] as const),
    );
    this.feeSigns = new Map(file.columnsOf("fee").map((column) => [column, new FeeSigns()]));
    this.code = rules.currency;
    this.hasSides = this.by.amount === undefined || this.by.side !== undefined;
    this.direction = (rules.invert ? -1n : 1n) * (this.hasSides ? account.sign : 1n);
    this.amounts = new AmountReader(account.chart, {
      ...rules,
      currency: rules.currency ?? account.usual,
      positive: account.sign > 0n ? "credit" : "debit",
    });
  }

  hasFigure(row: RawRow): boolean {
    return this.columns.some(([role, column]) => this.figureText(row, role, column) !== "");
  }

  /** For all rows before the first is read, since any of them may show how the others are spelled. */
  observe(row: RawRow, isDated: boolean): void {
    for (const [role, column] of this.columns) {
      const text = this.figureText(row, role, column);
      if (text === "") continue;
      this.amounts.observe(text, this.currencyOf(row, role, column));
      if (!isDated || role === "balance" || !/[1-9]/.test(text)) continue;
      if (role === "fee") {
        const [sign, isReceived] = [
          isNegative(text) ? -1 : 1,
          !isNegative(this.text(row, "amount")),
        ];
        this.feeSigns.get(column)!.add(sign, isReceived);
        if (column.isChosen) this.namedFeeSigns.add(sign, isReceived);
        continue;
      }
      this.signs[this.sideOf(row, role) ?? "unsided"][isNegative(text) ? 1 : 0] += 1;
      if (text.includes("+") || (this.account.sign > 0n && text.endsWith(" CR")))
        this.markedCredits += 1;
    }
  }

  /** Some credit cards mark only their credits, so that every amount would be read as one. @throws {UserError} */
  refuseHalfSigned(): void {
    if (this.file.words.has("")) return;
    if (!this.isUnsigned || [0, this.signs.unsided[0]].includes(this.markedCredits)) return;
    throw this.file.error(
      "some amounts are marked as credits, but none as a debit; add --words=debit= if those without a mark are debits, or else --words=credit= for credits.",
      "amount",
    );
  }

  /** Without the fees. @throws {CellError} */
  unitsOf(row: RawRow): bigint | undefined {
    const amount = this.figure(row, "amount");
    if (!this.hasSides || amount === 0n) return amount && this.direction * amount;
    if (amount !== undefined) return this.direction * this.signOf(this.sideIn(row)) * amount;
    const [debit, credit] = [this.figure(row, "debit"), this.figure(row, "credit")];
    if ((debit ?? credit) === undefined) return undefined;
    const sum = this.signOf("credit") * (credit ?? 0n) + this.signOf("debit") * (debit ?? 0n);
    return this.direction * sum;
  }

  /**
   * What a fee adds to the row. Providers write fees with either sign, and their refunds with the other. So the sign
   * that is usual in a column marks its charges. If a named column has both equally often, all named ones decide.
   * @throws {CellError}
   */
  feeOf(row: RawRow, column: Column<Role>): bigint {
    const own = this.feeSigns.get(column)!;
    const { received, all } = own.all === 0 && column.isChosen ? this.namedFeeSigns : own;
    const fee = this.figure(row, "fee", column) ?? 0n;
    return this.direction * ((received || all) < 0 ? fee : -fee);
  }

  /** @throws {CellError} */
  figure(row: RawRow, role: Role, column = this.by[role]): bigint | undefined {
    const text = this.figureText(row, role, column);
    if (text === "") return undefined;
    const currency = this.currencyOf(row, role, column);
    const wanted = this.code ?? this.account.usual;
    if (wanted !== undefined && currency !== column!.unit && this.isForeign(currency, wanted))
      throw this.mixedError(role, text, currency, wanted);
    try {
      const { units, code } = this.amounts.read(text, currency);
      this.code ??= code;
      if (code === this.code) return units;
      throw this.mixedError(role, text, code, this.code);
    } catch (error) {
      const name = role === "fee" && this.feeSigns.size > 1 ? shown(labelOf(column!)) : role;
      if (!(error instanceof CellError)) throw error;
      if (role !== "fee" || column!.isChosen) throw new CellError(name, error.message);
      const skip = `, or ignore the column with --columns=skip=${positionOf(column!)}.`;
      throw new CellError(name, error.message.replace(/\.?$/, skip));
    }
  }

  /** A figure of any column, in the statement's currency. @throws {CellError} */
  readOther(text: string): bigint {
    return this.amounts.read(text, this.code ?? "").units;
  }

  /** Whether the text is a currency, and does not mean the wanted one. */
  isForeign(text: string, wanted = this.code ?? ""): boolean {
    if (text === "" || text === wanted) return false;
    const id = `${text}\n${wanted}`;
    let isForeign = this.foreign.get(id);
    if (isForeign === undefined) {
      if (!/^[a-z]{3}$/i.test(text) && !isCurrencyLike(text) && !this.isInChart(text)) return false;
      isForeign =
        text.toUpperCase() !== wanted && !ifReadable(() => this.amounts.codeOf(text, wanted));
      this.foreign.set(id, isForeign);
    }
    return isForeign;
  }

  /** No amount has a minus, and no column gives the sides. */
  get isUnsigned(): boolean {
    return !this.hasSides && this.signs.unsided[1] === 0;
  }

  /** Whether the file says which currency the row's amount has. */
  statesCurrency(row: RawRow): boolean {
    const role = this.by.amount ? "amount" : "debit";
    return this.currencyOf(row, role) !== "" || /[\p{Sc}]|\p{L}{3}/u.test(this.written(row));
  }

  isInOtherCurrency(row: RawRow): boolean {
    const role = this.by.amount ? "amount" : "debit";
    const [wanted, written] = [this.rules.currency, this.currencyOf(row, role)];
    if (wanted === undefined || written === this.by[role]!.unit || !this.isForeign(written, wanted))
      return false;
    const isStated = this.file.words.has(this.file.text(row, this.by.currency));
    if (!isStated && !isCurrencyLike(written) && !this.isInChart(written))
      this.unknownCurrency ??= written;
    return true;
  }

  /** For a statement without a payment. @throws {UserError} */
  refuseUnknownCurrency(): void {
    const [wanted, word] = [this.rules.currency, this.unknownCurrency];
    if (wanted === undefined || word === undefined) return;
    throw this.file.error(
      `no payment is in ${wanted}; add ${wordsOption(wanted, word)} if ${shown(word)} means that, or ${wordsOption(word, word)} if it is another currency.`,
      "currency",
    );
  }

  /** The row's first figure that is not zero, as it is written. */
  written(row: RawRow): string {
    const texts = this.columns.map(([, column]) => this.file.text(row, column));
    return texts.find((text) => /[1-9]/.test(text)) ?? texts.find((text) => text !== "") ?? "";
  }

  isInChart(currency: string): boolean {
    const { currencies } = this.account.chart;
    return Object.hasOwn(currencies, currency) || Object.hasOwn(currencies, currency.toUpperCase());
  }

  private mixedError(role: Role, text: string, code: string, wanted: string): CellError {
    const { currency } = this.by;
    const advice =
      currency === undefined
        ? "with a currency column and --currency"
        : `as with --currency=${wanted}, or if the bank has converted all amounts, add --columns=skip=${positionOf(currency)}`;
    const same =
      isCurrencyLike(code) || this.isInChart(code)
        ? ""
        : `add ${wordsOption(wanted, code)} if they are the same, or `;
    return new CellError(
      role,
      `${shown(text)} is in ${code}, not ${wanted}; ${same}reconcile one currency at a time, ${advice}.`,
    );
  }

  /**
   * Some banks put a minus before every debit, and some cards before every credit. Among figures of the other sign, it
   * marks a correction.
   */
  private signOf(side: Side): bigint {
    const { debit, credit } = this.signs;
    const hasNegativeDebits = debit[1] > debit[0];
    if (side === "debit") return hasNegativeDebits ? 1n : -1n;
    return credit[0] === 0 && credit[1] > 0 && !hasNegativeDebits ? -1n : 1n;
  }

  /** A column that the user has named may mark only one side. @throws {CellError} */
  private sideIn(row: RawRow): Side {
    const text = this.text(row, "side");
    const side = bankSideIn(text);
    if (side !== undefined) return side;
    const unused = (["debit", "credit"] as const).filter((each) => !this.signs[each].some(Boolean));
    if (text === "" && this.by.side!.isChosen && unused.length === 1) return unused[0]!;
    throw unknownSideError(text);
  }

  private sideOf(row: RawRow, role: Role): Side | undefined {
    if (role === "debit" || role === "credit") return role;
    return role === "amount" && this.by.side ? bankSideIn(this.text(row, "side")) : undefined;
  }

  /** Spells a side as the reader of amounts knows it. In a column of debits, the end of `5.00 DR` is no second sign. */
  private figureText(row: RawRow, role: Role, column: Column<Role> | undefined): string {
    const text = this.text(row, role, column);
    if (!/[^\d.,]{2}|\p{L}/u.test(text)) return text;
    if (role !== "amount" && noFigure.test(text)) return "";
    const [, before, rest, figure = rest, mark = before] = sideMark.exec(shortened(text)) ?? [];
    if (mark === undefined || this.isInChart(mark)) return text;
    const side = bankSideOf(mark) ?? "debit";
    return side === this.sideOf(row, role)
      ? figure!
      : `${figure} ${side === "debit" ? "DR" : "CR"}`;
  }

  private currencyOf(row: RawRow, role: Role, column = this.by[role]): string {
    // Beside `Amount (EUR)`, a currency column tells what a card was charged in, unless the user says otherwise.
    const { unit } = column!;
    if (unit !== "" && !this.by.currency?.isChosen) return unit;
    return shortened(this.text(row, "currency")) || unit;
  }

  /** With the user's words translated. */
  private text(row: RawRow, role: Role, column = this.by[role]): string {
    const { words } = this.file;
    if (role === "side") return words.inSide(this.file.text(row, column));
    if (role === "currency") return words.of(this.file.text(row, column));
    const text = this.file.figure(row, column);
    if (role !== "amount" || this.hasSides || !words.hasSigns || sideMark.test(shortened(text)))
      return text;
    const sided = words.inSigned(text);
    // Beside amounts without a mark, a plus marks a credit.
    return sided === text && text.includes("+") && words.has("") ? `${text} CR` : sided;
  }
}
