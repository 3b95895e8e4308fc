/**
 * Opens a CSV file, and gives each column its role: the one that `--columns` chooses, or else the one that a table of
 * names has for it.
 *
 * Invariants: every choice of `--columns` is followed or refused. No line above the header is a row.
 */
import { statSync } from "node:fs";
import { UserError } from "../../core/user-error.ts";
import { EncodingError } from "../decode-text.ts";
import { openText, readHead } from "../tables/open-table.ts";
import { shown } from "../tables/table.ts";
import { csvTable, lineEnd, type TextFile } from "../tables/text-tables.ts";
import { isCurrencyLike, isFigureLike, nameKey } from "./cell-kinds.ts";
import { type Column, ColumnFile, type FileKind, type FileRules } from "./column-file.ts";
import { DateSpelling } from "./date-spelling.ts";
import { findStart, type Judge, mostFrequent, type Start } from "./find-start.ts";
import { checkYear } from "./missing-year.ts";
import { otherFormatText } from "./other-formats.ts";
import { Words } from "./words.ts";

interface Choice<Role> {
  readonly role: Role | "skip";
  readonly name: string;
}

type Ranked<Role extends string> = Column<Role> & { readonly rank: number };
type NameReader<Role extends string> = (names: readonly string[]) => Ranked<Role>[];

const unitEnd = /(?:[([]([^()[\]]{1,24})[)\]]|[ _](?:in )?([A-Z]{3}|\p{Sc}))$/u;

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

const positionIn = ({ name }: Choice<string>): number =>
  /^#[1-9]\d{0,2}$/.test(name) ? Number(name.slice(1)) : 0;
const hasName = ({ name }: Choice<string>, written: string): boolean =>
  (nameKey(name) || name) === (nameKey(written) || written);

