/** A sheet as an aligned table. */
import type { Items, Sheet } from "../../formats/sheets/sheets.ts";
import { oneLine } from "../../formats/sheets/text-forms.ts";
import { formatTable } from "../../formats/terminal/output.ts";

/** A longer list is printed as several tables, so that it need not fit in memory. */
const tableRowsMax = 10_000;

/** @param optional - Columns that a table leaves out if they are empty. */
export async function* tableText<Item>(
  sheet: Sheet<Item>,
  items: Items<Item>,
  optional: readonly string[] = [],
): AsyncGenerator<string> {
  const table = (rows: readonly string[][]): string => {
    const isShown = sheet.columns.map(
      (column, at) => !optional.includes(column) || rows.some((row) => row[at] !== ""),
    );
    const shown = (cells: readonly string[]) => cells.filter((_, at) => isShown[at]);
    const head = shown(sheet.columns);
    const isFigure = head.map((column) => sheet.figures.includes(column));
    return formatTable(head, rows.map(shown), isFigure);
  };
  const rows: string[][] = [];
  for await (const item of items) {
    for (const row of sheet.rowsOf(item)) {
      if (rows.length === tableRowsMax) yield `${table(rows.splice(0))}\n`;
      rows.push(row.map(oneLine));
    }
  }
  yield table(rows);
}
