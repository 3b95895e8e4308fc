/**
 * Opens a list of mistakes as a table (ids-file.ts reads its rows). It may be written by hand, or be lines of anything
 * that our commands print: CSV with or without its header, JSON, Parquet, a journal for hledger, or an aligned table.
 */

import { entrySheet, statementSheet } from "../../../formats/sheets/sheets.ts";
import {
  binaryFormatOf,
  openTable,
  openText,
  readHead,
} from "../../../formats/tables/open-table.ts";
import { columnKey, errorAt, type RawRow, type Table } from "../../../formats/tables/table.ts";
import {
  type CsvLayout,
  delimiters,
  jsonlTable,
  lineEnd,
  linesOf,
  type TextFile,
} from "../../../formats/tables/text-tables.ts";
import { transferColumns } from "../../copy/columns.ts";

export interface List extends Table {
  /** Its keys are exactly as they were posted. */
  readonly keepsTexts: boolean;
}

/** Characters. In an export, the largest entry has its 1,000 lines twice. */
const lineSizeMax = 4 * 2 ** 20;

export const isIdColumn = (name: string): boolean => /^(transfer)?ids?$/.test(columnKey(name));
export const isKeyColumn = (name: string): boolean => columnKey(name) === "key";

const day = String.raw`^\d{4}-\d\d-\d\d`;
const state = "(?:posted|held|settled|released|expired|partly_reversed|reversed|adjusted|undone)";
const figure = String.raw`-?\d[\d.]*`;

/** CSV rows without their header. */
const entryRow = new RegExp(`${day},.+,${state},`);
const statementRow = new RegExp(`${day},.+,${figure},${figure},[A-Z]\\w*,`);

const journalHead = new RegExp(`${day} \\(([^)]+)\\)`);
/** The lines of a journal that begin no entry. */
const journalRest = /^(?:\s*$|\s+[^\s\d]|\s+.*\S {2}|[;#]|(?:decimal-mark|commodity|account) )/;

const tableHeader = /^date {2,}key {2,}/;
/** The first and last row of a statement, which are no entries. */
const tableBalance = /^ *(?:opening|closing) balance {2}/;
const tableRow = new RegExp(`${day} {2}`);
/** What follows the key in a row of entries or of a statement. */
const afterKey = new RegExp(
  `(?<! ) {2,}(?=${state}(?: |$)|${figure} {2,}${figure} {2,}[A-Z])`,
  "g",
);

/** Returns the key, undefined for a line without one, and null if the line cannot be read. */
type KeyIn = (line: string) => string | undefined | null;

const keyInJournal: KeyIn = (line) => {
  const key = journalHead.exec(line)?.[1];
  if (key === undefined) return journalRest.test(line) ? undefined : null;
  return key.replace(/(?:%[\dA-F]{2})+/g, (hex) =>
    Buffer.from(hex.replaceAll("%", ""), "hex").toString(),
  );
};

const keyInTable: KeyIn = (line) => {
  if (line.trim() === "" || tableHeader.test(line) || tableBalance.test(line)) return undefined;
  const start = tableRow.exec(line)?.[0].length;
  if (start === undefined) return null;
  const rest = line.slice(start);
  // A key or a memo may look like further columns.
  const [end, another] = rest.matchAll(afterKey);
  return end === undefined || another !== undefined ? null : rest.slice(0, end.index);
};

/** @throws {UserError} */
export async function openList(path: string, encoding?: string): Promise<List> {
  // Times are not read, so their zone does not matter.
  const table = () => openTable(path, encoding, true, layoutOf, lineSizeMax);
  const start = readHead(path);
  if (binaryFormatOf(start.head) !== undefined) return { ...(await table()), keepsTexts: true };
  const file = { ...openText(path, encoding, start), lineSizeMax };
  const first = file.head.trimStart();
  if (first.startsWith("decimal-mark") || journalHead.test(first))
    return { ...tableOfKeys(file, keyInJournal), keepsTexts: true };
  if (tableHeader.test(first) || tableRow.test(first) || tableBalance.test(first))
    return { ...tableOfKeys(file, keyInTable), keepsTexts: true };
  if (/^(?:\[\s*)?\{/.test(first))
    return { ...jsonlTable({ ...file, chunks: () => oneObjectPerLine(file) }), keepsTexts: true };
  return { ...(await table()), keepsTexts: false };
}

/**
 * `jq` spreads an object over lines, and `jq -c` puts a whole array on one. The line ends within an object move behind
 * it, so that errors name the line on which it begins.
 */
async function* oneObjectPerLine(file: TextFile): ReturnType<TextFile["chunks"]> {
  let depth = 0;
  let inString = false;
  let escapedAt = -1;
  let lineEnds = 0;
  let hasObject = false;
  const rewrite = (mark: string, at: number): string => {
    if (at === escapedAt) return mark;
    if (mark === "\\") escapedAt = at + 1;
    else if (mark === '"') inString = !inString;
    if (inString) return mark;
    if (mark === "}") depth -= 1;
    else if (mark === "{") {
      depth += 1;
      if (depth > 1) return mark;
      const breaks = hasObject ? 1 + lineEnds : 0;
      [hasObject, lineEnds] = [true, 0];
      return `${"\n".repeat(breaks)}{`;
    } else if (mark === "\n" && depth === 0) {
      const breaks = 1 + lineEnds;
      [hasObject, lineEnds] = [false, 0];
      return "\n".repeat(breaks);
    } else if (depth > 0 && (mark === "\n" || mark === "\r")) {
      if (mark === "\n") lineEnds += 1;
      return " ";
    }
    return mark;
  };
  for await (const { text, share } of file.chunks()) {
    yield { text: text.replace(/["\\{}\r\n]/g, rewrite), share };
    escapedAt -= text.length;
  }
}

function tableOfKeys(file: TextFile, keyIn: KeyIn): Table {
  const table = { path: file.path, unit: "line" } as const;
  const names = ["key"];
  const unread = "the key of this line is not clear; list the entries with --format=csv or --json.";
  return {
    ...table,
    async *pages() {
      for await (const { lines, first, share } of linesOf(file)) {
        const rows: RawRow[] = [];
        for (const [index, text] of lines.entries()) {
          const key = keyIn(text);
          if (key === null) throw errorAt(table, first + index, null, unread);
          if (key !== undefined) rows.push({ line: first + index, names, cells: [key] });
        }
        yield { rows, share };
      }
    },
  };
}

/** Titles may precede a header. Without a header, the file is read from its first line. */
function layoutOf({ head }: TextFile): CsvLayout {
  for (const [index, line] of head.replace(/["']/g, "").split(lineEnd).entries()) {
    if (/^[\s=]*\d+\s*(?:$|[#,;|])/.test(line)) break;
    if (entryRow.test(line)) return { line: 1, delimiter: ",", names: entrySheet.columns };
    if (statementRow.test(line)) return { line: 1, delimiter: ",", names: statementSheet.columns };
    for (const delimiter of delimiters) {
      const cells = line.split(delimiter);
      if (cells.some(isIdColumn) || cells.some(isKeyColumn)) return { line: index + 1, delimiter };
      if (/^\s*(?:single|two)_phase/.test(cells[1] ?? "")) {
        return { line: 1, delimiter, names: transferColumns.map(({ name }) => name) };
      }
    }
  }
  return { line: 1, delimiter: ",", names: ["id"] };
}
