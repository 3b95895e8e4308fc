/**
 * Reads a statement into rows that raise or lower one account.
 *
 * Invariant: a row with a figure is a payment, is listed as set apart, or is an error.
 */

import { isMoneyLike } from "../../formats/columns/cell-kinds.ts";
import {
  type Column,
  type FileRules,
  looksLikeRow,
  positionOf,
} from "../../formats/columns/column-file.ts";
import { ifReadable } from "../../formats/columns/journal-values.ts";
import { openColumns } from "../../formats/columns/open-columns.ts";
import type { Status } from "../../formats/columns/statuses.ts";
import { withoutGuards } from "../../formats/sheets/text-forms.ts";
import { CellError, type RawRow } from "../../formats/tables/table.ts";
import { byDay, none, referenceKey, type StatementItem, shortened } from "./items.ts";
import { Usage } from "./limits.ts";
import { mentionsInRow } from "./mentions.ts";
import { type Label, RowKinds } from "./row-kinds.ts";
import { type SideAdvice, SideWords } from "./side-words.ts";
import { type Balances, balancesOf, type FileRow, type Stated } from "./statement-balances.ts";
import { chooseColumns, type StatementFile, statementKind } from "./statement-columns.ts";
import { dayText, StatementDates } from "./statement-dates.ts";
import { optionFor, StatementFees } from "./statement-fees.ts";
import { type Account, type FigureRules, StatementFigures } from "./statement-figures.ts";
import type { Role } from "./statement-names.ts";
import { UnusedColumns } from "./unused-columns.ts";

export interface StatementRules extends FileRules, FigureRules {}

/** A row that is no payment of the account. Its texts are as they are written. */
export interface ApartRow {
  line: number;
  kind: "pending" | "failed" | "memo" | "balance" | "total" | "other_currency";
  date: string;
  amount: string;
  memo: string;
}

export interface Statement {
  readonly columns: readonly Column<Role>[];
  /** By day, without those of zero. */
  readonly rows: StatementItem[];
  /** By line. */
  readonly setApart: ApartRow[];
  /** Before the first row, if the file has any balance. */
  readonly opening: bigint | undefined;
  /** Undefined if the file has no figure. */
  readonly code: string | undefined;
  /** Of the first payment, even if that failed. */
  readonly firstDay: number | undefined;
  /** Of the last payment or dated balance. */
  readonly lastDay: number | undefined;
  /** Pending and failed payments, and rows in other currencies than that of the rules. */
  readonly leftOut: number;
  /** No amount has a sign, and the balances, if there are any, fit as well if a column gives the sides. */
  readonly sides: SideAdvice | undefined;
  /** Positive balances fit the amounts only as negative ones. */
  readonly negatesBalances: boolean;
}

const noReference = /^(|-+|0|n\/a|none|null|nonref|notprovided)$/;
const beginsLikeDate = (text: string): boolean => /^(\p{L}{3,9}[-.,]? ?){0,2}\d/u.test(text);

class RowReader {
  private readonly rows: FileRow[] = [];
  /** Pending rows that have a balance. They are payments if the other balances need them. */
  private readonly unsure: FileRow[] = [];
  private readonly stated: Stated[] = [];
  private readonly apart: ApartRow[] = [];
  private firstDay: number | undefined;
  private lastDay: number | undefined;
  private readonly sums = { received: 0n, paid: 0n };
  private readonly by: Partial<Record<Role, Column<Role>>>;
  private readonly dates: StatementDates;
  private readonly figures: StatementFigures;
  private readonly fees: StatementFees;
  private readonly kinds: RowKinds;
  private readonly unused: UnusedColumns;
  private readonly sideWords: SideWords;

  constructor(
    private readonly file: StatementFile,
    private readonly account: Account,
    rules: StatementRules,
    private readonly usage: Usage,
  ) {
    this.by = Object.fromEntries(file.columns.map((column) => [column.role, column]));
    this.dates = new StatementDates(account.chart, rules);
    this.figures = new StatementFigures(file, account, rules);
    this.fees = new StatementFees(file, this.figures);
    this.kinds = new RowKinds(file, rules.statuses);
    this.unused = new UnusedColumns(file, this.figures);
    this.sideWords = new SideWords(file, this.unused.columns);
  }

