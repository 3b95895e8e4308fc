/**
 * Chooses the columns of a statement, so that each row has one date and one way to its amount.
 *
 * Invariant: a column that `--columns` names keeps its role, or the file is refused.
 */
import {
  bankSideOf,
  isCurrencyLike,
  isDateLike,
  isFigureLike,
  isNegative,
  nameKey,
} from "../../formats/columns/cell-kinds.ts";
import {
  type Column,
  type ColumnFile,
  type FileKind,
  positionOf,
} from "../../formats/columns/column-file.ts";
import { Statuses } from "../../formats/columns/statuses.ts";
import { type Proposal, RolesByValues } from "./roles-by-values.ts";
import { isImpactName, names, netNames, type Role } from "./statement-names.ts";

export type StatementFile = ColumnFile<Role>;

const figures: readonly Role[] = ["amount", "debit", "credit", "fee", "balance"];
/** Such a column gives the side only if it has nothing else, and the amounts have no sign. */
const typeNames = /^(?:transaction)?(?:type|direction)$/;
/** "Valuta" names a currency or a value date, which may lack its year. `756 CHF` has no day. */
const dayInDate = /(?<!\d)\d\d?[-/. ]|[-/. ]\d\d?(?!\d)/;

function fits(role: Role, name: string, values: readonly string[]): boolean {
  const isWord = (text: string): boolean => /^[\p{L} ]+$/u.test(text);
  // "State" is also a part of an address.
  if (role === "status" && !/stat[uo]/i.test(name))
    return isImpactName(name) || values.some((text) => new Statuses().ofWord(text, name));
  if (values.length === 0) return true;
  if (role === "date") return values.some((text) => /\p{Nd}/u.test(text));
  if (role === "currency")
    return !values.some(
      (text) => isDateLike(text) || (/valuta/i.test(name) && dayInDate.test(text)),
    );
  // "Tax" may also head a rate or a code.
  if (role === "fee")
    return values.some(isFigureLike) && !values.some((text) => text.includes("%"));
  if (role === "side") return !values.every(isFigureLike);
  return !figures.includes(role) || !values.every((text) => isDateLike(text) || isWord(text));
}

export const statementKind: FileKind<Role> = {
  noun: "statement",
  names,
  figures,
  repeatable: ["status", "fee"],
  texts: ["reference", "id", "memo"],
  isHeader: (roles) =>
    roles.has("date") && (["amount", "debit", "credit"] as const).some((role) => roles.has(role)),
  fits,
  example: "Date,Amount,Description",
};

const valuesOf = (file: StatementFile, { at }: Column<Role>): string[] =>
  file.sample.map((cells) => cells[at] ?? "");

/** The fees have been subtracted from it. */
export const isNet = ({ name }: Column<Role>): boolean =>
  netNames.some((each) => nameKey(name).startsWith(nameKey(each)));

function give({ roles }: Proposal): void {
  for (const [role, column] of Object.entries(roles)) column.role = role as Role;
}

function missingError(file: StatementFile, role: Role, proposals: Proposal[], memo?: Column<Role>) {
  const found = Object.assign({}, ...proposals.map(({ roles }) => roles), memo && { memo });
  const pairs = Object.entries(found as Proposal["roles"])
    .filter(([, column]) => column.role === undefined)
    .map(([each, column]) => `${each}=${positionOf(column)}`);
  const has = (each: Role): boolean => each in found || file.column(each) !== undefined;
  const isOneSided = has("debit") !== has("credit") && !has("amount");
  if (!has("date")) pairs.unshift("date=#N");
  if (isOneSided) pairs.push(`${has("debit") ? "credit" : "debit"}=#N`);
  const lacksAmount = !has("amount") && !has("debit") && !has("credit");
  if (lacksAmount) pairs.splice(pairs[0]?.startsWith("date") ? 1 : 0, 0, "amount=#N");
  const other = lacksAmount
    ? ", or with debit=#N,credit=#N for money paid and received"
    : isOneSided
      ? ", or if there is only one column, name it as the amount, with --invert for debits"
      : "";
  return file.error(
    `no column gives the ${role}, and ${file.description}; name the columns with --columns=${pairs.join(",")}${other}.`,
  );
}

