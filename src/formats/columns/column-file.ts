/**
 * A CSV file that some program or person wrote, whose columns have *roles*. open-columns.ts finds them.
 *
 * Invariant: a role has at most one column, unless it is `repeatable`. A column without a role is still listed, so that
 * the caller can name it.
 */

import type { UserError } from "../../core/user-error.ts";
import { textOf } from "../tables/cells.ts";
import { errorAt, type RawRow, shown, type Table } from "../tables/table.ts";
import { delimiters } from "../tables/text-tables.ts";
import { compactDate, type DateRules } from "./file-dates.ts";
import { plain, type Start } from "./find-start.ts";
import type { Words } from "./words.ts";

export interface FileKind<Role extends string> {
  readonly noun: "journal" | "statement";
  /** The names of each role, compared by `nameKey`. If a file has several, the earlier name wins. */
  readonly names: Readonly<Record<Role, readonly string[]>>;
  /** The roles with amounts. Their names may end with a currency, as in `Debit (USD)`. */
  readonly figures: readonly Role[];
  /** The roles that several columns may have. */
  readonly repeatable: readonly Role[];
  /** Roles that cannot change money, so that the first of two columns with one name may take them. */
  readonly texts?: readonly Role[];
  /** The first line that passes is the header. */
  isHeader(roles: ReadonlySet<Role>): boolean;
  /** Whether a column's first values suit the role of its name. `Valuta` is a currency or a date, by country. */
  fits?(role: Role, name: string, values: readonly string[]): boolean;
  /** The columns of the simplest file, for messages. */
  readonly example: string;
}

export interface FileRules extends DateRules {
  /** It applies to a file without a byte order mark. */
  readonly encoding?: string | undefined;
  /** Each is `ROLE=NAME`, or several with commas between. `#3` is the third column. The role `skip` leaves one out. */
  readonly columns?: readonly string[] | undefined;
  /** Each is `MEANING=WORD`, or several with commas between. */
  readonly statuses?: readonly string[] | undefined;
  /** The same, for currencies and sides. */
  readonly words?: readonly string[] | undefined;
}

export interface Column<Role extends string> {
  /** From 0. */
  readonly at: number;
  /** In a file without a header, its position, such as `#3`. */
  readonly name: string;
  /** Undefined if the name is unknown, or another column has its role. */
  role: Role | "skip" | undefined;
  /** `--columns` gave it its role, which therefore never changes. */
  readonly isChosen: boolean;
  /** The role that the table gives its name. */
  readonly known: Role | undefined;
  /** The currency in its name, or "". */
  readonly unit: string;
}

/** How `--columns` can name a column, whatever its name. */
export const positionOf = ({ at }: Column<string>): string => `#${at + 1}`;
export const labelOf = (column: Column<string>): string => column.name || positionOf(column);