  /** For all rows before the first `read`, since any of them may show how the others are spelled. */
  observe(row: RawRow): void {
    this.usage.add("rows", 1);
    const date = dayText(this.text(row, "date"));
    this.dates.observe(date);
    this.figures.observe(row, beginsLikeDate(date) || this.file.isDate(date));
    if (this.figures.hasFigure(row) && (this.file.isDate(date) || this.text(row, "status") !== ""))
      this.kinds.observe(row);
  }

  /** @throws {UserError} */
  checkObserved(): void {
    this.kinds.refuseUnknownStatuses();
  }

  /** @throws {CellError} */
  read(row: RawRow): void {
    const { figures } = this;
    const texts = this.file.columns.map((column) => this.file.text(row, column));
    const date = dayText(this.text(row, "date"));
    const hasFigure = figures.hasFigure(row);
    const isDated =
      this.file.isDate(date) || (/^\d/.test(date) && (hasFigure || texts.some(isMoneyLike)));
    const label = this.kinds.labelOf(texts, isDated);
    if (!isDated && (!hasFigure || label === "total" || label === "other"))
      this.readNote(row, texts, label);
    else if (figures.isInOtherCurrency(row)) this.setApart(row, "other_currency");
    else {
      const status = this.kinds.statusOf(row, this.text(row, "memo"));
      if (status === "posted") this.readPosted(row, texts, date, isDated, label);
      else this.readUnposted(row, status, isDated && date);
    }
  }

  /** @throws {UserError} */
  finish(): Statement {
    const { figures, file, firstDay, lastDay } = this;
    // Only now is it certain that no amount has an unknown word for its side.
    figures.refuseHalfSigned();
    if (this.rows.length === 0) figures.refuseUnknownCurrency();
    this.unused.refuse(figures.direction * this.account.sign > 0n);
    const sides = this.sideWords.advice(this.rows.length, (isDebit) => this.fitsSides(isDebit));
    const { rows, opening, sign } = this.settle(sides);
    const counted = new Set(
      rows.length > this.rows.length ? this.unsure.map(({ line }) => line) : [],
    );
    const setApart = this.apart.filter(({ line }) => !counted.has(line));
    return {
      columns: file.columns,
      rows: rows.filter(({ units }) => units !== 0n).sort(byDay),
      setApart,
      opening,
      code: figures.code,
      firstDay,
      lastDay,
      leftOut: setApart.filter(({ kind }) => /pending|failed|currency/.test(kind)).length,
      sides,
      negatesBalances: sign < 0n && figures.direction > 0n && this.hasPositiveBalance(),
    };
  }

  private hasPositiveBalance(): boolean {
    return this.rows.some(({ balance = 0n }) => balance > 0n);
  }

  /** Whether the balances, with the sign that they have in the file, follow if just these lines are debits. */
  private fitsSides(isDebit: (line: number) => boolean): boolean {
    const { direction } = this.figures;
    const debitsRaise = this.account.sign < 0n && this.hasPositiveBalance();
    const rows = this.rows.map((row) =>
      isDebit(row.line) === debitsRaise ? row : { ...row, units: -row.units },
    );
    return this.fees.readings(rows).some((each) => {
      const { faults, sign } = balancesOf(each, this.stated, direction);
      return faults === 0 && sign === direction;
    });
  }

  /** The balances decide what the rows leave open: whether fees are included, and whether pending rows count. */
  private settle(sides: SideAdvice | undefined): Balances & { rows: FileRow[] } {
    const { figures, fees, file, stated } = this;
    const { balance } = this.by;
    const lists = [this.rows];
    if (this.unsure.length > 0)
      lists.push([...this.rows, ...this.unsure].sort((a, b) => a.line - b.line));
    const failures: Balances[] = [];
    for (const list of lists) {
      let fitting: (Balances & { rows: FileRow[] }) | undefined;
      for (const rows of fees.readings(list)) {
        const balances = balancesOf(rows, stated, figures.hasSides ? 1n : figures.direction);
        if (balances.faults > 0) {
          failures.push(balances);
          continue;
        }
        fitting ??= { ...balances, rows };
        // A column that totals the others gives the same amounts as they do.
        const other = fitting.rows.find(({ units }, at) => units !== rows[at]!.units);
        if (other !== undefined) throw fees.doubtError(list, other.line);
      }
      if (fitting !== undefined) return fitting;
    }
    if (sides !== undefined) {
      throw file.error(
        `the balances show that ${sides.column} tells debits from credits; add ${sides.use}.`,
      );
    }
    const { line } = failures.sort((a, b) => a.faults - b.faults)[0]!;
    const isStated = stated.some((each) => each.line === line && !each.isInBalanceColumn);
    const remedy =
      balance === undefined || isStated
        ? "delete this row"
        : `ignore the balances with --columns=skip=${positionOf(balance)}${balance.isChosen ? " in place of balance=" : ""}`;
    const side = figures.isUnsigned
      ? "if a column tells debits from credits, name it with --columns=side=NAME. Otherwise "
      : "";
    const { likelyFees } = this.unused;
    const charges =
      likelyFees.length === 0
        ? ""
        : `if the amounts lack the fees, add ${optionFor("fee", likelyFees)}. Otherwise `;
    throw file.errorAt(
      line,
      null,
      `the balance does not follow from the other rows, so one is missing, changed or out of order; ${side || charges}export the statement again, or ${remedy}.`,
    );
  }

