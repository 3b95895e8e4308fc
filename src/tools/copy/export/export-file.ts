/**
 * Writes one export file from a client or an embedded ledger. Only a few pages of rows are in memory at a time.
 *
 * The snapshot is at `--until`, or at the newest record if that is earlier. A time inside a linked chain or an atomic
 * list moves to just before it. Rows are in the order of creation. Beside the output, an export of accounts or balances
 * needs 128 bytes per account, and one from a backup needs room for a data file.
 */
import { type FileHandle, open } from "node:fs/promises";
import { read128 } from "../../../client/fields.ts";
import { AccountFlags } from "../../../client/records.ts";
import { withTemporary, writeOutput } from "../../../formats/output-file.ts";
import { formatSummary, RowDigest } from "../../../formats/tables/summary.ts";
import { isBookRowAt } from "../../../protocol/books/plain-ids.ts";
import { accountRecord, transferRecord } from "../../../protocol/records.ts";
import { accountColumns, balanceColumns, type Column, transferColumns } from "../columns.ts";
import { accountsAt, type Selection } from "../history/accounts-at.ts";
import { historyPages } from "../history/history.ts";
import { IdMap } from "../history/id-map.ts";
import { Meter, type ProgressBar } from "../history/meter.ts";
import { filterPage, newPage, type Page, recordWords } from "../history/page.ts";
import {
  latestTimestamp,
  outsideChains,
  type Source,
  unlessImportedInto,
} from "../history/snapshot.ts";
import type { Encoder, Format } from "./formats.ts";
import { csvEncoder, jsonlEncoder } from "./text-encoders.ts";

export interface ExportOptions {
  readonly what: "transfers" | "accounts" | "balances";
  readonly format: Format;
  /** Parquet times in microseconds. */
  readonly microseconds?: boolean;
  /** Must not exist. */
  readonly path: string;
  /** Nanoseconds, inclusive. Default: from the beginning. */
  readonly since?: bigint | undefined;
  /** Nanoseconds, inclusive. Default: the newest record. */
  readonly until?: bigint | undefined;
  /** The time of the newest record of any book, which may have no plain row. */
  readonly booksLatest?: bigint;
  /** Default: all. */
  readonly ledger?: number | undefined;
  /** Leaves out the accounts and lines of books. */
  readonly plainOnly?: boolean;
  readonly progress?: ProgressBar | undefined;
}

export interface Exported {
  readonly rows: number;
  /** The snapshot's timestamp: `options.until`, unless that is inside a linked chain or a list, or after the newest record. */
  readonly until: bigint;
  /** The file has accounts or lines of books. Always false for balances. */
  readonly hasBookRows: boolean;
}

/** Resolves when the file is durable. @throws {UserError | RequestError} and leaves no file. */
export async function exportFile(source: Source, options: ExportOptions): Promise<Exported> {
  const { what, path, progress, since = 0n, ledger = 0, booksLatest = 0n } = options;
  let latest = await latestTimestamp(source);
  if (booksLatest > latest) latest = booksLatest;
  const until =
    options.until === undefined || options.until >= latest
      ? latest
      : await outsideChains(source, options.until);
  const selection = { since, until, ledger };

  if (what === "transfers") {
    const rows = transfersIn(source, selection, new Meter(progress, "writing"));
    const pages = unlessImportedInto(source, "transfers", selection, rows);
    const scope = { ...selection, noTransfers: false };
    return { until, ...(await writeRows(options, scope, transferColumns, pages)) };
  }
  const transfers = await source.queryTransfers({ ledger, timestamp_max: until, limit: 1 });
  const scope = { ...selection, noTransfers: transfers.length === 0 };
  const [columns, read] =
    what === "accounts" ? [accountColumns, accountsAt] : [balanceColumns, balancesAt];
  return withTemporary(path, async (temporary) => {
    const spool = await open(temporary, "wx+", 0o600);
    try {
      const rows = read(source, selection, spool, progress);
      const pages = unlessImportedInto(source, "accounts", selection, rows);
      return { until, ...(await writeRows(options, scope, columns, pages)) };
    } finally {
      await spool.close().catch(() => {});
    }
  });
}

const account = accountRecord.word;
const transfer = transferRecord.word;

async function* transfersIn(
  source: Source,
  selection: Selection,
  meter: Meter,
): AsyncGenerator<Page> {
  const { ledger, until } = selection;
  for await (const page of historyPages(source, selection)) {
    meter.addPage(page, until);
    yield ledger === 0
      ? page
      : filterPage(page, (at) => page.words[at + transfer.ledger] === ledger);
  }
}

/** The accounts that were created or had an event in the range, each with the snapshot's timestamp. */
async function* balancesAt(
  source: Source,
  selection: Selection,
  spool: FileHandle,
  bar: ProgressBar | undefined,
): AsyncGenerator<Page> {
  const { since, until } = selection;
  const changed = new IdMap<true>();
  if (since > 0n) {
    for await (const { words, wide } of transfersIn(
      source,
      selection,
      new Meter(bar, "scanning"),
    )) {
      for (let at = 0; at < words.length; at += recordWords) {
        changed.set(read128(wide, (at + transfer.debitAccountId) / 2), true);
        changed.set(read128(wide, (at + transfer.creditAccountId) / 2), true);
      }
    }
  }
  for await (const page of accountsAt(source, { ...selection, since: 0n }, spool, bar)) {
    yield filterPage(page, (at) => {
      const timestampAt = (at + account.timestamp) / 2;
      const created = page.wide[timestampAt]!;
      page.wide[timestampAt] = until;
      // The digest must not cover what the file does not show, or equal balances would give different files.
      page.words.fill(0, at + account.userData128, at + account.userData32 + 1);
      page.words[at + account.code]! &= (AccountFlags.closed << 16) | 0xffff;
      return created >= since || changed.get(read128(page.wide, at / 2)) === true;
    });
  }
}

async function writeRows(
  options: ExportOptions,
  scope: Selection & { readonly noTransfers: boolean },
  columns: readonly Column[],
  pages: AsyncIterable<Page>,
): Promise<Omit<Exported, "until">> {
  const encoder = await encoderOf(options, columns);
  return writeOutput(options.path, async (file) => {
    const digest = new RowDigest();
    let rows = 0;
    let hasBookRows = false;
    // The last row carries the summary, so each page waits until another follows.
    let held = newPage(0);
    for await (const all of pages) {
      const page = options.plainOnly ? filterPage(all, (at) => !isBookRowAt(all.words, at)) : all;
      for (let at = 0; at < page.words.length; at += recordWords)
        hasBookRows ||= isBookRowAt(page.words, at);
      if (page.length === 0) continue;
      await file.append(encoder.encode(held, ""));
      digest.add(page);
      rows += page.length;
      held = page;
    }
    const summary = formatSummary({ ...scope, rows, digest: digest.finish() });
    await file.append(encoder.encode(held, summary));
    await file.append(encoder.finish());
    return { rows, hasBookRows };
  });
}

async function encoderOf(
  { format, microseconds }: ExportOptions,
  columns: readonly Column[],
): Promise<Encoder> {
  if (format === "csv") return csvEncoder(columns);
  if (format === "jsonl") return jsonlEncoder(columns);
  return (await import("./parquet-encoder.ts")).parquetEncoder(columns, microseconds);
}
