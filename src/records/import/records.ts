/**
 * Turns a table into accounts or transfers. Columns are found by name, in any order. Reading a file to its end proves
 * that its timestamps ascend and, unless it is declared edited, that it is a whole and unchanged export.
 */
import { writeAccount, writeTransfer } from "../../client/codec.ts";
import type { Memory } from "../../client/fields.ts";
import {
  type Account,
  AccountFlags,
  ChangeEventType,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { assert } from "../../core/assert.ts";
import { formatCount } from "../../core/count-text.ts";
import { UserError } from "../../core/user-error.ts";
import { balanceNames } from "../../history/balances.ts";
import type { Meter } from "../../history/meter.ts";
import { newPage, recordWords } from "../../history/page.ts";
import { accountColumns, transferColumns, typeOfFlags } from "../columns.ts";
import { parseSummary, RowDigest, type Summary, summaryColumn } from "../summary.ts";
import { type Bits, flagReader, textOf, timeReader, wholeNumber } from "./cells.ts";
import { CellError, columnKey, errorAt, type RawRow, shown, type Table } from "./table.ts";

const orderAdvice = "give a file of --what=accounts first, and one of --what=transfers second.";

/** The cells of one row, by column. */
class Cells {
  private names: readonly string[] = [];
  private cells: readonly unknown[] = [];
  private readonly indexes = new Map<string, number>();
  private readonly readTime: ReturnType<typeof timeReader>;

  /** @param strict - Reject unknown columns. Without a digest, a misspelled one would silently become 0. */
  constructor(
    private readonly kind: Pick<Kind<unknown>, "columns" | "required" | "foreign">,
    private readonly strict: boolean,
  ) {
    this.readTime = timeReader(!strict);
  }

  load({ names, cells }: RawRow): void {
    if (names !== this.names) this.index(names);
    this.cells = cells;
    for (let at = names.length; at < cells.length; at += 1) {
      // `5,000` may have pushed an empty cell out of the row. Only a digest would show that.
      if (!this.strict && textOf(cells[at]) === "") continue;
      throw new CellError(
        String(at + 1),
        "the row has more values than the header has names; remove separators from its numbers.",
      );
    }
  }

  raw(column: string): unknown {
    const at = this.indexes.get(column);
    return at === undefined ? undefined : this.cells[at];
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

  timestamp(): bigint {
    return this.readTime(this.present("timestamp"), "timestamp");
  }

  private present(column: string): unknown {
    const cell = this.raw(column);
    if (cell === "0" || typeof cell === "bigint" || textOf(cell) !== "") return cell;
    if (!this.kind.required.includes(column)) return undefined;
    throw new CellError(
      column,
      "the value is missing; fill it in, or export again if the file was cut short.",
    );
  }

  private index(names: readonly string[]): void {
    const { columns, required } = this.kind;
    const known = [...columns, summaryColumn];
    const keys = known.map(columnKey);
    const foreign = names.find((name) => this.kind.foreign.includes(columnKey(name)));
    if (foreign !== undefined) {
      throw new CellError(shown(foreign), `this is another kind of file; ${orderAdvice}`);
    }
    this.names = names;
    this.indexes.clear();
    for (const [at, name] of names.entries()) {
      const column = known[keys.indexOf(columnKey(name))];
      if (column === undefined) {
        if (!this.strict || name.trim() === "") continue;
        throw new CellError(shown(name), `no such column exists; use only ${known.join(", ")}.`);
      }
      if (this.indexes.has(column)) {
        throw new CellError(column, "two columns have this name; remove one.");
      }
      this.indexes.set(column, at);
    }
    const missing = required.find((column) => !this.indexes.has(column));
    if (missing === undefined) return;
    throw new CellError(missing, `the column is missing; ${orderAdvice}`);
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
  parse(cells: Cells): Row;
}

/** A transfer, or the expiry of one. An expiry has the id 0 and names its hold in `pending_id`. */
export type TransferRow = Transfer & { type: ChangeEventType };

export type AccountRow = Account & {
  /** The file states the account's balances. Only files from elsewhere may omit them. */
  hasBalances: boolean;
};

const accountFlags = flagReader(AccountFlags);
const transferFlags = flagReader(TransferFlags);

export const accountKind: Kind<AccountRow> = {
  columns: accountColumns.map(({ name }) => name),
  required: ["timestamp", "id", "ledger", "code"],
  foreign: ["debit_account_id", "as_of"].map(columnKey),
  record: writeAccount,
  parse: (cells) => ({
    timestamp: cells.timestamp(),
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
    hasBalances: balanceNames.some((name) => cells.has(name)),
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
      timestamp: cells.timestamp(),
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
  /** Undefined for an edited file, and for one without rows. */
  readonly summary: Summary | undefined;
}

export class RecordFile<Row extends { readonly timestamp: bigint }> {
  constructor(
    readonly table: Table,
    private readonly kind: Kind<Row>,
    private readonly edited: boolean,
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
    const { table, kind, edited } = this;
    const cells = new Cells(kind, edited);
    const hash = new RowDigest();
    let [rows, line, timestamp] = [0, 0, 0n];
    let summary: Summary | undefined;
    for await (const page of table.pages()) {
      const records = newPage(page.rows.length);
      try {
        for (const [index, raw] of page.rows.entries()) {
          line = raw.line;
          cells.load(raw);
          const row = kind.parse(cells);
          if (row.timestamp <= timestamp) {
            throw new CellError(
              "timestamp",
              "the row is not later than the one before; sort the rows by timestamp, keep all nine decimals, and remove duplicates.",
            );
          }
          timestamp = row.timestamp;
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
    const contents = { rows, digest: hash.finish(), timestamp, summary };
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
    "the file lacks the beginning of the books; export it without --since.",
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
      `'${table.path}' has ${formatCount(rows)} rows, but was exported with ${formatCount(summary.rows)}; ${advice}`,
    );
  }
  if (summary.digest !== digest) {
    throw new UserError(
      `'${table.path}' has other values than it was exported with (a spreadsheet rounds numbers to 15 digits); ${advice}`,
    );
  }
}
