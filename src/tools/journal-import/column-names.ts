/**
 * What accounting programs call the columns of a journal. To support another program, add its names here.
 *
 * Add a name at the end of its list. An earlier one would take the role from a column that past imports have used.
 */
import { nameKey } from "../../formats/columns/cell-kinds.ts";
import type { FileKind } from "../../formats/columns/column-file.ts";

const list = (...lines: string[]): string[] => lines.flatMap((line) => line.split(", "));

const names = {
  date: list(
    "Posting Date, Booking Date, Date, Transaction Date, Journal Date, Entry Date, Effective Date",
    "EcritureDate, Buchungsdatum, Datum, Belegdatum, Fecha",
  ),
  account: list(
    "Full Account Name, Account Full Name, Account Code, Account Number, Account No, Account #",
    "GL Account, Nominal Code, Account, Distribution Account, Account Name",
    "CompteNum, Compte, Kontonummer, Konto, Cuenta",
  ),
  debit: list("Debit Account, Debit, Debit Amount, Debits, Dr, Sollkonto, Soll, Debe"),
  credit: list("Credit Account, Credit, Credit Amount, Credits, Cr, Habenkonto, Haben, Haber"),
  // GnuCash's value is in the transaction's currency, and its amount in the account's.
  amount: list("Amount, Value Num, Amount Num, Montant, Betrag, Importe"),
  side: list("Side, Debit/Credit, Dr/Cr, D/C, Sens, Soll/Haben, S/H"),
  currency: list(
    "Currency, Currency Code, Commodity, Commodity/Currency, Ccy, Währung, Devise, Moneda",
  ),
  voucher: list(
    "Voucher, Voucher No, Voucher Number, Transaction ID, Transaction No, Transaction Number",
    "Trans #, Journal Number, Journal No, Journal ID, Journal Entry, Entry, Entry No, Entry Number",
    "Entry ID, Document No, Document Number, EcritureNum, Belegnummer, Belegnr, Beleg, Asiento",
    "Number, Num, No",
  ),
  journal: list("Voucher Type, Transaction Type, Journal Code, Journal"),
  /** It groups rows like a voucher's number, but changes from one export to the next. */
  group: list("txnidx"),
  /** Of the entry, in an export of ours. */
  key: list(),
  memo: list(
    "Narration, Description, Memo/Description, Memo",
    "EcritureLib, Libellé, Buchungstext, Concepto, Details, Label, Text, Remarks",
  ),
  "line-memo": list("Line Memo, Line Description, Posting Comment"),
  comment: list("Comment, Notes, Note, Tags"),
  reference: list("Reference, Ref, PieceRef"),
  party: list("Party, Payee, Contact, Partner, Name, CompAuxNum"),
  tag: list(),
  /** Only by `--columns`, because it leaves rows out. */
  status: list(),
  title: list("Account Title, Title, CompteLib, Kontobezeichnung"),
  "account-type": list("Account Type, Root Type"),
};

export type Role = keyof typeof names;

const essential = ["date", "account", "debit", "credit", "amount"] as const;

export const journalKind: FileKind<Role> = {
  noun: "journal",
  names,
  figures: ["debit", "credit", "amount"],
  repeatable: ["tag"],
  isHeader: (roles) => essential.filter((role) => roles.has(role)).length >= 3,
  example: "date,account,debit,credit",
};

/** The role for a second column of the same kind, as in `Account Code, Account Name`. */
export const secondRoles: Partial<Record<Role, Role>> = {
  account: "title",
  memo: "line-memo",
  voucher: "reference",
};

const harmless: [RegExp, string[]][] = [
  [
    /^/,
    list(
      "Balance, Running Balance, Saldo, Against Account, Split, Party Type, Created, Created By",
      "date2, Reconcile, Reconcile Date, Amount With Sym, Value With Sym",
      "JournalLib, CompAuxLib, PieceDate, EcritureLet, DateLet, ValidDate",
    ),
  ],
  [/^(?:[*!]|posted|cleared|reconciled)$/i, list("Status, Posting Status")],
  [/^(?!void|cancel|delet|revers)/i, list("Action")],
  [/^1(?:[.,]0*)?$/, list("Rate/Price, Exchange Rate")],
  [
    /^(?:no (?:vat|gst|tax)|tax exempt|bas excluded|none|0(?:[.,]0*)? ?%?)(?: \(0%\))?$/i,
    list("Tax Rate, Tax, Tax Amount, Montantdevise"),
  ],
];

/** What our own exports have beside the posted amounts. */
const ownColumns = list(
  "hold, remaining, force, recorded, by, verified, settles, reverses, followers",
  "line, counter_account",
);

/** Another program's file may have the columns `key` and `state` too. */
const ownStates = /^(?:posted|held|settled|released|expired|(?:partly_)?reversed|adjusted)$/;

/** The values with which a column that has no role cannot change money. */
export function harmlessValues(name: string, isOwnExport: boolean): RegExp | undefined {
  const key = nameKey(name.replace(/\([^()]*\)$/, ""));
  if (isOwnExport && name === "state") return ownStates;
  if (isOwnExport && ownColumns.includes(name)) return /^/;
  return harmless.find(([, names]) => names.some((each) => nameKey(each) === key))?.[0];
}
