/** The option that explains statuses, and the list of a statement's rows that are no payments. */
import { oneLine } from "../../formats/sheets/text-forms.ts";
import { formatCount, formatTable } from "../../formats/terminal/output.ts";
import type { ApartRow } from "../../tools/reconcile/read-statement.ts";
import { texts } from "../options.ts";

export const statusesOption = texts({
  help: "What the words of a status column mean: posted, pending, failed or memo",
  valueName: "MEANING=WORD",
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
