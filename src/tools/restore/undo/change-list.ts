/**
 * What an undo changes, as CSV in a temporary file: memory holds only counts and the first few rows of each kind.
 * docs/operating/restore.md describes the rows.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { writeOutput } from "../../../formats/output-file.ts";
import { csvCell } from "../../../formats/sheets/text-forms.ts";
import { formatTimestamp } from "../../../formats/timestamps.ts";
import { DroppedEntries } from "./dropped-entries.ts";
import type { TurnedGroup } from "./group-sides.ts";
import { Spool } from "./spool.ts";

export interface Change {
  readonly change:
    | "removed"
    | "removed_with_chain"
    | "removed_with_list"
    | "now_fails"
    | "amount_differs"
    | "saw_other_balance"
    | "stays_rejected"
    | "held_again"
    | "held_differs"
    | "now_expires"
    | "no_longer_expires"
    | "now_open"
    | "now_closed"
    | "locked_period";
  readonly timestamp?: bigint;
  readonly transfer_id?: bigint;
  readonly debit_account_id?: bigint;
  readonly credit_account_id?: bigint;
  readonly amount?: bigint;
  readonly new_amount?: bigint;
  readonly status?: string;
  readonly account_id?: bigint;
  readonly book?: string;
  readonly key?: string;
  /** What an entry had booked, or what a change of its book is about. */
  readonly content?: string;
  readonly new_content?: string;
  readonly date?: string;
  readonly pending_id?: bigint;
  readonly ledger?: number;
  readonly code?: number;
  readonly flags?: number;
  readonly timeout?: number;
  readonly user_data_128?: bigint;
  readonly user_data_64?: bigint;
  readonly user_data_32?: number;
}

/** After `timestamp`. */
const columns = [
  "change",
  "transfer_id",
  "debit_account_id",
  "credit_account_id",
  "amount",
  "new_amount",
  "status",
  "account_id",
  "book",
  "key",
  "content",
  "new_content",
  "date",
  "pending_id",
  "ledger",
  "code",
  "flags",
  "timeout",
  "user_data_128",
  "user_data_64",
  "user_data_32",
] as const;

function cellOf(value: bigint | number | string = ""): string {
  return typeof value === "string" ? csvCell(value) : String(value);
}

const examplesMax = 5;

type Kinds = Map<Change["change"], { count: number; readonly examples: Change[] }>;

export class ChangeList {
  readonly kinds: Kinds = new Map();
  readonly bookKinds: Kinds = new Map();
  /** The rows other than the named transfers and entries, with their chains and lists. */
  differences = 0;
  /** They are no rows, because no event has another result. */
  readonly turnedGroups: TurnedGroup[] = [];
  readonly dropped: DroppedEntries;
  private readonly spool: Spool;
  private readonly hash = createHash("sha256");

  constructor(temporaryPath: string) {
    this.spool = new Spool(temporaryPath);
    this.dropped = new DroppedEntries(`${temporaryPath}.dropped`);
    this.write(`timestamp,${columns.join()}\n`);
  }

  /** Identifies the list, so that accepting one list does not accept another. */
  get code(): string {
    return this.hash.copy().update(this.dropped.digest).digest("hex").slice(0, 12);
  }

  add(row: Change): void {
    const { change, timestamp } = row;
    const kinds = row.book === undefined ? this.kinds : this.bookKinds;
    const kind = kinds.get(change) ?? { count: 0, examples: [] };
    kinds.set(change, kind);
    kind.count += 1;
    if (kind.count <= examplesMax) kind.examples.push(row);
    if (!change.startsWith("removed")) this.differences += 1;
    const time = timestamp === undefined ? "" : formatTimestamp(timestamp);
    this.write(`${time},${columns.map((name) => cellOf(row[name])).join()}\n`);
  }

  private write(line: string): void {
    const bytes = Buffer.from(line);
    this.hash.update(bytes);
    this.spool.append(bytes);
  }

  /** Saves the list beside a file, and returns its name. */
  save(beside: string): Promise<string> {
    return saveOnce(`${beside}.undo-${this.code}.csv`, () => this.spool.read());
  }

  /** The same for the dropped entries. @param until - The last moment of the restored ledger. */
  saveDropped(beside: string, until: bigint): Promise<string> {
    return saveOnce(`${beside}.undo-${this.code}.books.jsonl`, () => this.dropped.read(until));
  }
}

/** The name has the list's code, so a file that exists is from an earlier run with the same result. */
async function saveOnce(path: string, read: () => AsyncIterable<Uint8Array>): Promise<string> {
  if (existsSync(path)) return path;
  await writeOutput(path, async (file) => {
    for await (const bytes of read()) await file.append(bytes);
  });
  return path;
}
