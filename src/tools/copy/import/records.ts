/**
 * Turns a table into accounts or transfers. Columns are found by name, in any order. Unless a file is declared edited,
 * reading it to its end proves that it is a whole and unchanged export.
 *
 * In an edited file, a missing optional column is 0, but a post or void inherits the user data of its hold. Parquet
 * decimals are exact, so `12.00` is 12, and floating-point types are refused. Parquet timestamps without a zone are in
 * `--zone`, or else UTC.
 */

import { writeAccount, writeTransfer } from "../../../client/codec.ts";
import type { Memory } from "../../../client/fields.ts";
import {
  type Account,
  AccountFlags,
  ChangeEventType,
  type Transfer,
  TransferFlags,
} from "../../../client/records.ts";
import { assert } from "../../../core/assert.ts";
import { countOf, formatCount } from "../../../core/count-text.ts";
import { UserError } from "../../../core/user-error.ts";
import { type Bits, flagReader, textOf, wholeNumber } from "../../../formats/tables/cells.ts";
import {
  parseSummary,
  RowDigest,
  type Summary,
  summaryColumn,
} from "../../../formats/tables/summary.ts";
import {
  CellError,
  columnKey,
  errorAt,
  type RawRow,
  shown,
  type Table,
} from "../../../formats/tables/table.ts";
import type { TimeRules } from "../../../formats/timestamps.ts";
import { utc } from "../../../formats/zones.ts";
import { accountColumns, extraNsColumn, transferColumns, typeOfFlags } from "../columns.ts";
import { type Balances, balanceNames } from "../history/balances.ts";
import type { Meter } from "../history/meter.ts";
import { newPage, recordWords } from "../history/page.ts";
import { type Openings, Timeline } from "./timeline.ts";

const orderAdvice = "give a file of --what=accounts first, and one of --what=transfers second.";

/** Every line of JSON may bring new names. */
const skippedMax = 64;

export interface ReadRules extends TimeRules {
  /** The file was changed or comes from elsewhere, so its summary is ignored. */
  readonly edited: boolean;
  readonly skipUnknownColumns?: boolean;
  /** The required columns that a file may lack, each with its value if the user gave one. */
  readonly defaults?: Readonly<Record<string, bigint | number | undefined>>;
  /** Leave all timestamps 0. */
  readonly withoutTimes?: boolean;
  /** In a file that began as an export, no row may end before its last field. */
  readonly wholeRows?: boolean;
}

/** The cells of one row, by column. */
class Cells {
  private names: readonly string[] = [];
  private cells: readonly unknown[] = [];
  private readonly indexes = new Map<string, number>();
  /** The known columns that have a floating-point type, which only a digest could vouch for. */
  private inexact: string[] = [];
  /** The first names of columns that are not read. */
  readonly skipped = new Set<string>();

  constructor(
    private readonly table: Table,
    private readonly kind: Kind<unknown>,
    private readonly rules: ReadRules,
  ) {}

  load({ line, names, cells }: RawRow): void {
    if (names !== this.names) this.index(names, this.table.headerLine ?? line);
    this.cells = cells;
    if (this.rules.wholeRows && cells.length < names.length) this.refuseCut();
    for (const column of this.inexact) {
      if (!this.has(column)) continue;
      throw new CellError(
        column,
        "a floating-point type may have rounded the values; write the column as an integer, a decimal or text.",
      );
    }
    for (let at = names.length; at < cells.length; at += 1) {
      // `5,000` may have pushed an empty cell out of the row. Only a digest would show that.
      if (!this.rules.edited && textOf(cells[at]) === "") continue;
      throw new CellError(
        String(at + 1),
        "the row has more values than the header has names; remove separators from its numbers.",
      );
    }
  }

  private refuseCut(): void {
    const lacking = this.kind.columns.find(
      (column) => (this.indexes.get(column) ?? -1) >= this.cells.length,
    );
    if (lacking === undefined || !this.hasColumn(summaryColumn)) return;
    throw new CellError(
      lacking,
      "the row ends early; complete it, or copy the file again if it was cut short.",
    );
  }

  raw(column: string): unknown {
    const at = this.indexes.get(column);
    return at === undefined ? this.rules.defaults?.[column] : this.cells[at];
  }

  has(column: string): boolean {
    return textOf(this.raw(column)) !== "";
  }

  wide(column: string, bits: Bits = 128): bigint {
    const cell = this.present(column);
    return cell === undefined ? 0n : wholeNumber(cell, column, bits);
  }

  narrow(column: string, bits: 16 | 32): number {
    const cell = this.raw(column);
    if (typeof cell === "number" && cell >>> 0 === cell && cell < 2 ** bits) return cell;
    return Number(this.wide(column, bits));
  }

  hasColumn(column: string): boolean {
    return this.indexes.has(column);
  }