/** Most cells need no cleaning. */
const needsCleaning = /[^ -~]|^[ '=]| {2}| $/;
const listedMax = 30;

export const looksLikeRow = (text: string, width: number): boolean =>
  /\d[-/. ]\w{1,9}[-/. ]\d|\d{8}|\d, \d{4}/.test(text) &&
  delimiters.some((delimiter) => text.split(delimiter).length >= Math.max(4, width / 2));

export class ColumnFile<Role extends string> {
  constructor(
    private readonly table: Table,
    readonly kind: FileKind<Role>,
    readonly columns: readonly Column<Role>[],
    readonly words: Words,
    private readonly start: Start,
    private readonly refuseIfChanged: () => void,
  ) {}

  /** The cells of the first rows that have a date. */
  get sample(): Start["sample"] {
    return this.start.sample.filter((cells) => cells.some(this.isDate) || this.hasDate(cells));
  }

  /** In the column of dates. Only that place tells the dates `03.10` and `0310` from amounts. */
  hasDate(cells: readonly string[]): boolean {
    const cell = cells[this.columns.findIndex(({ role }) => role === "date")] ?? "";
    return this.isDate(cell) || /^\d\d?\.\d\d(?: |$)/.test(cell) || compactDate.test(cell);
  }

  get isDate(): Start["isDate"] {
    return this.start.isDate;
  }

  /** What the user needs to name the columns: a clause. */
  get description(): string {
    const { names } = this.start;
    const cells = (names ?? this.sample[0] ?? []).flatMap((cell, at) =>
      cell === "" ? [] : `#${at + 1} ${shown(cell)}`,
    );
    const text = cells.slice(0, listedMax).join(", ") + (cells.length > listedMax ? ", …" : "");
    return names ? `the header has ${text}` : `the file has no CSV header, and a row has ${text}`;
  }

  column(role: Role): Column<Role> | undefined {
    return this.columns.find((column) => column.role === role);
  }

  columnsOf(role: Role): Column<Role>[] {
    return this.columns.filter((column) => column.role === role);
  }

  errorAt(line: number, column: string | null, text: string): UserError {
    return errorAt(this.table, line, column, text);
  }

  /** About the file's columns. */
  error(text: string, column: string | null = null): UserError {
    return this.errorAt(this.start.line, column, text);
  }

  /** A cell with single spaces, or "" if the column is absent. @throws {UserError} */
  text(row: RawRow, column: Column<Role> | undefined): string {
    if (column === undefined) return "";
    const cell = (row.cells[column.at] ?? "") as string;
    if (cell === "" || !needsCleaning.test(cell)) return cell;
    // Another program has lost a character here. That matters in a journal, whose texts are stored for ever.
    if (cell.includes("\ufffd") && this.kind.noun === "journal") {
      throw this.errorAt(
        row.line,
        column.role ?? shown(column.name),
        `${shown(cell)} has the mark of a lost character (U+FFFD); correct it, or export the file again.`,
      );
    }
    // A memo may begin with a real apostrophe.
    if (column.role === "memo" && /^\s*'\p{L}/u.test(cell)) return plain(cell);
    // Some banks put a tab after the closing quote of a figure, so that the parser keeps the quotes.
    return plain(textOf(cell.replace(/^"([-+\d][\d.,]*)"\s+$/, "$1")));
  }

  /** A cell with the user's words translated. @param role - See `Words.inFigure`. @throws {UserError} */
  figure(row: RawRow, column: Column<Role> | undefined, role?: string): string {
    return this.words.inFigure(this.text(row, column), role, (advice) => {
      throw this.errorAt(row.line, column!.role ?? null, advice);
    });
  }

  /** From the beginning, without empty rows and repeated headers. @throws {UserError} for a damaged or changed file. */
  async *pages(): ReturnType<Table["pages"]> {
    const { columns } = this;
    const width = columns.findLastIndex(({ name, role }) => name !== "" || role !== undefined) + 1;
    for await (const page of this.table.pages()) {
      for (const [at, row] of page.rows.entries()) {
        const spansLines = page.rows[at + 1]?.line !== row.line + 1;
        const fault = this.shapeFault(row.cells as string[], width, spansLines);
        if (fault !== null) throw this.errorAt(row.line, null, fault);
      }
      yield page;
    }
    this.refuseIfChanged();
  }

  private shapeFault(cells: readonly string[], width: number, spansLines: boolean): string | null {
    if (cells.length > width) {
      const extra = cells.findIndex((cell, at) => at >= width && textOf(cell) !== "");
      const fault = `the row has more values than ${this.start.names ? "the header has names" : "most rows"}; put quotes around values that contain the separator`;
      if (cells.length > this.columns.length && this.hasSplitAmount(cells)) return `${fault}.`;
      if (extra >= 0)
        return `${fault}, or if #${extra + 1} is a column, give it a role or skip it with --columns=ROLE=#${extra + 1}.`;
    }
    // A stray quote ends at the next one, however many rows later.
    if (!spansLines) return null;
    for (const cell of cells) {
      if (
        cell.includes("\n") &&
        cell
          .split("\n")
          .slice(1)
          .some((text) => looksLikeRow(text, width))
      )
        return "a quoted value contains what looks like the next row; close the quote, or write the value on one line.";
    }
    return null;
  }

  /** `12,50` or `1,250.00` may have pushed an empty cell out of the row. An amount that has its decimals is whole. */
  private hasSplitAmount(cells: readonly string[]): boolean {
    return (
      this.start.delimiter === "," &&
      this.columns.some(
        ({ at, role }) =>
          this.kind.figures.includes(role as Role) &&
          /(?<![.,]\d?)\d$/.test(cells[at]!) &&
          /^\d/.test(textOf(cells[at + 1])),
      )
    );
  }
}
