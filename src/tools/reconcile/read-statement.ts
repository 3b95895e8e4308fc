/**
 * Reads a statement into rows that raise or lower one account.
 *
 * Invariants: a row with a figure is a payment, a balance, a labelled total, counted as left out, or an error. The
 * direction of the amounts is never inferred from the books, which may be the side that is wrong.
 */

import { withoutGuards } from "../../formats/sheets/text-forms.ts";
import { CellError, type RawRow, shown } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { type Column, type FileRules, openColumns } from "../journal-import/column-file.ts";
import { AmountReader, dateReader, type ValueRules } from "../journal-import/journal-values.ts";
import { byDay, dayNumber, none, referenceKey, type StatementItem, shortened } from "./items.ts";
import { Usage } from "./limits.ts";
import { mentionsInRow } from "./mentions.ts";
import { type FileRow, openingOf, type Stated } from "./statement-balances.ts";
import {
  chooseAmountColumns,
  type Role,
  type StatementFile,
  statementKind,
} from "./statement-columns.ts";

export interface StatementRules extends FileRules, Omit<ValueRules, "positive"> {
  /** Reads every amount the other way round. */
  readonly invert?: boolean | undefined;
}

export interface Statement {
  readonly columns: readonly Column<Role>[];
  /** By day, without those of zero. */
  readonly rows: StatementItem[];
  /** Before the first row, if the file has any balance. */
  readonly opening: bigint | undefined;
  /** Undefined if the file has no figure. */
  readonly code: string | undefined;
  /** Of the first payment, even if that failed. */
  readonly firstDay: number | undefined;
  /** Of the last payment or dated balance. */
  readonly lastDay: number | undefined;
  /** Failed payments, and rows in other currencies than that of the rules. */
  readonly leftOut: number;
}

interface Account {
  readonly chart: Chart;
  /** 1 if a debit raises it. */
  readonly sign: bigint;
  /** Its only currency. */
  readonly usual: string | undefined;
}

const labels = {
  opening:
    /^((opening|beginning|starting|previous) balance|(balance )?brought forward|anfangssaldo)( as of .*|:)?$/i,
  closing: /^((closing|ending) balance|(balance )?carried forward|endsaldo)( as of .*|:)?$/i,
  total: /^((sub|grand )?totals?|sum|summe|gesamt)( (for|of) .*| debits| credits| amount)?:?$/i,
};
const debitWord = /^(d|dr|db|dbit|debit|s|soll|af|out)\.?$/i;
const creditWord = /^(c|cr|crdt|credit|h|haben|bij|in)\.?$/i;
/** A payment that was refunded or reversed did move money, and another row takes it back. */
const failedWord = /^(failed|declined|denied|rejected|cancell?ed|reverted|void(ed)?)$/i;
const sideEnds = { debit: /(?: |(?<=\d))dr\.?$/i, credit: /(?: |(?<=\d))cr\.?$/i };
const noReference = /^(|-+|0|n\/a|none|null|nonref|notprovided)$/;

class RowReader {
  readonly rows: FileRow[] = [];
  readonly stated: Stated[] = [];
  code: string | undefined;
  firstDay: number | undefined;
  lastDay: number | undefined;
  leftOut = 0;
  /** What a positive amount, or a credit of the bank, does to the account. */
  readonly direction: bigint;
  private readonly amounts: AmountReader;
  private readonly columns: Partial<Record<Role, Column<Role>>>;
  private readonly dates = new Set<string>();
  private readDate: ((text: string) => string) | undefined;
  private hasPositiveDebit = false;

  constructor(
    private readonly file: StatementFile,
    private readonly account: Account,
    private readonly rules: StatementRules,
    private readonly usage: Usage,
  ) {
    chooseAmountColumns(file, (role) => this.isChosen(role));
    this.columns = Object.fromEntries(file.columns.map((column) => [column.role, column]));
    this.code = rules.currency;
    const hasSides = this.columns.amount === undefined || this.columns.side !== undefined;
    this.direction = (rules.invert ? -1n : 1n) * (hasSides ? account.sign : 1n);
    const positive = account.sign > 0n ? "credit" : "debit";
    this.amounts = new AmountReader(account.chart, {
      ...rules,
      currency: rules.currency ?? account.usual,
      positive,
    });
  }

