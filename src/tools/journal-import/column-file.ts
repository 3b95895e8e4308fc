/**
 * Opens a CSV file that some program or person wrote, and finds what its columns mean. The separator, the encoding and
 * the title rows above the header are recognized. A table of names gives each column its *role*, and `--columns`
 * overrides the table.
 *
 * Invariant: a role has at most one column, unless it is `repeatable`. A column without a role is still listed, so that
 * the caller can name it.
 */
import { statSync } from "node:fs";
import { UserError } from "../../core/user-error.ts";
import { textOf } from "../../formats/tables/cells.ts";
import { openText } from "../../formats/tables/open-table.ts";
import { errorAt, type RawRow, shown, type Table } from "../../formats/tables/table.ts";
import { csvTable, delimiters, lineEnd, type TextFile } from "../../formats/tables/text-tables.ts";

export interface FileKind<Role extends string> {
  /** The names of each role, compared by `nameKey`. If a file has several, the earlier name wins. */
  readonly names: Readonly<Record<Role, readonly string[]>>;
  /** The roles with amounts. Their names may end with a currency, as in `Debit (USD)`. */
  readonly figures: readonly Role[];
  /** A role that `--columns` may give to several columns. */
  readonly repeatable?: Role;
  /** The first line that passes is the header. Let one role be missing, for a message that names it. */
  isHeader(roles: ReadonlySet<Role>): boolean;
  /** What to do about a file without a header: the end of a sentence. */
  readonly advice: string;
}

export interface FileRules {
  /** For a file that is neither UTF-8 nor UTF-16. */
  readonly encoding?: string | undefined;
  /** Each is `ROLE=NAME`, or several with commas between. `#3` is the third column. The role `skip` leaves one out. */
  readonly columns?: readonly string[] | undefined;
}

export interface Column<Role extends string> {
  /** From 0. */
  readonly at: number;
  readonly name: string;
  /** Undefined if the name is unknown, or another column has its role. */
  role: Role | "skip" | undefined;
  /** The role that the table gives its name. */
  readonly known: Role | undefined;
  /** The currency in its name, or "". */
  readonly unit: string;
}

interface Choice<Role> {
  readonly role: Role | "skip";
  readonly name: string;
}

/** `*Account Code`, `account_code` and `AccountCode` are one name, and so are `Débit` and `Debit`. */
export const nameKey = (name: string): string =>
  name
    .normalize("NFD")
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\p{Sc}#%]/gu, "");

