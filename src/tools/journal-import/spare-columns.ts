/**
 * Watches the columns of a journal that have no role, and that `--columns` does not skip.
 *
 * Invariant: each of their values is known to be harmless, or makes its column `unknown`. `--skip-unknown-columns`
 * accepts that, but never a side, or a status that says that a row was not posted.
 */

import { isCurrencyLike, sideOf } from "../../formats/columns/cell-kinds.ts";
import {
  type Column,
  type ColumnFile,
  labelOf,
  positionOf,
} from "../../formats/columns/column-file.ts";
import { Statuses } from "../../formats/columns/statuses.ts";
import { type RawRow, shown } from "../../formats/tables/table.ts";
import { harmlessValues, type Role } from "./column-names.ts";

/** A currency in an unknown column. */
export interface Stray {
  readonly column: string;
  readonly unit: string;
}

interface Spare {
  readonly column: Column<Role>;
  readonly harmless: RegExp | undefined;
  /** The column that took the role of its name. */
  readonly twin: Column<Role> | undefined;
  isUnknown: boolean;
  /** How many more of its values are sides than not. */
  sides: number;
  hasCredit: boolean;
  unposted: string | undefined;
}

export class SpareColumns {
  private readonly spares: readonly Spare[];
  private readonly statuses = new Statuses();
  /** Otherwise the columns of debits and credits say the same. */
  private readonly needsSide: boolean;

  constructor(
    private readonly file: ColumnFile<Role>,
    private readonly isPaired: boolean,
  ) {
    this.needsSide = !file.column("side") && (isPaired || !file.column("debit"));
    this.spares = file.columns
      .filter(({ role }) => role === undefined)
      .map((column) => ({
        column,
        harmless: harmlessValues(column.name, file.column("key") !== undefined),
        twin: column.known && file.column(column.known),
        isUnknown: false,
        sides: 0,
        hasCredit: false,
        unposted: undefined,
      }));
  }

  isUnknown(column: Column<Role>): boolean {
    return this.spares.some((spare) => spare.column === column && spare.isUnknown);
  }

  note({ cells }: RawRow): Stray | undefined {
    let stray: Stray | undefined;
    for (const spare of this.spares) {
      const { column, harmless, twin } = spare;
      const cell = cells[column.at] as string | undefined;
      if (cell === undefined || cell === "") continue;
      const value = this.file.words.of(cell.trim());
      if (value === "") continue;
      if (this.needsSide) this.noteSide(spare, value, cells);
      if (harmless?.test(cell.trim()) || (twin && cells[twin.at] === cell)) continue;
      spare.isUnknown = true;
      // In small letters, "all" and "top" are more likely words.
      if (
        isCurrencyLike(value) &&
        !/^(?:[Aa]ll|[Tt]op|[Tt]ry|[Cc]up|[Pp]en|[A-Z][a-z]{2})$/.test(value)
      )
        stray = { column: labelOf(column), unit: value };
      const status = this.statuses.ofWord(value, column.name);
      if (status !== undefined && status !== "posted") spare.unposted ??= value;
    }
    return stray;
  }

  /** Call it once all rows are noted. @throws {UserError} */
  refuse(skipsUnknown: boolean): void {
    const { file } = this;
    for (const { column, sides, hasCredit, unposted } of this.spares) {
      const place = positionOf(column);
      const stop = (what: string, role: Role, effect: string) =>
        file.error(
          `the import does not understand the values in ${shown(labelOf(column))}, which ${what}; add --columns=${role}=${place} ${effect}, or --columns=skip=${place} if they change nothing.`,
        );
      if (unposted !== undefined)
        throw stop(`include ${shown(unposted)}`, "status", "to leave out such rows");
      if (sides <= 0 || !hasCredit) continue;
      const effect = this.isPaired ? "if a credit exchanges the row's accounts" : "to use them";
      throw stop("look like debit and credit", "side", effect);
    }
    // The message names all at once, because the option that it suggests skips all.
    const names = this.spares
      .filter(({ column, isUnknown }) => isUnknown && column.name !== "")
      .map(({ column }) => shown(column.name));
    if (skipsUnknown || names.length === 0) return;
    throw file.error(
      `the import does not understand the values in ${names.join(", ")}; give each column a role with --columns=ROLE=NAME (such as voucher, memo or tag), or add --skip-unknown-columns if none changes what is booked.`,
    );
  }

  private noteSide(spare: Spare, value: string, cells: RawRow["cells"]): void {
    const side = value === "+" ? "debit" : value === "-" ? "credit" : sideOf(value);
    spare.sides += side === undefined ? -1 : 1;
    // A dash also stands for an empty cell, and a negative amount says the same as a credit.
    if (side !== "credit" || (value === "-" && spare.column.known !== "side")) return;
    const amount = String(cells[this.file.column("amount")!.at] ?? "");
    if (/[1-9]/.test(amount) && !/[-−–(]|cr\.?$/i.test(amount)) spare.hasCredit = true;
  }
}
