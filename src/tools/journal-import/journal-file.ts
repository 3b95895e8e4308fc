/** Gives the rows of a journal's file as text by role. journal-columns.ts and spare-columns.ts judge its columns. */
import { UserError } from "../../core/user-error.ts";
import {
  type Column,
  type ColumnFile,
  type FileRules,
  labelOf,
} from "../../formats/columns/column-file.ts";
import { plain } from "../../formats/columns/find-start.ts";
import { openColumns } from "../../formats/columns/open-columns.ts";
import { Statuses } from "../../formats/columns/statuses.ts";
import type { Words } from "../../formats/columns/words.ts";
import { withoutGuards } from "../../formats/sheets/text-forms.ts";
import type { RawRow } from "../../formats/tables/table.ts";
import { harmlessValues, journalKind, type Role } from "./column-names.ts";
import { chooseLayout, isClassicMemo } from "./journal-columns.ts";
import { SpareColumns, type Stray } from "./spare-columns.ts";

/** Vouchers are held in memory, because they are checked and sorted before the first is booked. */
export const fileLimits = { rows: 2_000_000, vouchers: 1_000_000, characters: 128 * 2 ** 20 };

export const tooLarge = (path: string): UserError =>
  new UserError(
    `'${path}' has more than two million rows, a million entries or 128 MiB of text to store; divide it between two dates.`,
  );

/** Counting rows is much faster than reading them. It ends as soon as the file's size suggests that they fit. */
async function refuseManyRows(
  path: string,
  file: ColumnFile<Role>,
  isPaired: boolean,
): Promise<void> {
  const debitAt = isPaired && !file.column("status") ? file.column("debit")!.at : -1;
  let [count, entries] = [0, 0];
  for await (const { rows, share } of file.pages()) {
    count += rows.length;
    if (debitAt >= 0) entries += rows.filter(({ cells }) => cells[debitAt]).length;
    const used = Math.max(count / fileLimits.rows, entries / fileLimits.vouchers);
    if (used > 1) throw tooLarge(path);
    if (used < 0.9 * share) return;
  }
}

type TextRole = Exclude<Role, "line-memo" | "account-type" | "reference" | "party" | "tag">;

export interface WrittenRow
  extends Readonly<Record<TextRole | "lineMemo" | "accountType", string>> {
  readonly line: number;
  /** In the order of `tagNames`. */
  readonly tags: readonly string[];
  readonly stray: Stray | undefined;
  readonly cells: RawRow["cells"];
}

export interface ColumnUse {
  readonly name: string;
  /** `"unused"`: empty, or known not to change money. `"skip"`: left out by `--columns`. */
  readonly role: Role | "unused" | "unknown" | "skip";
}

const unbookedRoles = [
  "skip",
  "tag",
  "reference",
  "party",
  "memo",
  "line-memo",
  "comment",
  "title",
];
const none: readonly string[] = [];
/** Without it, a large file has few different dates to read. */
const localClock = /[ T](?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d+)?)?$/;

/** Our hledger export writes special characters as in a URL. */
export const percentDecoded = (text: string): string =>
  text.replace(/(?:%[0-9A-F]{2})+/g, (run) =>
    Buffer.from(run.replaceAll("%", ""), "hex").toString(),
  );

export class JournalFile {
  readonly by: Partial<Record<Role, Column<Role>>>;
  readonly tagNames: readonly string[];
  /** Release 0.2.0 would have imported the file without its memos. */
  readonly hasNewMemo: boolean;
  /** The columns that are not read or only stored as text, except those that may hold anything, such as a balance. */
  readonly unbooked: readonly Column<Role>[];
  private readonly tagColumns: readonly Column<Role>[];
  private readonly spares: SpareColumns;

  /** @throws {UserError} */
  static async open(path: string, rules: FileRules): Promise<JournalFile> {
    const file = openColumns(path, journalKind, rules);
    const isPaired = await chooseLayout(file);
    if (rules.statuses?.length && !file.column("status"))
      throw file.error(
        "--statuses needs a column of statuses; name it with --columns=status=NAME.",
      );
    await refuseManyRows(path, file, isPaired);
    return new JournalFile(path, file, isPaired, new Statuses(rules.statuses));
  }

  private constructor(
    readonly path: string,
    private readonly file: ColumnFile<Role>,
    readonly isPaired: boolean,
    readonly statuses: Statuses,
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
    this.unbooked = columns.filter(
      ({ role = "skip", name }) =>
        unbookedRoles.includes(role) && !harmlessValues(name, this.by.key !== undefined)?.test(""),
    );
    this.spares = new SpareColumns(file, isPaired);
  }

  /** Complete once the rows have been read. */
  get uses(): ColumnUse[] {
    return this.file.columns
      .map(
        (column): ColumnUse => ({
          name: labelOf(column),
          role: column.role ?? (this.spares.isUnknown(column) ? "unknown" : "unused"),
        }),
      )
      .filter(({ role }, at) => role !== "unused" || this.file.columns[at]!.name !== "");
  }

  get words(): Words {
    return this.file.words;
  }

  isDate(text: string): boolean {
    return /^\d/.test(text) || this.file.isDate(text);
  }

  /** Once the rows have been read. @throws {UserError} */
  refuseSpareColumns(skipsUnknown: boolean): void {
    this.spares.refuse(skipsUnknown);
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
    const currency = file.words.of(file.text(raw, by.currency));
    const comment = file.text(raw, by.comment);
    return {
      line: raw.line,
      date: date.length > 10 ? date.replace(localClock, "").replace(/,$| at$/, "") : date,
      account: file.text(raw, by.account),
      debit: this.figureOf(raw, "debit"),
      credit: this.figureOf(raw, "credit"),
      amount: this.figureOf(raw, "amount"),
      side: by.side ? file.words.inSide(file.text(raw, by.side)) : "",
      status: file.text(raw, by.status),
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
      stray: this.spares.note(raw),
      cells: raw.cells,
    };
  }

  /** In a file of pairs, debit and credit are accounts. */
  private figureOf(raw: RawRow, role: "debit" | "credit" | "amount"): string {
    const { file, by } = this;
    if (this.isPaired && role !== "amount") return file.text(raw, by[role]);
    const text = file.figure(raw, by[role], role);
    return role === "amount" && !by.side ? file.words.inSigned(text) : text;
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
}
