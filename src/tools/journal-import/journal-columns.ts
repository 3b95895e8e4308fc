/**
 * Finds the layout of a journal's file, and the roles that depend on it. There are two layouts: a row has one account
 * and belongs to a voucher, or it has a *pair* of accounts and is an entry by itself.
 */

import { isFigureLike, nameKey } from "../../formats/columns/cell-kinds.ts";
import { type Column, type ColumnFile, labelOf } from "../../formats/columns/column-file.ts";
import { shown } from "../../formats/tables/table.ts";
import { type Role, secondRoles } from "./column-names.ts";

type File = ColumnFile<Role>;

export const isClassicMemo = ({ name }: Column<Role>): boolean =>
  ["memo", "description"].includes(nameKey(name));

/** Whether debit and credit are accounts. A file with all four columns shows that only in its values. */
async function hasPairs(file: File): Promise<boolean> {
  if (!file.column("account")) return true;
  const sides = [file.column("debit"), file.column("credit")];
  if (!file.column("amount") || sides.includes(undefined)) return false;
  const isAccount = (text: string): boolean => /[1-9]|^\D*\p{L}\D*$/u.test(text);
  for await (const { rows } of file.pages()) {
    if (rows.length > 0)
      return rows.every((row) => sides.every((side) => isAccount(file.text(row, side))));
  }
  return false;
}

/** A general ledger names each account only in a heading, and a bank's statement not at all. */
function refuseWithoutAccounts(file: File): void {
  const rows = file.sample.map((cells) => (role: Role) => cells[file.column(role)?.at ?? -1] ?? "");
  const isAmount = (text: string, other: string): boolean =>
    isFigureLike(text) && !/[1-9\p{L}]/u.test(other);
  const withAmount = rows.filter((cell) =>
    file.column("debit") || file.column("credit")
      ? isAmount(cell("debit"), cell("credit")) || isAmount(cell("credit"), cell("debit"))
      : isFigureLike(cell("amount")),
  );
  if (2 * withAmount.length <= rows.length || withAmount.some((cell) => cell("account"))) return;
  throw file.error(
    `no column gives the account of each row, and ${file.description}; name it with --columns=account=NAME. ` +
      "If this is a ledger that is grouped by account, export the journal instead, or add a column Account and fill it in for every row that has a date.",
  );
}

function completeRoles(file: File, isPaired: boolean): void {
  const free = (key: string) =>
    file.columns.find(({ name, role }) => role === undefined && nameKey(name) === key);
  const give = (role: Role, column: Column<Role> | undefined): void => {
    if (column !== undefined && !column.isChosen && !file.column(role)) column.role = role;
  };
  if (free("state") || free("recorded")) give("key", free("key"));
  if (file.column("key")) give("account-type", free("type"));
  if (file.column("group")) give("voucher", free("code"));
  if (isPaired) {
    // Release 0.2.0 knew only these two names, and the memo is part of a row's key.
    const classic = file.columns.find((column) => column.role !== "skip" && isClassicMemo(column));
    const memo = file.column("memo");
    if (classic && !classic.role && memo && !memo.isChosen)
      [memo.role, classic.role] = [undefined, "memo"];
    for (const role of ["account", "side", "title", "account-type"] as const) {
      const column = file.column(role);
      if (column === undefined) continue;
      // Only the user knows which of the two accounts a side is about.
      if (!column.isChosen) column.role = undefined;
      else if (role !== "side") {
        throw file.error(
          `debit and credit hold accounts in this file, so the role ${role} has no use; skip this column, or those two, with --columns=skip=NAME.`,
          shown(labelOf(column)),
        );
      }
    }
  }
  for (const column of file.columns) {
    const second = column.role === undefined && column.known && secondRoles[column.known];
    if (second && file.column(column.known!)) give(second, column);
  }
  give("memo", file.column("comment"));
}

function requireColumns(file: File, isPaired: boolean): void {
  const figures: Role[] = isPaired || !file.column("amount") ? ["debit", "credit"] : [];
  const needed: Role[] = ["date", ...figures, isPaired ? "amount" : "account"];
  const missing = needed.find((role) => !file.column(role));
  if (missing === undefined) return;
  throw file.error(
    `the column is missing, and ${file.description}. A row needs a date, and either an account with an amount or with debit and credit, or a debit account, a credit account and an amount. ` +
      "Name yours with --columns=ROLE=NAME, or by position, as in --columns=date=#1.",
    missing,
  );
}

/** Returns whether each row has a pair of accounts. @throws {UserError} */
export async function chooseLayout(file: File): Promise<boolean> {
  refuseWithoutAccounts(file);
  const isPaired = await hasPairs(file);
  completeRoles(file, isPaired);
  requireColumns(file, isPaired);
  return isPaired;
}
