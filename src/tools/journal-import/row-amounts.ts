/** Reads what a row debits and credits. Where a row says a thing twice, both must agree. */

import { type Side, sideOf } from "../../formats/columns/cell-kinds.ts";
import {
  type Amount,
  type AmountReader,
  ifReadable,
} from "../../formats/columns/journal-values.ts";
import { unknownSideError } from "../../formats/columns/words.ts";
import { CellError, shown } from "../../formats/tables/table.ts";
import type { CurrencyDoubts } from "./currency-doubts.ts";
import type { JournalFile, WrittenRow } from "./journal-file.ts";

/** Either side may be negative. A signed amount is in `debit`. */
export interface Sides {
  readonly code: string;
  readonly debit: bigint;
  readonly credit: bigint;
}

/** @throws {CellError} */
export function sideIn({ side }: WrittenRow): Side {
  const found = side === "+" ? "debit" : side === "-" ? "credit" : sideOf(side);
  if (found !== undefined) return found;
  throw unknownSideError(side);
}

export class RowAmounts {
  constructor(
    private readonly file: JournalFile,
    private readonly amounts: AmountReader,
    private readonly doubts: CurrencyDoubts,
  ) {}

  /** Of a row with one account. Null for zero, which needs no currency. @throws {CellError} */
  sidesOf(row: WrittenRow): Sides | null {
    const debit = this.unlessZero(row, row.debit, "debit");
    const credit = this.unlessZero(row, row.credit, "credit");
    const amount = this.unlessZero(row, row.amount, "amount");
    const code = (debit ?? credit ?? amount)?.code;
    if (code === undefined) return null;
    if ((credit && credit.code !== code) || (amount && amount.code !== code))
      throw new CellError("amount", "the row names two currencies; correct one.");
    if (row.debit === "" && row.credit === "") {
      const { units } = amount!;
      return this.isCredit(row, units)
        ? { code, debit: 0n, credit: units }
        : { code, debit: units, credit: 0n };
    }
    const sides = { code, debit: debit?.units ?? 0n, credit: credit?.units ?? 0n };
    const net = sides.debit - sides.credit;
    if (row.side !== "" && this.file.by.side!.isChosen && sides[sideIn(row)] === 0n) {
      throw new CellError(
        "side",
        `the side ${shown(row.side)} differs from the row's debit and credit; correct it, or leave a column out with --columns=skip=NAME.`,
      );
    }
    const stated = amount?.units ?? 0n;
    // Some programs sign the amount by the account's type.
    if (row.amount === "" || stated === net || stated === -net) return sides;
    throw new CellError(
      "amount",
      `the amount ${shown(row.amount)} differs from the row's debit and credit; correct it, or leave a column out with --columns=skip=NAME.`,
    );
  }

  /** @throws {CellError} */
  read(row: WrittenRow, text: string, role: "debit" | "credit" | "amount"): Amount {
    const { currency, stray } = row;
    const column = this.file.by[role]!;
    const { unit } = column;
    const amount = this.amounts.read(text, currency || unit);
    if (unit !== "" && currency !== "") this.amounts.codeOf(unit, currency);
    this.doubts.note(row, column, text, amount);
    if (stray === undefined || ifReadable(() => this.amounts.codeOf(stray.unit, amount.code)))
      return amount;
    throw new CellError(
      role,
      `the amount would be booked in ${amount.code}, but the column ${shown(stray.column)} says ${stray.unit}; add --columns=currency=NAME, or --columns=skip=NAME if that is not its currency.`,
    );
  }

  private unlessZero(
    row: WrittenRow,
    text: string,
    role: "debit" | "credit" | "amount",
  ): Amount | null {
    if (text === "" || text === "0" || text === "-") return null;
    const amount = this.read(row, text, role);
    return amount.units === 0n ? null : amount;
  }

  private isCredit(row: WrittenRow, units: bigint): boolean {
    if (this.file.by.side === undefined || row.account === "") return false;
    const side = sideIn(row);
    if (units >= 0n) return side === "credit";
    throw new CellError(
      "side",
      "the row has both a sign and a side; remove the sign, or leave the side out with --columns=skip=NAME.",
    );
  }
}
