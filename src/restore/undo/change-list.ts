/**
 * What an undo changes, as CSV in a temporary file: memory holds only counts and the first few rows of each kind.
 * docs/operating/undo.md describes the rows.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { writeOutput } from "../../import-export/export/output-file.ts";
import { formatTimestamp } from "../../import-export/timestamps.ts";
import { Spool } from "./spool.ts";

export interface Change {
  readonly change:
    | "removed"
    | "removed_with_chain"
    | "now_fails"
    | "amount_differs"
    | "stays_rejected"
    | "now_expires"
    | "no_longer_expires"
    | "now_open"
    | "now_closed";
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
] as const;

/** Keys and names are free text, which a spreadsheet must not run as a formula. */
function cellOf(value: bigint | string = ""): string {
  if (typeof value === "bigint" || /^\w[\w.:-]*$|^$/.test(value)) return String(value);
  return `"${/^[\s=+@-]/.test(value) ? "'" : ""}${value.replaceAll('"', '""')}"`;
}

const examplesMax = 5;

type Kinds = Map<Change["change"], { count: number; readonly examples: Change[] }>;

export class ChangeList {
  readonly kinds: Kinds = new Map();
  readonly bookKinds: Kinds = new Map();
  /** The rows other than the named transfers and their chains. */
  differences = 0;
  private readonly spool: Spool;
  private readonly hash = createHash("sha256");

  constructor(temporaryPath: string) {
    this.spool = new Spool(temporaryPath);
    this.write(`timestamp,${columns.join()}\n`);
  }

  /** Identifies the list, so that accepting one list does not accept another. */
  get code(): string {
    return this.hash.copy().digest("hex").slice(0, 12);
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

  /** Saves the list beside a file, and returns its name. A file of that name is this list from an earlier run. */
  async save(beside: string): Promise<string> {
    const path = `${beside}.undo-${this.code}.csv`;
    if (existsSync(path)) return path;
    await writeOutput(path, async (file) => {
      for await (const bytes of this.spool.read()) await file.append(bytes);
    });
    return path;
  }
}
