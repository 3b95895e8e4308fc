/**
 * Finds the layout of a journal's file, and gives its rows as text by role. There are two layouts: a row has one account
 * and belongs to a voucher, or it has a *pair* of accounts and is an entry by itself.
 *
 * Invariant: every value is used, known to be harmless, skipped by its column's name, or makes its column `unknown`.
 */
import { UserError } from "../../core/user-error.ts";
import { withoutGuards } from "../../formats/sheets/text-forms.ts";
import { type RawRow, shown } from "../../formats/tables/table.ts";
import {
  type Column,
  type ColumnFile,
  type FileRules,
  nameKey,
  openColumns,
  plain,
} from "./column-file.ts";
import { harmlessValues, journalKind, type Role, secondRoles } from "./column-names.ts";

/** Vouchers are held in memory, because they are checked and sorted before the first is booked. */
export const fileLimits = { rows: 2_000_000, vouchers: 1_000_000, characters: 128 * 2 ** 20 };

export const tooLarge = (path: string): UserError =>
  new UserError(
    `'${path}' has more than two million rows, a million entries or 128 MiB of text to store; divide it between two dates.`,
  );

type TextRole = Exclude<Role, "line-memo" | "account-type" | "reference" | "party" | "tag">;

export interface WrittenRow
  extends Readonly<Record<TextRole | "lineMemo" | "accountType", string>> {
  readonly line: number;
  /** In the order of `tagNames`. */
  readonly tags: readonly string[];
  /** A currency's code in an unknown column. */
  readonly stray: { readonly column: string; readonly code: string } | undefined;
}

export interface ColumnUse {
  readonly name: string;
  /** `"unused"`: empty, or known not to change money. `"skip"`: left out by `--columns`. */
  readonly role: Role | "unused" | "unknown" | "skip";
}

const labelOf = ({ name, at }: Column<Role>): string => name || `#${at + 1}`;
const none: readonly string[] = [];
/** Without it, a large file has few different dates to read. */
const localClock = /[ T](?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d+)?)?$/;

/** Our hledger export writes special characters as in a URL. */
export const percentDecoded = (text: string): string =>
  text.replace(/(?:%[0-9A-F]{2})+/g, (run) =>
    Buffer.from(run.replaceAll("%", ""), "hex").toString(),
  );

/** Whether debit and credit are accounts. A file with all four columns shows that only in its values. */
async function hasPairs(file: ColumnFile<Role>): Promise<boolean> {
  if (!file.column("account")) return true;
  const sides = [file.column("debit"), file.column("credit")];
  if (!file.column("amount") || sides.includes(undefined)) return false;
  const isAccount = (text: string): boolean => /[1-9]|^\D*\p{L}\D*$/u.test(text);
  for await (const { rows } of file.pages()) {
    if (rows.length > 0)
      return rows.every((row) => sides.every((side) => isAccount(file.text(row, side))));
  }
  return false;
}

const isClassicMemo = ({ name }: Column<Role>): boolean =>
  ["memo", "description"].includes(nameKey(name));

/** The roles that depend on the other columns. */
function completeRoles(file: ColumnFile<Role>, isPaired: boolean): void {
  const free = (key: string) =>
    file.columns.find(({ name, role }) => role === undefined && nameKey(name) === key);
  const give = (role: Role, column: Column<Role> | undefined): void => {
    if (column !== undefined && !file.column(role)) column.role = role;
  };
  if (free("state") || free("recorded")) give("key", free("key"));
  if (file.column("key")) give("account-type", free("type"));
  if (file.column("group")) give("voucher", free("code"));
  if (isPaired) {
    // Release 0.2.0 knew only these two names, and the memo is part of a row's key.
    const classic = file.columns.find((column) => column.role !== "skip" && isClassicMemo(column));
    const memo = file.column("memo");
    if (classic && !classic.role && memo?.known === "memo")
      [memo.role, classic.role] = [undefined, "memo"];
    for (const role of ["account", "side", "title", "account-type"] as const) {
      const column = file.column(role);
      if (column !== undefined) column.role = undefined;
    }
  }
  for (const column of file.columns) {
    const second = column.role === undefined && column.known && secondRoles[column.known];
    if (second && file.column(column.known!)) give(second, column);
  }
  give("memo", file.column("comment"));
}

function requireColumns(file: ColumnFile<Role>, isPaired: boolean): void {
  const figures: Role[] = isPaired || !file.column("amount") ? ["debit", "credit"] : [];
  const needed: Role[] = ["date", ...figures, isPaired ? "amount" : "account"];
  const missing = needed.find((role) => !file.column(role));
  if (missing === undefined) return;
  throw file.errorAt(
    file.headerLine,
    missing,
    "the column is missing; a row needs a date, and either an account with an amount or with debit and credit, or a debit account, a credit account and an amount. Name yours with --columns=ROLE=NAME.",
  );
}

export class JournalFile {
  readonly by: Partial<Record<Role, Column<Role>>>;
  readonly tagNames: readonly string[];
  /** Release 0.2.0 would have imported the file without its memos. */
  readonly hasNewMemo: boolean;
  private readonly tagColumns: readonly Column<Role>[];
  private readonly others: readonly { column: Column<Role>; harmless: RegExp | undefined }[];
  private readonly unknown = new Set<Column<Role>>();
  private readonly codes = new Set(Intl.supportedValuesOf("currency"));

  /** @throws {UserError} */
  static async open(path: string, rules: FileRules): Promise<JournalFile> {
    const file = openColumns(path, journalKind, rules);
    const isPaired = await hasPairs(file);
    completeRoles(file, isPaired);
    requireColumns(file, isPaired);
    return new JournalFile(path, file, isPaired);
  }

