/**
 * Creates the records of one file in the cluster, in order, with one request in flight.
 *
 * The cluster is the only record of progress. Records that it already has must be exactly the first ones of the file:
 * each is compared before anything is sent. So an import can continue after any interruption, and never adds to another
 * ledger.
 */
import { TransferFlags } from "../../../client/records.ts";
import { batchEventsMax } from "../../../client/schema.ts";
import { UserError } from "../../../core/user-error.ts";
import { errorAt, type Table } from "../../../formats/tables/table.ts";

/** Accounts use the same bit. */
const linked = TransferFlags.linked;

interface Copy {
  readonly id: bigint;
  readonly timestamp: bigint;
  flags: number;
}

export interface Target<Row> {
  /** What the cluster has, oldest first. */
  readonly existing: AsyncIterator<Row[]>;
  isSame(existing: Row, copy: Row): boolean;
  create(batch: Row[]): Promise<{ readonly status: number }[]>;
  /** `CreateAccountStatus` or `CreateTransferStatus`. */
  readonly statuses: Readonly<Record<number, string>>;
}

export function otherLedger(id: bigint): UserError {
  return new UserError(
    `the cluster has a record (id ${id}) that these files do not have in that place; import into a new cluster that nothing else writes to.`,
  );
}

export class Copier<Row extends Copy> {
  /** Records that the cluster had already. */
  skipped = 0;
  private rows: Row[] = [];
  private lines: number[] = [];
  /** The unread rest of a page of the cluster's records, last first. Null after the last page. */
  private existing: Row[] | null = [];
  private inFlight: Promise<void> = Promise.resolve();

  constructor(
    private readonly table: Table,
    private readonly target: Target<Row>,
  ) {}

  add(row: Row, line: number): void {
    this.rows.push(row);
    this.lines.push(line);
  }

  /** Sends full batches. */
  async drain(): Promise<void> {
    await this.skipExisting();
    while (this.rows.length >= batchEventsMax) await this.send(batchEventsMax);
  }

  /** Sends the rest, and resolves when the cluster has everything. */
  async finish(): Promise<void> {
    await this.drain();
    const extra = await this.nextExisting();
    if (extra !== undefined) throw otherLedger(extra.id);
    while (this.rows.length > 0) await this.send(this.rows.length);
    await this.inFlight;
  }

  private async nextExisting(): Promise<Row | undefined> {
    if (this.existing?.length === 0) {
      const page = await this.target.existing.next();
      this.existing = page.done ? null : page.value.reverse();
    }
    return this.existing?.pop();
  }

  private async skipExisting(): Promise<void> {
    let count = 0;
    for (; count < this.rows.length; count += 1) {
      const existing = this.existing?.pop() ?? (await this.nextExisting());
      if (existing === undefined) break;
      if (!this.target.isSame(existing, this.rows[count]!)) throw otherLedger(existing.id);
    }
    this.rows.splice(0, count);
    this.lines.splice(0, count);
    this.skipped += count;
  }

  /** Sends up to `countMax` rows, and ends the batch where a chain ends. */
  private async send(countMax: number): Promise<void> {
    const end = this.rows.findLastIndex((row, at) => at < countMax && (row.flags & linked) === 0);
    const count = end < 0 ? countMax : end + 1;
    const batch = this.rows.splice(0, count);
    const lines = this.lines.splice(0, count);
    // The chain ends in a ledger that was not exported.
    batch.at(-1)!.flags &= ~linked;
    await this.inFlight;
    this.inFlight = this.create(batch, lines);
    // The next `send` or `finish` reports a failure.
    this.inFlight.catch(() => {});
  }

  private async create(batch: Row[], lines: readonly number[]): Promise<void> {
    const { target } = this;
    for (const [at, { status }] of (await target.create(batch)).entries()) {
      const name = target.statuses[status];
      if (name === "created" || name === "linked_event_failed") continue;
      throw errorAt(
        this.table,
        lines[at]!,
        null,
        `the cluster refused this row with ${name ?? status}, so the import is incomplete; remove the cause, and import into a new cluster.`,
      );
    }
  }
}