  /** For all rows before the first `read`, since any of them may show how the others are spelled. */
  observe(row: RawRow): void {
    this.usage.add("rows", 1);
    this.dates.add(this.dateOf(row));
    for (const role of statementKind.figures) {
      const text = this.figureText(row, role);
      if (text === "") continue;
      this.amounts.observe(text, this.currencyOf(row, role));
      if (this.sideOf(row, role) === "debit" && /[1-9]/.test(text) && !/[-−–(]/.test(text))
        this.hasPositiveDebit = true;
    }
  }

  /** @throws {CellError} */
  read(row: RawRow): void {
    const { line } = row;
    const has = (role: Role): boolean => this.text(row, role) !== "";
    const date = this.dateOf(row);
    const isDated = /^(\p{L}{3,9}[.,]? ){0,2}\d/u.test(date) && !labels.total.test(date);
    // A footer has no figures.
    if (!isDated && !statementKind.figures.some(has)) return;
    const memo = shortened(withoutGuards(this.text(row, "memo")));
    const texts = isDated ? [memo] : (row.cells as string[]).map((cell) => cell.trim());
    const label = (["opening", "closing", "total"] as const).find((name) =>
      texts.some((text) => labels[name].test(text)),
    );
    if (label === "total" && !isDated) return;
    if (this.isInOtherCurrency(row) || failedWord.test(this.text(row, "status"))) {
      if (isDated && !this.isInOtherCurrency(row)) this.noteDay(date, "payment");
      this.leftOut += 1;
      return;
    }
    const [units, balance] = [this.unitsOf(row), this.figure(row, "balance")];
    if (units === undefined && balance === undefined)
      throw new CellError("amount", "the row has no amount; fill it in, or delete the row.");
    // A ledger's first entry has the same label, but both an amount and a balance.
    if (
      (label === "opening" || label === "closing") &&
      (!isDated || !units || balance === undefined)
    ) {
      if (label === "closing" && isDated) this.noteDay(date, "balance");
      this.stated.push({
        line,
        end: label,
        units: balance ?? units!,
        isInBalanceColumn: balance !== undefined,
      });
      return;
    }
    const written = [this.text(row, "reference"), this.text(row, "id")].map((text) =>
      shortened(withoutGuards(text)),
    );
    const references = written.map(referenceKey).filter((key) => !noReference.test(key));
    this.rows.push({
      line,
      day: this.noteDay(date, units ? "payment" : "balance"),
      units: units ?? 0n,
      balance,
      memo,
      reference: written[0] || written[1]!,
      // `filter` leaves room to grow.
      references: references.length === 0 ? none : references.slice(),
      mentions: mentionsInRow(this.file.columns, row.cells),
    });
    this.usage.addTexts(this.rows.at(-1)!);
  }

  /** Reads a date that the statement covers. */
  private noteDay(date: string, of: "payment" | "balance"): number {
    if (!this.dates.has(date))
      throw new CellError("date", "the file has changed meanwhile; repeat the command.");
    this.readDate ??= dateReader(this.dates, this.account.chart, this.rules);
    const day = dayNumber(this.readDate(date));
    // An opening balance often has the date of the day before.
    if (of === "payment") this.firstDay = Math.min(day, this.firstDay ?? day);
    this.lastDay = Math.max(day, this.lastDay ?? day);
    return day;
  }

  /** A provider cuts its days in its own zone, so the day counts as it is written, whatever the time. */
  private dateOf(row: RawRow): string {
    return shortened(this.text(row, "date")).replace(/^([-/.\d]{6,10})(?:T|,? )\d\d?:\d\d.*/, "$1");
  }

  private unitsOf(row: RawRow): bigint | undefined {
    let units = this.figure(row, "amount");
    const [debit, credit] = [this.figure(row, "debit"), this.figure(row, "credit")];
    if ((debit ?? credit) !== undefined) {
      // Some banks put a minus before every debit. Among positive ones, it marks a correction.
      units = (credit ?? 0n) + (this.hasPositiveDebit ? -1n : 1n) * (debit ?? 0n);
    } else if (units && this.columns.side !== undefined) {
      const side = this.text(row, "side");
      if (debitWord.test(side)) units = this.hasPositiveDebit ? -units : units;
      else if (!creditWord.test(side))
        throw new CellError("side", `${shown(side)} is neither debit nor credit; write D or C.`);
    }
    const fee = this.figure(row, "fee");
    if (!fee) return units && this.direction * units;
    if (this.isChosen("fee")) return this.direction * ((units ?? 0n) - fee);
    const place = `#${this.columns.fee!.at + 1}`;
    throw new CellError(
      "fee",
      `the amount may or may not include the fee; subtract it with --columns=fee=${place}, or ignore it with --columns=skip=${place}.`,
    );
  }

  private isInOtherCurrency(row: RawRow): boolean {
    if ((this.columns.amount ?? this.columns.debit)!.unit !== "") return false;
    const [wanted, written] = [this.rules.currency, this.text(row, "currency")];
    return (
      wanted !== undefined &&
      /^[a-z]{3}$/i.test(written) &&
      written.toUpperCase() !== wanted.toUpperCase()
    );
  }

  private sideOf(row: RawRow, role: Role): "debit" | "credit" | undefined {
    if (role === "debit" || role === "credit") return role;
    if (role !== "amount" || this.columns.side === undefined) return undefined;
    return debitWord.test(this.text(row, "side")) ? "debit" : "credit";
  }

  /** In a column of debits, the end of `5.00 DR` is no second sign. */
  private figureText(row: RawRow, role: Role): string {
    const [text, side] = [this.text(row, role), this.sideOf(row, role)];
    const isCurrency = Object.hasOwn(this.account.chart.currencies, text.slice(-2));
    return side === undefined || isCurrency ? text : text.replace(sideEnds[side], "");
  }

  private figure(row: RawRow, role: Role): bigint | undefined {
    const text = this.figureText(row, role);
    if (text === "") return undefined;
    try {
      const { units, code } = this.amounts.read(text, this.currencyOf(row, role));
      this.code ??= code;
      if (code === this.code) return units;
      throw new CellError(
        role,
        `${shown(text)} is in ${code}, not ${this.code}; reconcile one currency at a time, with a currency column and --currency.`,
      );
    } catch (error) {
      throw error instanceof CellError ? new CellError(role, error.message) : error;
    }
  }

  private currencyOf(row: RawRow, role: Role): string {
    // Beside `Amount (EUR)`, a currency column tells what a card was charged in.
    return this.columns[role]!.unit || shortened(this.text(row, "currency"));
  }

  private text(row: RawRow, role: Role): string {
    return this.file.text(row, this.columns[role]);
  }

  private isChosen(role: Role): boolean {
    return new RegExp(`(^|,) ?${role} ?=`).test(this.rules.columns?.join() ?? "");
  }
}

/** @throws {UserError} */
export async function readStatement(
  path: string,
  account: Account,
  rules: StatementRules,
): Promise<Statement> {
  const file = openColumns(path, statementKind, rules);
  const reader = new RowReader(file, account, rules, new Usage(`'${path}'`, "divide it by date"));
  for (const step of ["observe", "read"] as const) {
    for await (const { rows } of file.pages()) {
      for (const row of rows) {
        try {
          reader[step](row);
        } catch (error) {
          throw error instanceof CellError
            ? file.errorAt(row.line, error.column, error.message)
            : error;
        }
      }
    }
  }
  const { rows, stated, code, firstDay, lastDay, leftOut, direction } = reader;
  const isSigned = file.column("amount") !== undefined && file.column("side") === undefined;
  const opening = openingOf(file, rows, stated, isSigned ? direction : 1n);
  return {
    columns: file.columns,
    rows: rows.filter(({ units }) => units !== 0n).sort(byDay),
    opening,
    code,
    firstDay,
    lastDay,
    leftOut,
  };
}