  private constructor(
    readonly path: string,
    private readonly file: ColumnFile<Role>,
    readonly isPaired: boolean,
  ) {
    const { columns } = file;
    this.by = Object.fromEntries(columns.map((column) => [column.role, column]));
    this.tagColumns = columns.filter(
      ({ role }) => role === "reference" || role === "party" || role === "tag",
    );
    this.tagNames = this.tagColumns.map((column) =>
      column.role === "tag" ? labelOf(column) : column.role!,
    );
    this.hasNewMemo = isPaired && this.by.memo !== undefined && !isClassicMemo(this.by.memo);
    this.others = columns
      .filter(({ role }) => role === undefined)
      .map((column) => ({
        column,
        harmless: harmlessValues(column.name, this.by.key !== undefined),
      }));
  }

  /** Complete once the rows have been read. */
  get uses(): ColumnUse[] {
    return this.file.columns
      .map(
        (column): ColumnUse => ({
          name: labelOf(column),
          role: column.role ?? (this.unknown.has(column) ? "unknown" : "unused"),
        }),
      )
      .filter(({ role }, at) => role !== "unused" || this.file.columns[at]!.name !== "");
  }

  /** Names all at once, because the option that it suggests skips all. @throws {UserError} */
  refuseUnknownColumns(): void {
    const names = this.file.columns
      .filter((column) => this.unknown.has(column) && column.name !== "")
      .map(({ name }) => shown(name));
    if (names.length === 0) return;
    throw this.file.errorAt(
      this.file.headerLine,
      null,
      `the import does not understand the values in ${names.join(", ")}; give each column a role with --columns=ROLE=NAME, or add --skip-unknown-columns if none changes what is booked.`,
    );
  }

  /** Calls `use` with each of the row's amounts, and the currency that the row or the header states. */
  eachAmount(row: WrittenRow, use: (amount: string, currency: string) => void): void {
    const { by } = this;
    if (row.amount !== "") use(row.amount, row.currency || by.amount!.unit);
    if (this.isPaired) return;
    if (row.debit !== "") use(row.debit, row.currency || by.debit!.unit);
    if (row.credit !== "") use(row.credit, row.currency || by.credit!.unit);
  }

  /** Reads the file from its beginning. @throws {UserError} */
  async read(use: (row: WrittenRow) => void, onShare?: (share: number) => void): Promise<void> {
    let count = 0;
    let last: RawRow | undefined;
    for await (const { rows, share } of this.file.pages()) {
      count += rows.length;
      if (count > fileLimits.rows) throw tooLarge(this.path);
      for (const raw of rows) use(this.rowOf(raw));
      last = rows.at(-1) ?? last;
      onShare?.(share);
    }
    if (last === undefined || !this.mayBeCut(last)) return;
    throw this.file.errorAt(
      last.line,
      null,
      "the last row ends early; add its separators, or copy the file again if it was cut short.",
    );
  }

  private mayBeCut(raw: RawRow): boolean {
    const lacking = this.file.columns.slice(raw.cells.length);
    // A voucher that has lost an amount does not balance.
    if (!this.isPaired)
      return /^\d/.test(this.rowOf(raw).date) && lacking.includes(this.by.account!);
    return (
      lacking.some(({ role }) => role !== undefined && role !== "skip") &&
      this.rowOf(raw).debit !== ""
    );
  }

  private rowOf(raw: RawRow): WrittenRow {
    const { file, by } = this;
    const date = file.text(raw, by.date);
    const currency = file.text(raw, by.currency);
    const comment = file.text(raw, by.comment);
    return {
      line: raw.line,
      date: date.length > 10 ? date.replace(localClock, "").replace(/,$| at$/, "") : date,
      account: file.text(raw, by.account),
      debit: file.text(raw, by.debit),
      credit: file.text(raw, by.credit),
      amount: file.text(raw, by.amount),
      side: file.text(raw, by.side),
      currency: currency.length > 10 ? currency.replace(/^CURRENCY::/, "") : currency,
      voucher: file.text(raw, by.voucher ?? by.key),
      journal: file.text(raw, by.journal),
      group: file.text(raw, by.group),
      key: this.keyOf(raw),
      memo: file.text(raw, by.memo),
      lineMemo: file.text(raw, by["line-memo"]),
      // The end of a line ends a tag, as a comma does.
      comment: comment && this.commentOf(raw, comment),
      title: file.text(raw, by.title),
      accountType: file.text(raw, by["account-type"]),
      tags:
        this.tagColumns.length === 0
          ? none
          : this.tagColumns.map((column) => file.text(raw, column)),
      stray: this.checkOthers(raw),
    };
  }

  private commentOf(raw: RawRow, cleaned: string): string {
    const cell = raw.cells[this.by.comment!.at] as string;
    return cell.includes("\n") ? plain(cell.trim().replaceAll("\n", ", ")) : cleaned;
  }

  /** Keys are exact, so their spaces are kept. Our hledger export has them as codes. */
  private keyOf({ cells }: RawRow): string {
    const { key, group, voucher } = this.by;
    if (key !== undefined) return withoutGuards(String(cells[key.at] ?? ""));
    const code = group && voucher ? String(cells[voucher.at] ?? "") : "";
    return code.includes("%") ? percentDecoded(code) : code;
  }

  private checkOthers({ cells }: RawRow): WrittenRow["stray"] {
    let stray: WrittenRow["stray"];
    for (const { column, harmless } of this.others) {
      const cell = cells[column.at] as string | undefined;
      if (cell === undefined || cell === "") continue;
      const value = cell.trim();
      const used = column.known && this.by[column.known];
      if (value === "" || harmless?.test(value) || (used && cells[used.at] === cell)) continue;
      this.unknown.add(column);
      if (this.codes.has(value)) stray = { column: labelOf(column), code: value };
    }
    return stray;
  }
}
