/**
 * The charges that a statement has in columns of their own, such as a fee and a withheld tax.
 *
 * Invariant: a column is subtracted only if the user has named it, or if the balances follow only with it.
 */
import { type Column, labelOf, positionOf } from "../../formats/columns/column-file.ts";
import { type RawRow, shown } from "../../formats/tables/table.ts";
import type { FileRow } from "./statement-balances.ts";
import type { StatementFile } from "./statement-columns.ts";
import type { StatementFigures } from "./statement-figures.ts";
import type { Role } from "./statement-names.ts";

/** Each costs memory for every row. */
const columnsMax = 12;
/** Each column in doubt doubles the readings. Of more, only all and none are tried. */
const combinedMax = 4;

export const optionFor = (role: Role | "skip", columns: readonly Column<Role>[]): string =>
  `--columns=${columns.map((column) => `${role}=${positionOf(column)}`).join(",")}`;

export class StatementFees {
  /** For each column: what it would add to a row, by line. */
  private readonly fees: ReadonlyMap<Column<Role>, Map<number, bigint>>;

  /** @throws {UserError} */
  constructor(
    private readonly file: StatementFile,
    private readonly figures: StatementFigures,
  ) {
    const columns = file.columnsOf("fee");
    if (columns.length > columnsMax)
      throw file.error(
        `more than ${columnsMax} columns have fees; add some of them up, or skip them.`,
      );
    this.fees = new Map(columns.map((column) => [column, new Map()]));
  }

  /** Undefined if the row has no fee. @throws {CellError} */
  read(row: RawRow): bigint[] | undefined {
    if (this.fees.size === 0) return undefined;
    const fees = [...this.fees.keys()].map((column) => this.figures.feeOf(row, column));
    return fees.some(Boolean) ? fees : undefined;
  }

  /** @returns What the columns that the user has named add to the row. */
  keep(line: number, fees: readonly bigint[] | undefined): bigint {
    let named = 0n;
    if (fees === undefined) return named;
    for (const [at, [{ isChosen }, byLine]] of [...this.fees].entries()) {
      if (fees[at] !== 0n) byLine.set(line, fees[at]!);
      if (isChosen) named += fees[at]!;
    }
    return named;
  }

  /** The rows with each choice of columns that may have to be subtracted. They are made one at a time, to save memory. */
  *readings(rows: FileRow[]): Generator<FileRow[]> {
    const named = [...this.fees.keys()].filter(({ isChosen }) => isChosen);
    const open = this.inDoubt(rows);
    const choices =
      open.length > combinedMax
        ? [[], open]
        : Array.from({ length: 2 ** open.length }, (_, bits) =>
            open.filter((_, at) => (bits >> at) & 1),
          );
    for (const choice of choices) {
      const used = [...named, ...choice].map((column) => this.fees.get(column)!);
      yield rows.map((row) => {
        const fee = used.reduce((sum, byLine) => sum + (byLine.get(row.line) ?? 0n), 0n);
        return fee === 0n ? row : { ...row, units: row.units + fee };
      });
    }
  }

  /** For two readings that both fit, and differ in this line. */
  doubtError(rows: readonly FileRow[], line: number): Error {
    const open = this.inDoubt(rows);
    const [subtract, skip] = [optionFor("fee", open), optionFor("skip", open)];
    const names = open.map((column) => shown(labelOf(column))).join(", ");
    return this.file.errorAt(
      line,
      "fee",
      open.length === 1
        ? `the amount may or may not include the fee; subtract it with ${subtract}, or ignore it with ${skip}.`
        : `the amounts may or may not include ${names}; subtract them with ${subtract}, or write skip in place of fee for each that they include.`,
    );
  }

  private inDoubt(rows: readonly FileRow[]): Column<Role>[] {
    return [...this.fees]
      .filter(([{ isChosen }, byLine]) => !isChosen && rows.some(({ line }) => byLine.has(line)))
      .map(([column]) => column);
  }
}
