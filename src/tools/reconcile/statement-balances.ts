/**
 * Works out a statement's opening balance. Every balance in the file must give the same one, so a file that has lost a
 * row is noticed before the books get the blame.
 */
import { byDay, type StatementItem } from "./items.ts";
import type { StatementFile } from "./statement-columns.ts";

export interface FileRow extends StatementItem {
  /** After this row, with the file's own sign. */
  readonly balance: bigint | undefined;
}

/** A row such as "Closing balance". */
export interface Stated {
  readonly line: number;
  readonly end: "opening" | "closing";
  readonly units: bigint;
  /** Then it has the file's own sign. */
  readonly isInBalanceColumn: boolean;
}

/** The line of the first balance that contradicts the one before it, and how many do. */
function follow(rows: readonly FileRow[], stated: readonly Stated[], sign: bigint) {
  const result = { opening: undefined as bigint | undefined, faults: 0, line: 0 };
  const note = (line: number, opening: bigint): void => {
    if (opening !== (result.opening ?? opening)) {
      result.faults += 1;
      result.line ||= line;
    }
    result.opening = opening;
  };
  let sum = 0n;
  for (const { line, units, balance } of rows) {
    sum += units;
    if (balance !== undefined) note(line, sign * balance - sum);
  }
  for (const { line, end, units, isInBalanceColumn } of stated)
    note(line, (isInBalanceColumn ? sign : 1n) * units - (end === "closing" ? sum : 0n));
  return result;
}

/**
 * Files begin with their oldest or their newest row, some in another order within a day, and show a debt with either sign.
 * @param likelySign - For a file that fits both.
 * @throws {UserError}
 */
export function openingOf(
  file: StatementFile,
  rows: readonly FileRow[],
  stated: readonly Stated[],
  likelySign: bigint,
): bigint | undefined {
  const written = [rows, rows.toReversed()];
  if (rows.length > 0 && rows[0]!.day > rows.at(-1)!.day) written.reverse();
  const orders = [...written.map((order) => order.toSorted(byDay)), ...written];
  let best = { faults: Number.POSITIVE_INFINITY, line: 0 };
  for (const sign of [likelySign, -likelySign]) {
    for (const order of orders) {
      const result = follow(order, stated, sign);
      if (result.faults === 0) return result.opening;
      if (result.faults < best.faults) best = result;
    }
  }
  const column = file.column("balance");
  const remedy =
    column === undefined
      ? "delete this row"
      : `ignore the balances with --columns=skip=#${column.at + 1}`;
  throw file.errorAt(
    best.line,
    null,
    `the balance does not follow from the other rows, so one is missing, changed or out of order; export the statement again, or ${remedy}.`,
  );
}
