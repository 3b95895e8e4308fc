/**
 * The file in which a user pairs rows and entries by hand, by giving their lines the same text in the column `match`.
 *
 * Spreadsheets rewrite dates, amounts and long numbers, so only `id` and `match` are read back. An id is a word that
 * they leave alone. A row's id is a digest of its content, not of its place, so it is unknown once the row has changed.
 *
 * Invariants: an item is in at most one match, and the sums are those of the statement and the books, not of this file.
 */
import { createHash } from "node:crypto";
import { UserError } from "../../core/user-error.ts";
import { writeOutput } from "../../formats/output-file.ts";
import { currencyOf, figureOf, type Sheet } from "../../formats/sheets/sheets.ts";
import { csvText, inChunks } from "../../formats/sheets/text-forms.ts";
import { textOf } from "../../formats/tables/cells.ts";
import { binaryFormatOf, openText, readHead } from "../../formats/tables/open-table.ts";
import { errorAt, shown } from "../../formats/tables/table.ts";
import { csvTable, delimiters, lineEnd, type TextFile } from "../../formats/tables/text-tables.ts";
import type { Money } from "../../protocol/books/values.ts";
import {
  type BookItem,
  byDay,
  dateOf,
  dayNumber,
  excessOf,
  type Group,
  type Item,
  isEntry,
  type Span,
  type StatementItem,
  shortened,
  sumOf,
} from "./items.ts";
import { Usage } from "./limits.ts";

export interface HandMatch extends Group {
  readonly label: string;
}

type RowIds = ReadonlyMap<StatementItem, string>;
type MoneyOf = (units: bigint) => Money;

const idPattern = /^(row|entry)-(\d{4}-\d\d-\d\d)-[0-9a-f]{16}$/;
const labelMax = 40;

/** The date tells how far the books must be read to find an entry of another month. */
function idOf(side: "row" | "entry", { day }: Item, content: string): string {
  const digest = createHash("sha256").update(content).digest("hex").slice(0, 16);
  return [side, dateOf(day), digest].join("-");
}

const entryId = (entry: BookItem): string => idOf("entry", entry, entry.key);

/** Equal rows are interchangeable, so they are numbered. */
export function rowIds(rows: readonly StatementItem[]): RowIds {
  const copies = new Map<string, number>();
  return new Map(
    rows.map((row) => {
      const first = idOf("row", row, JSON.stringify([`${row.units}`, row.references, row.memo]));
      const copy = copies.get(first) ?? 0;
      copies.set(first, copy + 1);
      return [row, copy === 0 ? first : idOf("row", row, `${first} ${copy}`)];
    }),
  );
}

/** @param kinds - The groups to list, by what the column `kind` says of them. */
export function writeMatches(
  path: string,
  kinds: readonly (readonly [string, readonly (Group | HandMatch)[]])[],
  ids: RowIds,
  money: MoneyOf,
): Promise<void> {
  const sheet: Sheet<(typeof kinds)[number]> = {
    columns: "id match kind date statement books currency line reference key memo".split(" "),
    figures: ["statement", "books"],
    *rowsOf([kind, groups]) {
      const [code, figure] = [currencyOf(money(0n)), (item: Item) => figureOf(money(item.units))];
      for (const group of groups) {
        const start = (id: string, { day }: Item): string[] => [
          id,
          "label" in group ? group.label : "",
          kind,
          dateOf(day),
        ];
        for (const row of group.rows) {
          const { line, reference, memo } = row;
          yield [
            ...start(ids.get(row)!, row),
            figure(row),
            "",
            code,
            `${line}`,
            reference,
            "",
            memo,
          ];
        }
        for (const entry of group.entries) {
          const { key, memo } = entry;
          yield [...start(entryId(entry), entry), "", figure(entry), code, "", "", key, memo];
        }
      }
    },
  };
  return writeOutput(path, async (file) => {
    // Without this mark, Excel takes UTF-8 for the local code page.
    await file.append(Buffer.from("\ufeff"));
    for await (const chunk of inChunks(csvText(sheet, kinds)))
      await file.append(Buffer.from(chunk));
  });
}

