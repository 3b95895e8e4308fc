/**
 * Tells what a cell looks like: a date, a figure, a side or a currency. That finds the first row of a file, and columns
 * that must not be left out. The exact readers are in file-dates.ts and journal-values.ts.
 */

export type Side = "debit" | "credit";

/** `*Account Code`, `account_code` and `AccountCode` are one name, and so are `Débit` and `Debit`. */
export const nameKey = (name: string): string =>
  name
    .normalize("NFD")
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\p{Sc}#%]/gu, "");

export const list = (text: string): string[] => text.split(/,\s+/);

/** Characters. No date, figure or word is longer, and it bounds the work of the patterns. */
const cellMax = 60;
const keys = new Map<string, string>();
const keysMax = 2000;

/** `nameKey` for cells, which repeat. It is "" for a text that is no word. */
export function wordKey(text: string): string {
  if (text.length > cellMax || /\d/.test(text)) return "";
  let key = keys.get(text);
  if (key === undefined) {
    if (keys.size === keysMax) keys.clear();
    key = nameKey(text) || text;
    keys.set(text, key);
  }
  return key;
}

/** @param lists - For each meaning, its words with commas between. */
export function wordTable<Meaning extends string>(
  lists: Record<Meaning, string>,
): ReadonlyMap<string, Meaning> {
  const entries = Object.entries(lists) as [Meaning, string][];
  return new Map(
    entries.flatMap(([meaning, words]) => list(words).map((word) => [wordKey(word), meaning])),
  );
}

const sides = wordTable<Side>({
  debit: "D, Dr, Db, Dbt, Dbit, Debit, S, Soll, Debet, Debito, Debe, Dare, Дебет, 借",
  credit: `C, Cr, Cdt, Crdt, Credit, H, Haben, K, Kr, Kredit, Credito, Haber, Avere, Kreditas, Кредит, 贷`,
});

/** As a bank sees them. In a journal, a deposit would be a debit of the bank account. */
const flows = wordTable<Side>({
  debit: `-, −, Out, Outflow, Outgoing, Outbound, Money out, Paid out, Withdrawal, Expense, Spent, Af, Ausgang,
    Ausgabe, Belastung, Cargo, Egreso, Saída, Uscita, Addebito, Dépense, Uttag, Kiadás, Terhelés, Obciążenie, Výdaj,
    Debetas, Gider, Borç, Расход, Списание, 支出, 出金`,
  credit: `+, In, Inflow, Incoming, Inbound, Money in, Paid in, Deposit, Income, Bij, Eingang, Einnahme, Gutschrift,
    Abono, Ingreso, Entrada, Entrata, Accredito, Recette, Insättning, Bevétel, Jóváírás, Uznanie, Příjem, Приход,
    Gelir, Alacak, Пополнение, 收入, 入金`,
});

export const sideOf = (text: string): Side | undefined => sides.get(wordKey(text));
export const bankSideOf = (text: string): Side | undefined =>
  sideOf(text) ?? flows.get(wordKey(text));

/** Also among a few words, as in `ACH_DEBIT`. That is weaker evidence, because "Debit card" may be how a customer paid. */
export function bankSideIn(text: string): Side | undefined {
  const whole = bankSideOf(text);
  if (whole !== undefined || text.length > 30) return whole;
  const words = text.split(/\P{L}+/u);
  const found = words.flatMap(
    (word) =>
      (word.length > 3 ? bankSideOf(word) : word.length > 1 ? sideOf(word) : undefined) ?? [],
  );
  return words.length <= 3 && new Set(found).size === 1 ? found[0] : undefined;
}

const dateForms = [
  /\d{4}[-/.年] ?(?:\d\d?|\p{L}{3})[-/.月] ?\d\d?/u,
  /\d\d?[-/.] ?\d\d?[-/.] ?\d\d(?:\d\d)?/u,
  /\d\d?(?:st|nd|rd|th)?[-/. ]*(?:de )?\p{L}{3,12}[-/., ]*(?:de )?\d\d(?:\d\d)?/u,
  /\p{L}{3,9}[-/. ]+\d\d?(?:st|nd|rd|th)?[-/., ]+\d\d(?:\d\d)?/u,
  /(?:19|20)\d\d(?:0\d|1[0-2])[0-3]\d(?:\d{6})?|[0-3]\d[0-3]\d(?:19|20)\d\d/u,
];
const date = new RegExp(
  `^(?:\\p{L}{3,9}[.,]? )?(?:${dateForms.map(({ source }) => source).join("|")})(?:[.日]?$|[-T[, ].?\\d|\\.? \\d| as of | at )`,
  "u",
);

const codes = new Set(Intl.supportedValuesOf("currency"));

/** `EUR 6,50` has the form of `Mar 6,50`. */
export const isDateLike = (text: string): boolean =>
  text.length <= cellMax && date.test(text) && !(text[3] === " " && codes.has(text.slice(0, 3)));

const figure =
  /^[-−–+( ]*(?:\p{L}{0,3}\p{Sc}|[A-Z]{3} ?|kr\.? )?[-−–+( ]*[.,]?\d[\d.,'’ ]*[-−–+) ]*(?:\p{Sc}|\p{L}{1,4}\.?)?\)?$/u;

export const isFigureLike = (text: string): boolean =>
  text.length <= cellMax && figure.test(text) && !isDateLike(text);

/** Unlike the number of a cheque or an account, it has decimals, a sign or a symbol. */
export const isMoneyLike = (text: string): boolean =>
  isFigureLike(text) && /[.,]\d\d?(?!\d)|[-−–+(\p{Sc}]/u.test(text);

export const isNegative = (figure: string): boolean => /[-−–(]|(?<!\p{L})dr\.?$/iu.test(figure);

const currencyWords =
  /^(?:\p{L}{0,3}\p{Sc}|euros?|(?:\p{L}+\.? )?(?:dollars?|francs?|pounds?)|pound sterling|yen)$/iu;

export const isCurrencyLike = (text: string): boolean =>
  text.length <= 20 && (codes.has(text.toUpperCase()) || currencyWords.test(text));
