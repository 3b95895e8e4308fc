/** Writes one export file from a client or an embedded ledger. Only a few pages of rows are in memory at a time. */
import { open } from "node:fs/promises";
import { writeAccount, writeTransfer } from "../../client/codec.ts";
import type { Account } from "../../client/records.ts";
import { accountsAt, type Selection } from "./accounts-at.ts";
import {
  accountColumns,
  balanceColumns,
  type Column,
  type TransferRow,
  transferColumns,
} from "./columns.ts";
import type { Encoder, Format } from "./formats.ts";
import { IdMap } from "./id-map.ts";
import { Meter, type ProgressBar } from "./meter.ts";
import { withTemporary, writeOutput } from "./output-file.ts";
import {
  eventPages,
  latestTimestamp,
  outsideChains,
  type Source,
  transferRowOf,
} from "./snapshot.ts";
import { formatSummary, RowDigest, type WriteRecord } from "./summary.ts";
import { csvEncoder, jsonlEncoder } from "./text-encoders.ts";

export interface ExportOptions {
  readonly what: "transfers" | "accounts" | "balances";
  readonly format: Format;
  /** Must not exist. */
  readonly path: string;
  /** Nanoseconds, inclusive. Default: from the beginning. */
  readonly since?: bigint | undefined;
  /** Nanoseconds, inclusive. Default: the newest record. */
  readonly until?: bigint | undefined;
  /** Default: all. */
  readonly ledger?: number | undefined;
  readonly progress?: ProgressBar | undefined;
}

export interface Exported {
  readonly rows: number;
  /** The snapshot's timestamp: `options.until`, unless that is inside a linked chain or after the newest record. */
  readonly until: bigint;
}

/** Resolves when the file is durable. @throws {CommandError | RequestError} and leaves no file. */
export async function exportFile(source: Source, options: ExportOptions): Promise<Exported> {
  const { what, path, progress, since = 0n, ledger = 0 } = options;
  const latest = await latestTimestamp(source);
  const until =
    options.until === undefined || options.until >= latest
      ? latest
      : await outsideChains(source, options.until);
  const selection = { since, until, ledger };

  if (what === "transfers") {
    const pages = transferRows(source, selection, progress);
    const table = { columns: transferColumns, record: writeTransfer, noTransfers: false };
    return { until, rows: await writeRows(options, selection, table, pages) };
  }
  const transfers = await source.queryTransfers({ ledger, timestamp_max: until, limit: 1 });
  const table = {
    columns: what === "accounts" ? accountColumns : balanceColumns(until),
    record: writeAccount,
    noTransfers: transfers.length === 0,
  };
  return withTemporary(path, async (temporary) => {
    const spool = await open(temporary, "wx+", 0o600);
    try {
      const pages =
        what === "balances" && since > 0n
          ? changedAccounts(source, selection, progress, (all) =>
              accountsAt(source, all, spool, progress),
            )
          : accountsAt(source, selection, spool, progress);
      return { until, rows: await writeRows(options, selection, table, pages) };
    } finally {
      await spool.close();
    }
  });
}

async function* transferRows(
  source: Source,
  selection: Selection,
  bar: ProgressBar | undefined,
): AsyncGenerator<TransferRow[]> {
  const { ledger, until } = selection;
  const meter = new Meter(bar, "writing");
  for await (const page of eventPages(source, selection)) {
    meter.addPage(page, until);
    const events = ledger === 0 ? page : page.filter((event) => event.ledger === ledger);
    yield events.map(transferRowOf);
  }
}

/** The accounts that were created or had an event in the range. */
async function* changedAccounts(
  source: Source,
  selection: Selection,
  bar: ProgressBar | undefined,
  read: (all: Selection) => AsyncGenerator<Account[]>,
): AsyncGenerator<Account[]> {
  const changed = new IdMap<true>();
  const meter = new Meter(bar, "scanning");
  for await (const page of eventPages(source, selection)) {
    for (const event of page) {
      if (selection.ledger !== 0 && event.ledger !== selection.ledger) continue;
      changed.set(event.debit_account_id, true);
      changed.set(event.credit_account_id, true);
    }
    meter.addPage(page, selection.until);
  }
  for await (const page of read({ ...selection, since: 0n })) {
    yield page.filter(({ id, timestamp }) => timestamp >= selection.since || changed.get(id));
  }
}

interface Table<Row> {
  readonly columns: readonly Column<Row>[];
  readonly record: WriteRecord<Row>;
  readonly noTransfers: boolean;
}

/** Resolves with the number of rows. */
async function writeRows<Row>(
  { format, path }: ExportOptions,
  selection: Selection,
  { columns, record, noTransfers }: Table<Row>,
  pages: AsyncIterable<Row[]>,
): Promise<number> {
  const encoder = await encoderOf(format, columns);
  return writeOutput(path, async (file) => {
    const digest = new RowDigest(record);
    let rows = 0;
    // The last row carries the summary, so each page leaves its own last row for the next write.
    let held: Row[] = [];
    for await (const page of pages) {
      for (const row of page) digest.add(row);
      rows += page.length;
      const ready = held.concat(page);
      held = ready.splice(-1);
      await file.writeFile(encoder.encode(ready, ""));
    }
    const summary = formatSummary({ ...selection, rows, noTransfers, digest: digest.finish() });
    await file.writeFile(encoder.encode(held, summary));
    await file.writeFile(encoder.finish());
    return rows;
  });
}

async function encoderOf<Row>(
  format: Format,
  columns: readonly Column<Row>[],
): Promise<Encoder<Row>> {
  if (format === "csv") return csvEncoder(columns);
  if (format === "jsonl") return jsonlEncoder(columns);
  return (await import("./parquet-encoder.ts")).parquetEncoder(columns);
}
