/** The first pass of an import: reads both files completely and checks them, alone and against each other. */

import { UserError } from "../../../core/user-error.ts";
import { openTable } from "../../../formats/tables/open-table.ts";
import { CellError, errorAt } from "../../../formats/tables/table.ts";
import { formatTimestamp } from "../../../formats/timestamps.ts";
import { isBookRow } from "../book-rows.ts";
import { IdMap } from "../history/id-map.ts";
import { Meter, type ProgressBar } from "../history/meter.ts";
import { type CheckedBooks, checkBooks } from "./book-steps.ts";
import { BalanceCounts } from "./book-totals.ts";
import {
  type AccountRow,
  accountKind,
  type Contents,
  type ReadRules,
  RecordFile,
  type TransferRow,
  transferKind,
} from "./records.ts";
import { RepeatedIds } from "./repeated-ids.ts";
import { Replay } from "./replay.ts";
import { idOf } from "./row-transfer.ts";

export interface Files extends ReadRules {
  readonly accounts: string;
  readonly transfers: string;
  /** It applies to those two files, unless they have a byte order mark. */
  readonly encoding?: string | undefined;
  /** Needed if the other files have rows of books. Null leaves those out. */
  readonly books?: string | null | undefined;
}

export interface CheckedFile<Row extends { readonly timestamp: bigint }> {
  readonly file: RecordFile<Row>;
  readonly contents: Contents;
}

export interface Checked {
  readonly accounts: CheckedFile<AccountRow>;
  readonly transfers: CheckedFile<TransferRow>;
  /** The state after the last row. */
  readonly replay: Replay;
  readonly booksFile: CheckedBooks | null;
  /** The books add up to their rows in the plain files. Only edited files may differ. */
  readonly booksMatch: boolean;
  /** The rows of books in the two plain files. They are not copied. */
  readonly bookRows: { readonly accounts: number; readonly transfers: number };
}

/** The cluster's clock decides. This allows for a difference from the local one. Milliseconds. */
const clockSlackMs = 60_000;

/** @throws {UserError} */
export async function checkFiles(files: Files, bar?: ProgressBar): Promise<Checked> {
  const replay = new Replay();
  const open = (path: string) =>
    openTable(path, files.encoding, files.edited && files.zone !== undefined);
  const { timestamp, ledger, code } = files.defaults ?? {};
  const accountRules = { ...files, defaults: { timestamp, ledger, code } };
  const transferRules = { ...files, defaults: { ledger, code } };
  const accountFile = new RecordFile(await open(files.accounts), accountKind, accountRules);
  const transferFile = new RecordFile(
    await open(files.transfers),
    transferKind,
    transferRules,
    replay,
  );
  const future = BigInt(Date.now() + clockSlackMs) * 1_000_000n;

  // A broken rule is often the effect of a rounded, cut or mismatched file. Keep it until the causes are ruled out.
  let broken: UserError | undefined;
  async function play<Row extends { readonly timestamp: bigint }>(
    file: RecordFile<Row>,
    add: (row: Row, line: number) => void,
  ): Promise<Contents> {
    return file.read(new Meter(bar, "checking"), (row, line) => {
      if (broken !== undefined) return;
      try {
        if (row.timestamp > future) {
          throw new CellError(
            "timestamp",
            "the time is in the future; check it and this machine's clock.",
          );
        }
        add(row, line);
      } catch (error) {
        if (!(error instanceof CellError)) throw error;
        broken = errorAt(file.table, line, error.column, error.message);
      }
    });
  }
  const booksFile = typeof files.books === "string" ? await checkBooks(files.books) : null;
  const bookRows = { accounts: 0, transfers: 0, lines: 0 };
  const bookBalances = new BalanceCounts();
  const accounts = await play(accountFile, (row) => {
    if (!isBookRow(row)) return replay.addAccount(row);
    bookRows.accounts += 1;
    if (booksFile !== null) bookBalances.add(row, 1);
  });
  if (accounts.rows === 0 && !booksFile?.names.size) {
    throw new UserError(`'${files.accounts}' has no accounts; there is nothing to import.`);
  }
  const ids = new RepeatedIds();
  const transfers = await play(transferFile, (row) => {
    if (isBookRow(row)) {
      bookRows.transfers += 1;
      if (row.pending_id === 0n) bookRows.lines += 1;
      return;
    }
    replay.addTransfer(row);
    // The ledger that wrote an export has checked its ids.
    if (files.edited) ids.add(idOf(row));
  });
  const isSuspect = ids.suspects();
  if (broken === undefined && isSuspect !== null) {
    const lines = new IdMap<number>();
    await play(transferFile, (row, line) => {
      const id = idOf(row);
      if (!isSuspect(id)) return;
      const first = lines.get(id);
      if (first === undefined) return lines.set(id, line);
      throw new CellError(
        "id",
        `${transferFile.table.unit} ${first} has the id ${id} too; give each transfer its own id.`,
      );
    });
  }
  if (!files.edited && accounts.rows > 0) checkOneSnapshot(files, accounts, transfers);
  if (broken === undefined)
    await play(accountFile, (row) => isBookRow(row) || replay.checkAccount(row));
  if (broken !== undefined) throw broken;
  if (files.books === undefined && bookRows.accounts + bookRows.transfers > 0) {
    throw new UserError(
      "the files have rows of books; export with --what=books too and give that file as --books, or leave the books out with --books=none.",
    );
  }
  for (const totals of booksFile?.totals.values() ?? [])
    for (const balances of totals.accounts.values()) bookBalances.add(balances, -1);
  const booksMatch =
    booksFile === null || (booksFile.lines === bookRows.lines && bookBalances.areEqual);
  if (booksFile !== null && !files.edited)
    checkBooksSnapshot(booksFile, booksMatch, [accounts, transfers]);
  return {
    accounts: { file: accountFile, contents: accounts },
    transfers: { file: transferFile, contents: transfers },
    replay,
    booksFile,
    booksMatch,
    bookRows,
  };
}

/**
 * A freeze or lock has no plain row, so only the times show that an older file may lack one. A later time is no fault:
 * plain files of 0.2.0 end at their own last row.
 */
function checkBooksSnapshot(
  books: CheckedBooks,
  matches: boolean,
  plain: readonly Contents[],
): void {
  const times = plain.flatMap(({ summary }) => summary?.until ?? []);
  if (matches && (times.length === 0 || times.some((until) => until <= books.until))) return;
  throw new UserError(
    `'${books.path}' and the other files are different snapshots; export all three with the same --until and no --ledger.`,
  );
}

function checkOneSnapshot(files: Files, accounts: Contents, transfers: Contents): void {
  const first = accounts.summary!;
  const second = transfers.summary;
  if (second === undefined) {
    if (first.noTransfers) return;
    throw new UserError(
      `'${files.transfers}' has no rows, but the snapshot has transfers; copy or export it again.`,
    );
  }
  // Different timestamps name the same state if nothing happened between them.
  const { until } = first.until < second.until ? first : second;
  if (
    first.ledger === second.ledger &&
    accounts.timestamp <= until &&
    transfers.timestamp <= until
  ) {
    return;
  }
  throw new UserError(
    `'${files.accounts}' and '${files.transfers}' are different snapshots; export both with ` +
      `--until=${formatTimestamp(until)} and the same --ledger.`,
  );
}
