/** The options that say how to read a statement or a journal, and the list of rows that are no payments. */
import { oneLine } from "../../formats/sheets/text-forms.ts";
import { formatCount, formatTable } from "../../formats/terminal/output.ts";
import type { ApartRow } from "../../tools/reconcile/read-statement.ts";
import { choice, type OptionValues, text, texts } from "../options.ts";

export const readingOptions = {
  columns: texts({
    help: "What the columns of the file mean, such as date=Day,skip=Checked",
    valueName: "ROLE=NAME",
  }),
  statuses: texts({
    help: "What the words of a status column mean: posted, pending, failed or memo",
    valueName: "MEANING=WORD",
  }),
  words: texts({
    help: "The file's words for currencies and sides, such as CNY=RMB,debit=Keluar",
    valueName: "MEANING=WORD",
  }),
  "date-order": choice(["dmy", "mdy", "ymd"], { help: "How to read dates such as 01/02/2026" }),
  "date-language": text({ help: "Of the names of months, such as hr or pt-BR", valueName: "CODE" }),
  year: text({
    help: "Of dates without one. Across New Year, the earliest month, such as 2025-12",
    valueName: "YEAR",
  }),
  "decimal-mark": choice(["point", "comma"], { help: "How to read amounts such as 1,234" }),
};

export const readingRules = (values: OptionValues<typeof readingOptions>) => ({
  columns: values.columns,
  statuses: values.statuses,
  words: values.words,
  dateOrder: values["date-order"],
  dateLanguage: values["date-language"],
  year: values.year,
  decimalMark: values["decimal-mark"],
});

const reasons: Record<ApartRow["kind"], string> = {
  pending: "pending",
  failed: "failed",
  other_currency: "other currency",
  memo: "no payment",
  balance: "balance",
  total: "total",
};

/** Of each kind, on the screen. */
const shownMax = 20;

export function setApartText(rows: readonly ApartRow[]): string {
  if (rows.length === 0) return "";
  const shown = Object.entries(reasons).flatMap(([kind, reason]) =>
    rows
      .filter((row) => row.kind === kind)
      .slice(0, shownMax)
      .map(({ line, date, amount, memo }) =>
        [`line ${line}`, reason, date, amount, memo].map(oneLine),
      ),
  );
  const table = formatTable(["row", "reason", "date", "amount", "memo"], shown, [
    false,
    false,
    false,
    true,
  ]);
  const more = rows.length - shown.length;
  return `\nSet apart, and not compared as payments\n${table}${more === 0 ? "" : `and ${formatCount(more)} more; --json lists all\n`}`;
}

/** For CSV, which has only the findings. */
export function setApartNote(rows: readonly ApartRow[]): string {
  return `pacioli: rows that are no payments, such as line ${rows[0]!.line}, were set apart: ${formatCount(rows.length)}; --json lists them.\n`;
}