/** The columns get only the roles that the user chose. A position outranks a name, which two columns may share. */
function nameReader<Role extends string>(
  kind: FileKind<Role>,
  choices: Choice<Role>[],
  words: Words,
): NameReader<Role> {
  const table = new Map<string, { role: Role; rank: number }>();
  for (const role of Object.keys(kind.names) as Role[])
    for (const [rank, name] of kind.names[role].entries()) table.set(nameKey(name), { role, rank });
  return (names) =>
    names.map((written, at) => {
      const name = written.replace(/^["']|["']$/g, "");
      const whole = table.get(nameKey(name));
      const end = whole === undefined ? unitEnd.exec(name) : null;
      const start = end === null ? undefined : table.get(nameKey(name.slice(0, end.index)));
      const found = start !== undefined && kind.figures.includes(start.role) ? start : whole;
      const unit = words.of(end?.[1] ?? end?.[2] ?? "");
      const role = (
        choices.find((choice) => positionIn(choice) === at + 1) ??
        choices.find((choice) => hasName(choice, name))
      )?.role;
      const isCurrency = /^[A-Z]{3,5}$|\p{Sc}/u.test(unit) || isCurrencyLike(unit);
      return {
        at,
        name,
        role,
        isChosen: role !== undefined,
        known: found?.role,
        rank: 3 * (found?.rank ?? 0) + (whole !== undefined ? 0 : isCurrency ? 1 : 2),
        // The user's `Amount (net)` names no currency.
        unit: role === undefined || isCurrency ? unit : "",
      };
    });
}

/** A position fits every line, so it counts only for a name that is known. */
function rolesIn<Role extends string>(columns: Ranked<Role>[], choices: Choice<Role>[]): Set<Role> {
  const roles = columns.flatMap(({ name, role, known }) => {
    const isNamed = known !== undefined || choices.some((choice) => hasName(choice, name));
    return isNamed && role !== "skip" ? [(role ?? known) as Role] : [];
  });
  return new Set(roles);
}

const valuesOf = ({ sample }: Start, { at }: Column<string>): string[] =>
  sample.map((cells) => cells[at] ?? "").filter((cell) => cell !== "");

function checkChoices<Role extends string>(file: ColumnFile<Role>, choices: Choice<Role>[]): void {
  for (const choice of choices) {
    const named = file.columns.filter(
      ({ at, name }) => positionIn(choice) === at + 1 || hasName(choice, name),
    );
    const fault = (text: string) => file.error(text, shown(choice.name));
    if (named.length === 0)
      throw fault(`there is no such column, and ${file.description}; correct --columns.`);
    if (!named.some(({ role }) => role === choice.role))
      throw fault("--columns gives it two roles; leave one out.");
  }
}

function assignRoles<Role extends string>(
  file: ColumnFile<Role>,
  columns: Ranked<Role>[],
  start: Start,
): void {
  const { kind } = file;
  const free = columns.filter(
    (column) =>
      column.role === undefined &&
      column.known !== undefined &&
      !columns.some(({ role }) => role === column.known) &&
      (kind.fits?.(column.known, column.name, valuesOf(start, column)) ?? true),
  );
  for (const column of free) {
    const { known, rank, at } = column;
    const isAlike = (other: Column<Role>): boolean =>
      kind.texts !== undefined &&
      (kind.texts.includes(known!) ||
        valuesOf(start, other).join() === valuesOf(start, column).join());
    const yieldsTo = (other: Ranked<Role>): boolean =>
      other.known === known &&
      (other.rank < rank || (other.rank === rank && other.at < at && isAlike(other)));
    if (kind.repeatable.includes(known!) || !free.some(yieldsTo)) column.role = known;
  }
  for (const { role, name, at } of columns) {
    if (role === undefined || role === "skip" || kind.repeatable.includes(role)) continue;
    const first = file.column(role)!.at;
    if (first === at) continue;
    throw file.error(
      `two columns give the ${role}; leave the wrong one out with --columns=skip=#${first + 1} or --columns=skip=#${at + 1}.`,
      shown(name),
    );
  }
}

/** Sorting a sheet moves its header down. */
function refuseRowsAbove(file: ColumnFile<string>, { titles, line }: Start): void {
  const figures = file.columns.filter(({ role }) => /^(?:amount|debit|credit)$/.test(role ?? ""));
  const row = titles.find(
    ({ cells }) => file.hasDate(cells) && figures.some(({ at }) => isFigureLike(cells[at] ?? "")),
  );
  if (row === undefined) return;
  throw file.errorAt(
    row.line,
    null,
    `this looks like a row, but the header is in line ${line}; move the header above it, or delete this line if it is a title.`,
  );
}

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

/** A workbook or a PDF is no valid text either, but no `--encoding` helps there. */
function openCsvText(path: string, { noun }: FileKind<string>, { encoding }: FileRules): TextFile {
  const start = readHead(path);
  try {
    return openText(path, encoding, start);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    const otherFormat = otherFormatText(start.head.toString("latin1").split(lineEnd, 1)[0]!, noun);
    throw otherFormat === undefined ? error : new UserError(`'${path}' ${otherFormat}.`);
  }
}

function noTableError({ path }: TextFile, { example }: FileKind<string>): UserError {
  return new UserError(
    `'${path}' has no CSV header, and no row with a date; give a file with a header such as '${example}', or name the language of its dates with --date-language=CODE.`,
  );
}

/** @throws {UserError} */
export function openColumns<Role extends string>(
  path: string,
  kind: FileKind<Role>,
  rules: FileRules,
): ColumnFile<Role> {
  const choices = choicesOf(kind, rules);
  const words = new Words(rules.words);
  const spelling = new DateSpelling(rules.dateLanguage);
  if (rules.year !== undefined) checkYear(rules.year);
  const read = nameReader(kind, choices, words);
  const guard = changeGuard(path);
  const text = openCsvText(path, kind, rules);
  const judge: Judge = (names) => {
    const roles = rolesIn(read(names), choices);
    return kind.isHeader(roles) ? "whole" : roles.size > 1 ? "partial" : undefined;
  };
  const found = findStart(text.head, judge, (cell) => spelling.isDate(cell));
  const translated = (cell: string): string =>
    found!.isDate(cell) ? cell : words.inFigure(words.of(cell));
  const start =
    found && rules.words?.length
      ? { ...found, sample: found.sample.map((cells) => cells.map(translated)) }
      : found;
  // A memo of several lines may look like another format.
  const hasHeader = start?.names && kind.isHeader(rolesIn(read(start.names), choices));
  const otherFormat = hasHeader ? undefined : otherFormatText(text.head, kind.noun);
  if (otherFormat !== undefined) throw new UserError(`'${path}' ${otherFormat}.`);
  if (start === undefined) throw noTableError(text, kind);

  const { line, delimiter, sample } = start;
  const dated = sample.filter((cells) => cells.some(start.isDate));
  const widest = sample.reduce((most, { length }) => Math.max(most, length), 0);
  const length = Math.max(
    start.names?.length ?? mostFrequent(dated.map((cells) => cells.length)),
    ...choices.map(positionIn).filter((position) => position <= widest),
  );
  const names = Array.from({ length }, (_, at) =>
    start.names ? (start.names[at] ?? "") : `#${at + 1}`,
  );
  const columns = read(names);
  // A row may begin with a number such as `#1042`, and leave out its empty cells at the end.
  const isRow = (cells: readonly string[]): boolean =>
    cells.length >= Math.min(4, length) || (cells.some(start.isDate) && cells.some(isFigureLike));
  const layout = { line, delimiter, isRow };
  const table = csvTable(text, start.names ? layout : { ...layout, names });
  const file = new ColumnFile(table, kind, columns, words, start, guard);
  checkChoices(file, choices);
  assignRoles(file, columns, start);
  refuseRowsAbove(file, start);
  return file;
}