  present(column: string): unknown {
    const cell = this.raw(column);
    if (cell === "0" || typeof cell === "bigint" || textOf(cell) !== "") return cell;
    if (!this.kind.required.includes(column)) return undefined;
    throw new CellError(
      column,
      "the value is missing; fill it in, delete the row if it is a total or a note, or export again if the file was cut short.",
    );
  }

  private index(names: readonly string[], line: number): void {
    const { columns, required } = this.kind;
    const { edited, defaults, skipUnknownColumns } = this.rules;
    const known = [...columns, extraNsColumn, summaryColumn];
    const keys = known.map(columnKey);
    const foreign = names.find((name) => this.kind.foreign.includes(columnKey(name)));
    if (foreign !== undefined) {
      throw errorAt(
        this.table,
        line,
        shown(foreign),
        `this is another kind of file; ${orderAdvice}`,
      );
    }
    this.names = names;
    this.indexes.clear();
    this.inexact = [];
    const unknown: string[] = [];
    for (const [at, name] of names.entries()) {
      const column = known[keys.indexOf(columnKey(name))];
      if (column === undefined) {
        if (name.trim() !== "") unknown.push(name);
        continue;
      }
      if (this.indexes.has(column)) {
        throw errorAt(this.table, line, column, "two columns have this name; remove one.");
      }
      this.indexes.set(column, at);
      if (edited && this.table.inexact?.includes(name)) this.inexact.push(column);
    }
    const missing = required.filter(
      (column) => !this.hasColumn(column) && defaults?.[column] === undefined,
    );
    if (missing.length > 0) {
      const flags = missing
        .filter((column) => column in (defaults ?? {}))
        .map((column) => `--default-${column}`);
      const option = flags.length === 0 ? "" : `, or give ${flags.join(", ")}`;
      throw missing.length === 1
        ? errorAt(
            this.table,
            line,
            missing[0]!,
            `the column is missing; add it or correct its name${option}.`,
          )
        : errorAt(
            this.table,
            line,
            null,
            `the columns ${missing.join(", ")} are missing; add them or correct their names${option}.`,
          );
    }
    // Without a digest, a misspelled column would silently become 0.
    const mayBeMisspelled = edited && !columns.every((column) => this.hasColumn(column));
    if (unknown.length > 0 && mayBeMisspelled && !skipUnknownColumns) {
      throw errorAt(
        this.table,
        line,
        shown(unknown[0]),
        `no such column exists; add --skip-unknown-columns to leave it out, or name it one of ${columns.join(", ")}.`,
      );
    }
    for (const name of unknown) if (this.skipped.size < skippedMax) this.skipped.add(name);
  }
}

export interface Kind<Row> {
  readonly columns: readonly string[];
  /** The others default to 0. */
  readonly required: readonly string[];
  /** Keys of columns that only the other kinds of export have. */
  readonly foreign: readonly string[];
  /** Writes the wire layout, which the digest covers. */
  record(memory: Memory, at: number, row: Row): boolean;
  /** Leaves the timestamp to the timeline. */
  parse(cells: Cells): Row;
}

/** A transfer, or the expiry of one. An expiry has the id 0 and names its hold in `pending_id`. */
export type TransferRow = Transfer & { type: ChangeEventType };

export type AccountRow = Account & {
  /** The balances that the row states. Only files from elsewhere may omit any. */
  stated: readonly (keyof Balances)[];
};

const accountFlags = flagReader(AccountFlags);
const transferFlags = flagReader(TransferFlags);

export const accountKind: Kind<AccountRow> = {
  columns: accountColumns.map(({ name }) => name),
  required: ["timestamp", "id", "ledger", "code"],
  foreign: ["debit_account_id", "as_of"].map(columnKey),
  record: writeAccount,
  parse: (cells) => ({
    timestamp: 0n,
    id: cells.wide("id"),
    ledger: cells.narrow("ledger", 32),
    code: cells.narrow("code", 16),
    flags: accountFlags(cells.raw("flags"), "flags"),
    debits_pending: cells.wide("debits_pending"),
    debits_posted: cells.wide("debits_posted"),
    credits_pending: cells.wide("credits_pending"),
    credits_posted: cells.wide("credits_posted"),
    user_data_128: cells.wide("user_data_128"),
    user_data_64: cells.wide("user_data_64", 64),
    user_data_32: cells.narrow("user_data_32", 32),
    reserved: 0,
    stated: balanceNames.some((name) => cells.has(name))
      ? balanceNames.filter((name) => cells.hasColumn(name))
      : [],
  }),
};