/** Where names do not give the date or the amount, the values may. @throws {UserError} */
function completeColumns(file: StatementFile): void {
  const has = (role: Role): boolean => file.column(role) !== undefined;
  const side = has("debit") ? "credit" : "debit";
  const lacksAmount = !has("amount") && !(has("debit") && has("credit"));
  if (has("date") && !lacksAmount) return;
  const values = new RolesByValues(file);
  const proposals = [
    ...(has("date") ? [] : [values.date()]),
    ...(lacksAmount ? [values.amount()] : []),
  ];
  const taken = proposals.flatMap(({ roles }) => Object.values(roles));
  const longest = has("memo") ? undefined : values.memo();
  const memo = longest && !taken.includes(longest) ? longest : undefined;
  if (proposals.every(({ isCertain }) => isCertain)) {
    for (const proposal of proposals) give(proposal);
    if (memo !== undefined) memo.role = "memo";
    return;
  }
  const amountRole = has("debit") || has("credit") ? side : "amount";
  throw missingError(
    file,
    lacksAmount && (has("date") || proposals[0]!.isCertain) ? amountRole : "date",
    proposals,
    memo,
  );
}

/** Whether to read debit and credit, in a file that has an amount too. @throws {UserError} */
function prefersSides(file: StatementFile, amount: Column<Role>): boolean {
  const isChosen = (role: Role): boolean => file.column(role)?.isChosen ?? false;
  if (isChosen("debit") || isChosen("credit")) return true;
  if (amount.isChosen || file.column("side") || !file.column("debit") || !file.column("credit"))
    return false;
  const hasDebits = valuesOf(file, file.column("debit")!).some((text) => /[1-9]/.test(text));
  return hasDebits && !valuesOf(file, amount).some(isNegative);
}

/**
 * A column that another makes redundant loses its role.
 * @param code - The currency that is expected, if it is known.
 * @throws {UserError}
 */
export function chooseColumns(file: StatementFile, code: string | undefined): void {
  const drop = (...roles: Role[]): void => {
    for (const column of file.columns.filter(({ role }) => roles.includes(role as Role))) {
      if (column.isChosen) {
        throw file.error(
          `the ${column.role} cannot be used beside debit and credit; name either those two, or an amount and its side.`,
        );
      }
      column.role = undefined;
    }
  };
  // Naming one column of charges says nothing about the others.
  for (const column of file.columns) {
    if (column.role !== undefined || column.known !== "fee") continue;
    const values = valuesOf(file, column).filter((text) => text !== "");
    if (fits("fee", column.name, values)) column.role = "fee";
  }
  completeColumns(file);
  const free = file.columns.filter(({ role }) => role === undefined);
  let amount = file.column("amount");
  if (amount === undefined || prefersSides(file, amount)) {
    drop("amount", "side");
    completeColumns(file);
    return;
  }
  drop("debit", "credit");
  // Beside `Amount (EUR)`, a plain `Amount` is what a card was charged abroad.
  const converted = free.find(({ known, unit }) => known === "amount" && unit === code);
  if (converted && !amount.isChosen && !isCurrencyLike(amount.unit) && file.column("currency")) {
    [amount.role, converted.role] = [undefined, "amount"];
    amount = converted;
  }
  if (isNet(amount))
    for (const fee of file.columnsOf("fee")) if (!fee.isChosen) fee.role = undefined;
  if (file.column("side") || valuesOf(file, amount).some(isNegative)) return;
  const type = free.find(
    (column) => typeNames.test(nameKey(column.name)) && valuesOf(file, column).every(bankSideOf),
  );
  if (type !== undefined && file.sample.length > 0) type.role = "side";
}