/** Programs differ in the spaces, line ends and accents that they save. */
export const plain = (text: string): string => text.replace(/\s+/g, " ").trim().normalize();
/** Most cells need no cleaning. */
const needsCleaning = /[^ -~]|^[ '=]| {2}| $/;

const columnsMax = 1000;
const unitEnd = /(?:[([]([^()[\]]{1,24})[)\]]| (?:in )?([A-Z]{3}|\p{Sc}))$/u;

function choicesOf<Role extends string>(kind: FileKind<Role>, rules: FileRules): Choice<Role>[] {
  const roles = [...Object.keys(kind.names), "skip"] as (Role | "skip")[];
  const pairs = (rules.columns ?? []).flatMap((list) => list.split(/,(?= ?[\w-]+ ?=)/));
  return pairs.map((pair) => {
    const [word, ...rest] = pair.split("=");
    const role = roles.find((each) => each === word!.trim());
    const name = rest.join("=").trim();
    if (role !== undefined && name !== "") return { role, name };
    throw new UserError(
      `--columns has ${shown(pair)}; write ROLE=NAME, with one of the roles ${roles.join(", ")}.`,
    );
  });
}

const isChosen = ({ name }: Choice<string>, column: Column<string>): boolean =>
  name === `#${column.at + 1}` || (nameKey(name) || name) === (nameKey(column.name) || column.name);

type Ranked<Role extends string> = Column<Role> & { readonly rank: number };

/** The columns get only the roles that the user chose. */
function headerReader<Role extends string>(kind: FileKind<Role>, choices: Choice<Role>[]) {
  const table = new Map<string, { role: Role; rank: number }>();
  for (const role of Object.keys(kind.names) as Role[])
    for (const [rank, name] of kind.names[role].entries()) table.set(nameKey(name), { role, rank });
  return (names: readonly string[]): Ranked<Role>[] =>
    names.map((written, at) => {
      const name = plain(written).replace(/^["']|["']$/g, "");
      const whole = table.get(nameKey(name));
      const end = whole === undefined ? unitEnd.exec(name) : null;
      const start = end === null ? undefined : table.get(nameKey(name.slice(0, end.index)));
      const found = start !== undefined && kind.figures.includes(start.role) ? start : whole;
      const unit = end?.[1] ?? end?.[2] ?? "";
      const column = {
        at,
        name,
        known: found?.role,
        rank: 2 * (found?.rank ?? 0) + (whole === undefined ? 1 : 0),
        unit,
        role: undefined,
      };
      const role = choices.find((choice) => isChosen(choice, column))?.role;
      // The user's `Amount (net)` names no currency.
      const hasUnit = role === undefined || /^[A-Z]{3,5}$|\p{Sc}/u.test(unit);
      return { ...column, role, unit: hasUnit ? unit : "" };
    });
}

/** Quotes protect separators and line ends. */
function namesIn(lines: readonly string[], delimiter: string): string[] {
  const names = [""];
  let isQuoted = false;
  for (const line of lines) {
    for (const character of `${line} `) {
      if (character === '"' && (isQuoted || names.at(-1)!.trim() === "")) isQuoted = !isQuoted;
      else if (character === delimiter && !isQuoted) names.push("");
      else names[names.length - 1] += character;
    }
    if (!isQuoted) break;
  }
  return names;
}

const looksLikeRow = (text: string, width: number): boolean =>
  /\d[-/. ]\w{1,9}[-/. ]\d|\d{8}|\d, \d{4}/.test(text) &&
  delimiters.some((delimiter) => text.split(delimiter).length >= Math.max(4, width / 2));

/** Undefined for a file that cannot be read, which its reader reports. */
function versionOf(path: string): string | undefined {
  try {
    const { size, mtimeMs } = statSync(path);
    return `${size} ${mtimeMs}`;
  } catch {
    return undefined;
  }
}

/** A file that is still being written may end within an amount, and one that was saved again may have other columns. */
function changeGuard(path: string): () => void {
  const version = versionOf(path);
  return () => {
    if (versionOf(path) === version) return;
    throw new UserError(`'${path}' changed while it was read; try again when it is complete.`);
  };
}

export class ColumnFile<Role extends string> {
  constructor(
    private readonly table: Table,
    readonly kind: FileKind<Role>,
    readonly columns: readonly Column<Role>[],
    private readonly refuseIfChanged: () => void,
  ) {}

  get headerLine(): number {
    return this.table.headerLine!;
  }

  column(role: Role): Column<Role> | undefined {
    return this.columns.find((column) => column.role === role);
  }

  errorAt(line: number, column: string | null, text: string): UserError {
    return errorAt(this.table, line, column, text);
  }

  /** A cell with single spaces, or "" if the column is absent. @throws {UserError} */
  text(row: RawRow, column: Column<Role> | undefined): string {
    if (column === undefined) return "";
    const cell = (row.cells[column.at] ?? "") as string;
    if (cell === "" || !needsCleaning.test(cell)) return cell;
    if (cell.includes("\ufffd")) {
      throw this.errorAt(
        row.line,
        column.role ?? shown(column.name),
        `${shown(cell)} has an unreadable character; save the file as UTF-8, or name its encoding, such as --encoding=windows-1252.`,
      );
    }
    // A memo may begin with a real apostrophe.
    return plain(column.role === "memo" && /^\s*'\p{L}/u.test(cell) ? cell : textOf(cell));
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
      // `12,50` may have pushed an empty cell out of the row.
      const isSplit = ({ at, role }: Column<Role>): boolean =>
        this.kind.figures.includes(role as Role) &&
        /\d$/.test(cells[at]!) &&
        /^\d/.test(textOf(cells[at + 1]));
      const isShifted = cells.length > this.columns.length && this.columns.some(isSplit);
      if (isShifted || cells.slice(width).some((cell) => textOf(cell) !== ""))
        return "the row has more values than the header has names; put quotes around values that contain the separator.";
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
}

function assignRoles<Role extends string>(
  file: ColumnFile<Role>,
  columns: Ranked<Role>[],
  choices: Choice<Role>[],
): void {
  const fault = (name: string, text: string) => file.errorAt(file.headerLine, shown(name), text);
  for (const choice of choices) {
    const column = columns.find((each) => isChosen(choice, each));
    if (column === undefined)
      throw fault(choice.name, "the header has no such column; correct --columns.");
    if (column.role !== choice.role)
      throw fault(choice.name, "--columns gives it two roles; leave one out.");
  }
  const free = columns.filter(({ role }) => role === undefined);
  for (const column of free) {
    const { known, rank } = column;
    if (choices.some(({ role }) => role === known)) continue;
    if (!free.some((other) => other.known === known && other.rank < rank)) column.role = known;
  }
  for (const { role, name, at } of columns) {
    if (
      role === undefined ||
      role === "skip" ||
      role === file.kind.repeatable ||
      file.column(role)!.at === at
    )
      continue;
    throw fault(
      name,
      `two columns give the ${role}; remove one, or leave it out with --columns=skip=#${at + 1}.`,
    );
  }
}

function headerAdvice({ path, head }: TextFile, advice: string): string {
  if (/^\d{4}[-/.]\d\d?[-/.]\d.{0,500}\r?\n[ \t]+\S|^include \S/m.test(head))
    return `'${path}' is a plain-text journal; convert it with 'hledger -f FILE print -O csv -o journal.csv', and give that file.`;
  if (head.split("\n", 10).some((line) => line.includes("\ufffd")))
    return `'${path}' has no CSV header that can be read; name its encoding, such as --encoding=windows-1252, or ${advice}.`;
  return `'${path}' has no CSV header; ${advice}.`;
}

/** @throws {UserError} */
export function openColumns<Role extends string>(
  path: string,
  kind: FileKind<Role>,
  rules: FileRules,
): ColumnFile<Role> {
  const choices = choicesOf(kind, rules);
  const guard = changeGuard(path);
  const text = openText(path, undefined, rules.encoding);
  // The first bytes of zip (xlsx, ods), gzip and xls, as far as they survive decoding.
  if (
    ["PK\x03\x04", "\x1f"].some((start) => text.head.startsWith(start)) ||
    text.head[2] === "\x11"
  ) {
    throw new UserError(
      `'${path}' is a workbook or an archive; save its sheet as "CSV UTF-8", or unpack it, and give that file.`,
    );
  }
  const read = headerReader(kind, choices);
  const lines = text.head.split(lineEnd);
  for (const [index, line] of lines.entries()) {
    for (const delimiter of delimiters.filter((each) => line.includes(each))) {
      const columns = read(namesIn(lines.slice(index, index + 10), delimiter).slice(0, columnsMax));
      // A position fits every line, so a row with a date or an amount there must not pass for the header.
      const named = columns.filter(({ name }) => /\p{L}/u.test(name));
      const roles = named.flatMap(({ role, known }) =>
        role === "skip" ? [] : (role ?? known ?? []),
      );
      if (!kind.isHeader(new Set(roles as Role[]))) continue;
      const layout = { line: index + 1, delimiter, rowCellsMin: Math.min(4, columns.length) };
      const file = new ColumnFile(csvTable(text, layout), kind, columns, guard);
      assignRoles(file, columns, choices);
      return file;
    }
  }
  throw new UserError(headerAdvice(text, kind.advice));
}