export const transferKind: Kind<TransferRow> = {
  columns: transferColumns.map(({ name }) => name),
  required: [
    "timestamp",
    "id",
    "debit_account_id",
    "credit_account_id",
    "amount",
    "ledger",
    "code",
  ],
  foreign: ["debits_posted"].map(columnKey),
  record: writeTransfer,
  parse(cells) {
    const flags = transferFlags(cells.raw("flags"), "flags");
    return {
      timestamp: 0n,
      type: typeOf(textOf(cells.raw("type")), flags),
      id: cells.wide("id"),
      debit_account_id: cells.wide("debit_account_id"),
      credit_account_id: cells.wide("credit_account_id"),
      amount: cells.wide("amount"),
      pending_id: cells.wide("pending_id"),
      ledger: cells.narrow("ledger", 32),
      code: cells.narrow("code", 16),
      flags,
      timeout: cells.narrow("timeout", 32),
      user_data_128: cells.wide("user_data_128"),
      user_data_64: cells.wide("user_data_64", 64),
      user_data_32: cells.narrow("user_data_32", 32),
    };
  },
};

/** The flags decide the type, except that of an expiry. */
function typeOf(text: string, flags: number): ChangeEventType {
  const type = typeOfFlags(flags);
  const name = ChangeEventType[type];
  if (text === name || text === "" || columnKey(text) === columnKey(name)) return type;
  if (flags === 0 && columnKey(text) === "twophaseexpired")
    return ChangeEventType.two_phase_expired;
  throw new CellError(
    "type",
    `${shown(text)} contradicts the flags, which mean ${name}; correct one.`,
  );
}

/** What a whole pass over a file found. */
export interface Contents {
  readonly rows: number;
  readonly digest: string;
  /** Of the last row; 0 without rows. */
  readonly timestamp: bigint;
  /** Rows that got a later timestamp than they state (timeline.ts). */
  readonly moved: number;
  readonly skippedColumns: readonly string[];
  /** Undefined for an edited file, and for one without rows. */
  readonly summary: Summary | undefined;
}

export class RecordFile<Row extends { timestamp: bigint }> {
  constructor(
    readonly table: Table,
    private readonly kind: Kind<Row>,
    private readonly rules: ReadRules,
    private readonly openings?: Openings<Row>,
  ) {}

  /**
   * @param onRow - May throw a CellError.
   * @param afterPage - Lets a consumer hold the reader back.
   * @throws {UserError}
   */
  async read(
    meter: Meter,
    onRow: (row: Row, line: number) => void,
    afterPage?: () => Promise<void>,
  ): Promise<Contents> {
    const { table, kind, rules } = this;
    const { edited, dateOrder } = rules;
    const cells = new Cells(table, kind, rules);
    // Converters print the times of Parquet without a zone. Only a digest makes it safe to assume one.
    const zone = rules.zone ?? (edited ? undefined : utc);
    const timeline = new Timeline({ zone, dateOrder }, !edited, this.openings);
    const hash = new RowDigest();
    let [rows, line] = [0, 0];
    let summary: Summary | undefined;
    for await (const page of table.pages()) {
      const records = newPage(page.rows.length);
      try {
        for (const [index, raw] of page.rows.entries()) {
          line = raw.line;
          cells.load(raw);
          const row = kind.parse(cells);
          if (!rules.withoutTimes) {
            row.timestamp = timeline.place(
              row,
              cells.present("timestamp"),
              cells.wide(extraNsColumn, 16),
            );
          }
          if (!edited) summary = summaryOf(cells);
          const fits = kind.record(records, index * recordWords, row);
          assert(fits, "parsed values are in range");
          rows += 1;
          onRow(row, line);
        }
      } catch (error) {
        throw error instanceof CellError
          ? errorAt(table, line, error.column, error.message)
          : error;
      }
      hash.add(records);
      meter.add(page.rows.length, page.share, 1);
      await afterPage?.();
    }
    const contents = {
      rows,
      digest: hash.finish(),
      timestamp: timeline.last,
      moved: timeline.moved,
      skippedColumns: [...cells.skipped],
      summary,
    };
    if (!edited && rows > 0) checkWhole(table, line, contents);
    return contents;
  }
}

function summaryOf(cells: Cells): Summary | undefined {
  const text = textOf(cells.raw(summaryColumn));
  if (text === "") return undefined;
  const summary = parseSummary(text);
  if (summary === undefined) {
    throw new CellError(
      summaryColumn,
      `${shown(text)} is not a whole summary; copy or export the file again.`,
    );
  }
  if (summary.since === 0n) return summary;
  throw new CellError(
    summaryColumn,
    "the file lacks the beginning of the ledger; export it without --since.",
  );
}

function checkWhole(table: Table, line: number, { rows, digest, summary }: Contents): void {
  const advice = "use the original export, or add --edited if this is intended.";
  if (summary === undefined) {
    const text = `the last row has no summary, so the file was cut short or is no export; ${advice}`;
    throw errorAt(table, line, summaryColumn, text);
  }
  if (summary.rows !== rows) {
    throw new UserError(
      `'${table.path}' has ${countOf(rows, "row")}, but was exported with ${formatCount(summary.rows)}; ${advice}`,
    );
  }
  if (summary.digest !== digest) {
    throw new UserError(
      `'${table.path}' has other values than it was exported with (a spreadsheet rounds numbers to 15 digits); ${advice}`,
    );
  }
}