  private readPosted(
    row: RawRow,
    texts: readonly string[],
    date: string,
    isDated: boolean,
    label: Label | undefined,
  ): void {
    const { figures } = this;
    const [units, balance] = [figures.unitsOf(row), figures.figure(row, "balance")];
    const fees = this.fees.read(row);
    if (units === undefined && balance === undefined && fees === undefined) {
      this.readMemo(row, texts);
      return;
    }
    // A balance may stand alone in the first or the last row.
    const isBare = !isDated && !units && texts.filter((text) => text !== "").length === 1;
    if (this.readLabelled(row, isBare ? "running" : label, isDated && date, units, balance)) return;
    const day = this.noteDay(date, units || fees ? "payment" : "balance");
    if (!units && !fees) this.setApart(row, balance === undefined ? "memo" : "balance");
    else this.unused.note(row, (units ?? 0n) + this.fees.keep(row.line, fees));
    if (units && figures.isUnsigned) this.sideWords.note(row);
    if (units) this.sums[units > 0n ? "received" : "paid"] += units;
    this.rows.push(this.itemOf(row, day, units ?? 0n, balance));
  }

  private readUnposted(row: RawRow, status: Exclude<Status, "posted">, date: string | false): void {
    this.setApart(row, status);
    if (!date) return;
    this.noteDay(date, status === "memo" ? "balance" : "payment");
    if (status === "pending") ifReadable(() => this.keepUnsure(row, date));
  }

  /** A row without a date: a heading, a total, or the rest of a memo. @throws {CellError} */
  private readNote(row: RawRow, texts: readonly string[], label: Label | undefined): void {
    const hasMoney = texts.some(isMoneyLike);
    if (label !== undefined) {
      if (hasMoney || this.figures.hasFigure(row))
        this.setApart(row, label === "total" || label === "turnover" ? "total" : "balance");
    } else if (
      (hasMoney && texts.some(this.file.isDate)) ||
      (row.cells.length === 1 && looksLikeRow(texts[0]!, texts.length))
    ) {
      throw new CellError(
        "date",
        "the row has its values in other columns than the rest; correct it, or delete it if it is no payment.",
      );
    } else if (hasMoney) this.setApart(row, "memo");
    else this.kinds.noteHeading(texts);
  }

  /** A dated row without a figure is a message of the bank, if balances can show that it has lost no amount. @throws {CellError} */
  private readMemo(row: RawRow, texts: readonly string[]): void {
    const isCut = row.cells.length <= (this.by.amount ?? this.by.debit)!.at;
    const isStray = ({ at, role }: Column<Role>): boolean =>
      role !== "skip" && role !== "date" && isMoneyLike(texts[at]!);
    const stray = this.file.columns.find(isStray);
    if (isCut || !this.by.balance || this.text(row, "memo") === "" || stray !== undefined) {
      const other = stray
        ? `, or if the amounts are in another column, name it, as in --columns=amount=${positionOf(stray)}`
        : "";
      throw new CellError(
        "amount",
        `the row has no amount; fill it in, or delete the row${other}.`,
      );
    }
    this.setApart(row, "memo");
  }