function findHeader({ path, head }: TextFile) {
  for (const [index, text] of head.split(lineEnd).entries()) {
    for (const delimiter of delimiters) {
      const names = text.split(delimiter).map((name) => name.replace(/["'\s]/g, "").toLowerCase());
      const [idAt, labelAt] = [names.indexOf("id"), names.indexOf("match")];
      if (idAt < 0 || labelAt < 0) continue;
      if (names.lastIndexOf("id") !== idAt || names.lastIndexOf("match") !== labelAt)
        throw new UserError(`'${path}' has two columns named id or match; remove one.`);
      const isRow = (cells: readonly string[]): boolean => cells.length >= 2;
      return { line: index + 1, delimiter, isRow, idAt, labelAt };
    }
  }
  throw new UserError(
    `'${path}' has no header with the columns id and match; write it with --write-matches, and save it as CSV.`,
  );
}

function dayIn(id: string): number | undefined {
  const date = idPattern.exec(id)?.[2] ?? "";
  const day = dayNumber(date);
  return Number.isNaN(day) || dateOf(day) !== date ? undefined : day;
}

export class MatchesFile {
  /** The lines that have a label, by id. */
  private readonly paired = new Map<string, { line: number; label: string }>();
  private readonly days = new Set<number>();

  private constructor(
    private readonly path: string,
    private readonly ids: RowIds,
    private readonly money: MoneyOf,
  ) {}

  /** @throws {UserError} also if the file was written for another statement. */
  static async read(path: string, ids: RowIds, money: MoneyOf): Promise<MatchesFile> {
    const file = new MatchesFile(path, ids, money);
    const start = readHead(path);
    if (binaryFormatOf(start.head) !== undefined)
      throw new UserError(
        `'${path}' is a workbook or another binary file; save it as CSV in UTF-8.`,
      );
    // `--encoding` names the encoding of the bank, and says nothing about the user's spreadsheet.
    const text = openText(path, null, start);
    const header = findHeader(text);
    const known = new Set(ids.values());
    const usage = new Usage(`'${path}'`, "delete the lines without a match");
    for await (const { rows } of csvTable(text, header).pages()) {
      usage.add("rows and entries", rows.length);
      for (const { line, cells } of rows) {
        const id = textOf(cells[header.idAt]).trim().toLowerCase();
        const label = textOf(cells[header.labelAt]).trim();
        if (idPattern.test(id) && id.startsWith("row") && !known.has(id)) {
          throw file.fault(
            line,
            "the statement has no such row, so it or the options have changed since this file was written; delete the line, or write a new file with --write-matches.",
          );
        }
        if (label !== "") file.add(line, id, label);
      }
    }
    return file;
  }

  private add(line: number, id: string, label: string): void {
    const day = dayIn(id);
    if (day === undefined)
      throw this.fault(
        line,
        `${shown(id)} is no id that --write-matches wrote; restore or delete the line.`,
      );
    if (label.length > labelMax) {
      throw this.fault(
        line,
        `the match ${shown(label)} is too long; use up to ${labelMax} characters.`,
      );
    }
    const earlier = this.paired.get(id);
    if (earlier !== undefined)
      throw this.fault(line, `line ${earlier.line} has the same id; delete one of them.`);
    this.paired.set(shortened(id), { line, label: shortened(label) });
    this.days.add(day);
  }

  /** With the days of all that is paired. */
  widened({ from, through }: Span): Span {
    for (const day of this.days) [from, through] = [Math.min(from, day), Math.max(through, day)];
    return { from, through };
  }

  pairs(item: StatementItem | BookItem): boolean {
    return this.days.has(item.day) && this.paired.has(this.idOf(item));
  }

  /** @throws {UserError} for an unknown entry, or unequal sums. */
  matchesIn(all: Group): HandMatch[] {
    const { money } = this;
    const items = new Map<string, StatementItem | BookItem>();
    for (const item of [...all.rows, ...all.entries])
      if (this.days.has(item.day)) items.set(this.idOf(item), item);
    const matches = new Map<string, HandMatch & { line: number }>();
    for (const [id, { line, label }] of this.paired) {
      const item = items.get(id);
      if (item === undefined) {
        throw this.fault(
          line,
          "the account has no such entry, or it has been reversed; delete the line, and check the rest of its match.",
        );
      }
      const match = matches.get(label.toLowerCase()) ?? { label, line, rows: [], entries: [] };
      matches.set(label.toLowerCase(), match);
      if (isEntry(item)) match.entries.push(item);
      else match.rows.push(item);
    }
    for (const match of matches.values()) {
      const { label, line, rows, entries } = match;
      if (excessOf(match) !== 0n) {
        throw this.fault(
          line,
          `the match ${shown(label)} has ${money(sumOf(rows))} in the statement, but ${money(sumOf(entries))} in the books; pair other lines, or book the difference of ${money(excessOf(match))} first.`,
        );
      }
      rows.sort(byDay);
      entries.sort(byDay);
    }
    return [...matches.values()];
  }

  private idOf(item: StatementItem | BookItem): string {
    return isEntry(item) ? entryId(item) : this.ids.get(item)!;
  }

  private fault(line: number, text: string): UserError {
    return errorAt({ path: this.path, unit: "line" }, line, null, text);
  }
}
