/**
 * Formats the shell's output. Programs get one JSON object per row, or the stable plain table. A terminal gets a table
 * with balances and readable times, or one field per line if the table is too wide. A caret marks the position of an
 * error.
 */

import { formatFacts, formatTable } from "../../formats/terminal/output.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";
import type { Row } from "./forms.ts";
import type { StatementError } from "./parse.ts";

type Value = Row[string];

/** Columns that are omitted from a table if they are empty in every row. */
const optional =
  /^(transfer_|(debit|credit)_account_)?(pending_id|user_data_\d+|timeout|flags)$|_account_(debits|credits)_/;
/** Columns that tables for a terminal also omit if they are empty. */
const optionalForPeople = /^(debits|credits)_pending$/;

const isEmpty = (value: Value | undefined): boolean =>
  value === 0 || value === 0n || (Array.isArray(value) && value.length === 0);

function columnsOf(rows: readonly Row[], isOptional: (name: string) => boolean): string[] {
  return Object.keys(rows[0]!).filter(
    (name) => !isOptional(name) || rows.some((row) => !isEmpty(row[name])),
  );
}

const cell = (value: Value): string => (Array.isArray(value) ? value.join("|") : value.toString());

export function rowsAsTable(rows: readonly Row[]): string {
  if (rows.length === 0) return "nothing found\n";
  const columns = columnsOf(rows, (name) => optional.test(name));
  return formatTable(
    columns,
    rows.map((row) => columns.map((name) => cell(row[name]!))),
  );
}

/** @param width - Characters in a line of the terminal. */
export function rowsForPeople(rows: readonly Row[], width: number): string {
  if (rows.length === 0) return "nothing found\n";
  const readable = rows.map(withBalance);
  const columns = columnsOf(
    readable,
    (name) => optional.test(name) || optionalForPeople.test(name),
  );
  const cells = readable.map((row) => columns.map((name) => readableCell(name, row[name]!)));
  const table = formatTable(columns, cells);
  if (table.split("\n").every((line) => line.length <= width)) return table;
  return cells
    .map((row) => formatFacts(columns.map((name, column) => [name, row[column]!])))
    .join("\n");
}

function readableCell(name: string, value: Value): string {
  if (name.endsWith("timestamp") && typeof value === "bigint" && value > 0n) {
    return formatTimestamp(value);
  }
  return cell(value);
}

/** What an account has, and on which side: `10 credit`. Which side is good depends on the account. */
function withBalance(row: Row): Row {
  const { debits_posted: debits, credits_posted: credits, ...others } = row;
  if (typeof debits !== "bigint" || typeof credits !== "bigint") return row;
  let balance = "0";
  if (debits > credits) balance = `${debits - credits} debit`;
  else if (credits > debits) balance = `${credits - debits} credit`;
  const entries = Object.entries(row).flatMap((entry) =>
    entry[0] === "credits_posted" ? [entry, ["balance", balance] as const] : [entry],
  );
  return Object.fromEntries(entries) as typeof others;
}

/** One object a line. Integers of 64 and 128 bits are decimal strings, since they may not fit a double. */
export function rowsAsJson(rows: readonly Row[]): string {
  return rows
    .map((row) => {
      const text = JSON.stringify(row, (_, value: unknown) =>
        typeof value === "bigint" ? value.toString() : value,
      );
      return `${text}\n`;
    })
    .join("");
}

/** Maximum characters of a line to show around a mistake. */
const excerptMax = 160;

/**
 * The line with the mistake, a caret under its column, and what is wrong.
 * @param where - Begins the sentence: the line's number, for example.
 */
export function mistake(text: string, { message, offset }: StatementError, where = ""): string {
  const lineAt = text.lastIndexOf("\n", offset - 1) + 1;
  const lineEnd = text.indexOf("\n", lineAt);
  let line = text.slice(lineAt, lineEnd < 0 ? text.length : lineEnd).replace(/\r$/, "");
  let column = offset - lineAt;
  if (line.length > excerptMax) {
    const from = Math.max(0, column - excerptMax / 2);
    line = `… ${line.slice(from, from + excerptMax)} …`;
    column += 2 - from;
  }
  // Keep tabs, so that the caret lines up whatever their width.
  const margin = line.slice(0, column).replace(/[^\t]/g, " ");
  return `${line}\n${margin}^\n${where}${message}${message.endsWith("?") ? "" : "."}\n`;
}
