/** The columns of a statement, under the names that banks, providers and ledgers give them. */
import type { ColumnFile, FileKind } from "../journal-import/column-file.ts";
import { nameKey } from "../journal-import/column-file.ts";

const list = (text: string): string[] => text.split(/,\s+/);
const netNames = list("Net, Net amount, Netto");

/** The earlier name wins. `debit` and `credit` are the bank's, and so the opposite of the account's. */
const names = {
  date: list(`Booking date, Posting date, Post date, Posted date, Completed date, Date, Transaction date, Created,
    Created UTC, Value date, Buchungstag, Buchungsdatum, Datum, Date opération, Fecha`),
  amount: [
    ...netNames,
    ...list(
      "Amount, Transaction amount, Change, Gross, Value, Betrag, Umsatz, Montant, Bedrag, Importe",
    ),
  ],
  debit:
    list(`Debit, Debits, Debit amount, Withdrawal, Withdrawals, Withdrawal amount, Money out, Paid out, Out,
    Spent, Soll, Belastung`),
  credit:
    list(`Credit, Credits, Credit amount, Deposit, Deposits, Deposit amount, Money in, Paid in, In, Received,
    Haben, Gutschrift`),
  side: list(
    "Debit/Credit, Credit/Debit, Credit debit indicator, D/C, Dr/Cr, Cr/Dr, Soll/Haben, S/H, Af Bij",
  ),
  status: list("Status, State, Transaction status, Payment status"),
  fee: list("Fee, Fees, Gebühr"),
  balance: list("Balance, Running balance, Running bal, Closing balance, Saldo, Kontostand, Solde"),
  currency: list("Currency, Currency code, Ccy, Währung, Waehrung, Devise"),
  reference:
    list(`Reference, Ref, Reference number, Ref no, Payment reference, Check number, Check no, Check #,
    Check or slip #, Cheque number, Cheque no, Source, Source id, Voucher, Num, Code, Referenz`),
  id: list("Key, Id, Transaction id, Balance transaction id"),
  memo: list(`Description, Transaction description, Memo, Narrative, Details, Text, Verwendungszweck, Buchungstext,
    Libellé, Omschrijving, Concepto, Payee, Name`),
};

export type Role = keyof typeof names;
export type StatementFile = ColumnFile<Role>;

export const statementKind: FileKind<Role> = {
  names,
  figures: ["amount", "debit", "credit", "fee", "balance"],
  isHeader: (roles) =>
    roles.size >= 3 ||
    (roles.has("date") && (["amount", "debit", "credit"] as const).some((role) => roles.has(role))),
  advice: "name its columns, as in --columns=date=NAME,amount=NAME",
};

/**
 * Leaves one way to a row's amount: a column that it makes redundant loses its role.
 * @param isChosen - Whether `--columns` names the role.
 * @throws {UserError} if there is none.
 */
export function chooseAmountColumns(file: StatementFile, isChosen: (role: Role) => boolean): void {
  const drop = (...roles: Role[]): void => {
    for (const column of file.columns)
      if (roles.includes(column.role as Role)) column.role = undefined;
  };
  const require = (role: Role): void => {
    if (file.column(role) !== undefined) return;
    throw file.errorAt(
      file.headerLine,
      null,
      `no column gives the ${role}; name it with --columns=${role}=NAME.`,
    );
  };
  require("date");
  const amount = file.column("amount");
  const hasSides = file.column("debit") !== undefined || file.column("credit") !== undefined;
  if (hasSides && (amount === undefined || isChosen("debit") || isChosen("credit"))) {
    require("debit");
    require("credit");
    drop("amount", "side");
    return;
  }
  require("amount");
  drop("debit", "credit");
  const isNet = netNames.some((name) => nameKey(amount!.name).startsWith(nameKey(name)));
  if (isNet && !isChosen("fee")) drop("fee");
}