  /** Returns false if the row is a payment after all. */
  private readLabelled(
    row: RawRow,
    label: Label | undefined,
    date: string | false,
    units: bigint | undefined,
    balance: bigint | undefined,
  ): boolean {
    if (label === undefined) return false;
    if (label === "total" || label === "turnover") {
      const { received, paid } = this.sums;
      const isSum = this.rows.length > 1 && [received, paid, received + paid].includes(units ?? 0n);
      // A shop may be called Total. Its row changes the balance.
      const changesBalance = balance !== undefined && balance !== this.rows.at(-1)?.balance;
      if (label === "total" && (!isSum || changesBalance)) return false;
      this.setApart(row, "total");
      return true;
    }
    // A ledger's first entry has the label of an opening balance, but both an amount and a balance.
    const repeats = label !== "opening" && (units === balance || -(units ?? 0n) === balance);
    if (date && units && balance !== undefined && !repeats) return false;
    this.setApart(row, "balance");
    if (label === "other") return true;
    if (date && label !== "opening") this.noteDay(date, "balance");
    const isInBalanceColumn = balance !== undefined;
    this.stated.push({ line: row.line, label, figure: balance ?? units ?? 0n, isInBalanceColumn });
    return true;
  }

  private keepUnsure(row: RawRow, date: string): void {
    const { figures } = this;
    if (!/\d/.test(this.text(row, "balance"))) return;
    const [units, balance] = [figures.unitsOf(row), figures.figure(row, "balance")];
    this.fees.keep(row.line, this.fees.read(row));
    this.unsure.push(this.itemOf(row, this.dates.dayOf(date), units ?? 0n, balance));
  }

  private itemOf(row: RawRow, day: number, units: bigint, balance: bigint | undefined): FileRow {
    const memo = shortened(withoutGuards(this.text(row, "memo")));
    const written = [this.text(row, "reference"), this.text(row, "id")].map((text) =>
      shortened(withoutGuards(text)),
    );
    const references = written.map(referenceKey).filter((key) => !noReference.test(key));
    const item = {
      line: row.line,
      day,
      units,
      balance,
      memo,
      reference: written[0] || written[1]!,
      // `filter` leaves room to grow.
      references: references.length === 0 ? none : references.slice(),
      mentions: mentionsInRow(this.file.columns, row.cells),
    };
    this.usage.addTexts(item);
    return item;
  }

  private setApart(row: RawRow, kind: ApartRow["kind"]): void {
    const cells = (row.cells as string[]).map((cell) => cell.trim());
    const written = this.text(row, "date");
    const date = /^\d/.test(written) || this.file.isDate(written) ? dayText(written) : "";
    const amount = shortened(this.figures.written(row) || (cells.find(isMoneyLike) ?? ""));
    const memo = shortened(
      withoutGuards(this.text(row, "memo")) || (cells.find((cell) => /\p{L}{3}/u.test(cell)) ?? ""),
    );
    this.usage.add("characters in memos and references", date.length + amount.length + memo.length);
    this.apart.push({ line: row.line, kind, date, amount, memo });
  }

  /** Reads a date that the statement covers. */
  private noteDay(date: string, of: "payment" | "balance"): number {
    const day = this.dates.dayOf(date);
    // An opening balance often has the date of the day before.
    if (of === "payment") this.firstDay = Math.min(day, this.firstDay ?? day);
    this.lastDay = Math.max(day, this.lastDay ?? day);
    return day;
  }

  private text(row: RawRow, role: Role): string {
    return this.file.text(row, this.by[role]);
  }
}

async function eachRow(file: StatementFile, use: (row: RawRow) => void): Promise<void> {
  for await (const { rows } of file.pages()) {
    for (const row of rows) {
      try {
        use(row);
      } catch (error) {
        throw error instanceof CellError
          ? file.errorAt(row.line, error.column, error.message)
          : error;
      }
    }
  }
}

/** @throws {UserError} */
export async function readStatement(
  path: string,
  account: Account,
  rules: StatementRules,
): Promise<Statement> {
  const file = openColumns(path, statementKind, rules);
  file.words.refuseUnknownCurrencies(account.chart.currencies);
  chooseColumns(file, rules.currency ?? account.usual);
  const reader = new RowReader(file, account, rules, new Usage(`'${path}'`, "divide it by date"));
  await eachRow(file, (row) => reader.observe(row));
  reader.checkObserved();
  await eachRow(file, (row) => reader.read(row));
  return reader.finish();
}
