/** What banks, providers and ledgers call the columns of a statement. To support another bank, add its names here. */
import { list, nameKey } from "../../formats/columns/cell-kinds.ts";

export const netNames = list("Net, Net amount, Netto");

const impactNames = list("Balance impact, Auswirkung auf Guthaben").map(nameKey);
/** PayPal says "Debit" or "Credit" there of each row that changed the balance, whatever its other status is. */
export const isImpactName = (name: string): boolean => impactNames.includes(nameKey(name));

/** The earlier name wins. `debit` and `credit` are the bank's, and so the opposite of the account's. */
export const names = {
  date: list(`Booking date, Posting date, Post date, Posted date, Completed date, Date, Transaction date, Created,
    Created UTC, Value date, Buchungstag, Buchungsdatum, Datum, Date opération, Fecha,
    Date posted, Posted on, Book date, Booked, Booked on, Booked at, Date completed, Date completed UTC, Date processed,
    Processed date, Process date, Clearing date, Entry date, Run date, Trans date, Tran date, Txn date, Date UTC,
    Datetime, Date and time, Timestamp, Created at, Effective date, Settlement date, Started date, Buchung, Gebucht am,
    Date de comptabilisation, Date comptable, Date de l'opération, Date d'opération, Date op, Boekingsdatum, Boekdatum,
    Datum verrekening, Transactiedatum, Uitvoeringsdatum, Fecha contable, Fecha operación, Fecha de operación,
    F. operación, Data contabile, Data registrazione, Data operazione, Data lançamento, Data movimento, Data mov,
    Data księgowania, Data operacji, Data transakcji, Data, Bokföringsdag, Bokföringsdatum, Bokförd, Reskontradatum,
    Transaktionsdatum, Bokført dato, Bokføringsdato, Bogføringsdato, Bogført, Dato, Kirjauspäivä, Päivämäärä, Kuupäev,
    Datums, Datum zaúčtování, Datum provedení, Datum splatnosti, Dátum zaúčtovania, Könyvelés dátuma,
    Tranzakció dátuma, Tarih, İşlem tarihi, Tanggal, Дата операции, Дата, Дата операції, 交易日期, 交易时间, 日期,
    日付, 取引日, 거래일시`),
  amount: [
    ...netNames,
    ...list(`Billing amount, Amount, Transaction amount, Change, Gross, Value, Betrag, Umsatz, Montant, Bedrag, Importe,
      Amount total, Total amount, Booked amount, Buchungsbetrag, Brutto, Montant de l'opération, Transactiebedrag,
      Monto, Importo, Valor, Montante, Belopp, Beløp, Beløb, Määrä, Summa, Suma, Upphæð, Kwota, Kwota operacji,
      Kwota transakcji, Zaúčtovaná částka, Částka v měně účtu, Částka, Objem, Összeg, Tranzakció összege, Iznos, Znesek,
      Tutar, Jumlah, Сумма в валюте счета, Сумма пересчитанная в валюту счета,
      Сумма платежа, Сумма, Сума, 交易金额, 金额, 金額`),
  ],
  debit:
    list(`Debit, Debits, Debit amount, Withdrawal, Withdrawals, Withdrawal amount, Money out, Paid out, Out,
    Spent, Soll, Belastung, Amount debit, Amount debited, Debit amt, Withdrawal amt, Outflow, Funds out, Amount out,
    Dr, Ausgang, Ausgaben, Lastschrift, Débit euros, Debet, Af, Débito, Cargo, Cargos, Debe, Retiros, Saída, Uscite,
    Addebiti, Addebito, Dare, Uttag, Ut, Ut fra konto, Hævet, Obciążenia, Terhelés, Borç, Расход, Дебет, 支出, 出金,
    出金金額, お引出し, お支払金額`),
  credit:
    list(`Credit, Credits, Credit amount, Deposit, Deposits, Deposit amount, Money in, Paid in, In, Received,
    Haben, Gutschrift, Amount credit, Amount credited, Credit amt, Deposit amt, Inflow, Funds in, Amount in, Cr,
    Eingang, Einnahmen, Crédit euros, Kredit, Bij, Crédito, Abono, Abonos, Haber, Depósitos, Entrada, Entrate,
    Accrediti, Accredito, Avere, Insättning, Inn, Inn på konto, Innskudd, Indsat, Uznania, Jóváírás, Alacak, Приход,
    Кредит, 收入, 入金, 入金金額, お預入れ, お預り金額`),
  side: list(`Debit/Credit, Credit/Debit, Credit debit indicator, D/C, Dr/Cr, Cr/Dr, Soll/Haben, S/H, Af Bij,
    Debit credit indicator, Debit or credit, Credit or debit, C/D, D/K, CreditDebet, Debet/Credit, Debet/Kredit, Debit/Kredit,
    Deebet/Kreedit, Debets/Kredīts, Soll/Haben-Kennzeichen, Sens, Debit/Credit flag, 收/支, 借贷`),
  status:
    list(`Status, State, Transaction status, Payment status, Balance impact, Booking status, Pending, Is pending,
    Info, Buchungsstatus, Auswirkung auf Guthaben, Statut, État, Estado, Stato, Stav, Статус, 交易状态, 当前状态`),
  fee: list(`Fee, Fees, Gebühr, Amount fee, Fee amount, Transaction fee, Processing fee, Commission, Gebühren, Entgelt,
    Frais, Comisión, Commissioni, Tariffa, Avgift, Gebyr, Poplatek, Opłata, Prowizja, Комиссия, 手续费,
    Commissions, Brokerage, Provision, Courtage, Tax, Taxes, Tax amount, Withholding tax, Tax withheld, Withheld tax,
    Stamp duty, Steuer, Steuern, Quellensteuer, Kapitalertragsteuer, Solidaritätszuschlag, Kirchensteuer`),
  balance:
    list(`Balance, Running balance, Running bal, Closing balance, Saldo, Kontostand, Solde, Current balance,
    Account balance, Ledger balance, Book balance, Booked balance, Ending balance, New balance, Balance after,
    Balance after transaction, Resulting balance, Balance amount, Cash balance, Saldo nach Buchung, Guthaben,
    Solde comptable, Saldo na trn, Saldo na mutatie, Saldo contabile, Saldo contable, Bokfört saldo, Saldo po operacji,
    Saldo po transakcji, Zůstatek, Zostatok, Egyenleg, Bakiye, Остаток, Залишок, 余额, 残高, 差引残高`),
  currency:
    list(`Billing currency, Currency, Currency code, Ccy, Währung, Waehrung, Devise, Account currency, Buchungswährung,
    Monnaie, Monn., Munt, Muntsoort, Valuta, Valuutta, Valiuta, Moneda, Divisa, Moeda, Waluta, Měna účtu, Měna,
    Devizanem, Pénznem, Валюта счета, Валюта платежа, Валюта, 币种`),
  reference:
    list(`Reference, Ref, Reference number, Ref no, Payment reference, Check number, Check no, Check #,
    Check or slip #, Cheque number, Cheque no, Source, Source id, Voucher, Num, Code, Referenz, Check, Cheque, Chq no,
    Chq/Ref no, Kundenreferenz, Betalingskenmerk, Referencia, Riferimento, Referens, Viite, Viitenumero`),
  id: list("Key, Id, Transaction id, Balance transaction id, Transaktionscode, Id transakce"),
  memo: list(`Description, Transaction description, Memo, Narrative, Details, Text, Verwendungszweck, Buchungstext,
    Libellé, Omschrijving, Concepto, Payee, Name, Narration, Particulars, Transaction details, Desc, Merchant,
    Merchant name, Note, Notes, Beschreibung, Mededelingen, Omschrijving-1, Descripción, Descrizione, Causale,
    Descrição, Histórico, Beskrivning, Beskrivelse, Tekst, Viesti, Opis, Opis operacji, Tytuł, Zpráva, Közlemény,
    Açıklama, Описание, 摘要`),
};

export type Role = keyof typeof names;
