/**
 * Checks a finished move, while applications may already write to the new cluster. Nothing changes.
 *
 * A move copies a prefix with its timestamps. So each table has a _border_: the newest row that both sides have with
 * the same timestamp.
 *
 * - The new cluster must have received the move (receipts.ts), because the next rules treat the sides differently.
 * - Up to the border, both sides must be equal byte for byte. Balances follow from those rows.
 * - After it, the new cluster must have each row of the old one, submitted again. No pass can rule such rows out: an
 *   application may be forgotten.
 * - After it, the new cluster may have rows of its own. They are counted, because only the operator knows whether
 *   applications wrote them. Each side also expires holds by its own clock there.
 */
import type { ExtendedClient } from "../../../client/client.ts";
import { callRaw } from "../../../client/raw-results.ts";
import {
  type Account,
  AccountFlags,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../../client/records.ts";
import { UserError } from "../../../core/user-error.ts";
import { historyPages } from "../history/history.ts";
import { copyPage, type Page } from "../history/page.ts";
import { latestTimestamp, pages, rawAccountPages, type TimeFilter } from "../history/snapshot.ts";
import { compareRows, type Noun } from "./compare.ts";
import { type Counts, checkCompareSince, metered, type Pass, resetAccounts } from "./move.ts";
import { wasMovedTo } from "./receipts.ts";

/** What the old cluster has after the border of a table. */
interface Tail {
  /** A timestamp; 0 if the sides share no row. */
  border: bigint;
  /** Rows that the new cluster has too. */
  carried: number;
  /** Rows that it lacks, and the timestamp of the earliest. */
  lacking: number;
  since: bigint;
}

export type Checked =
  /** The new cluster has only some of the accounts, or no transfer yet. It does not know that more were to come. */
  | { readonly outcome: "unfinished" }
  | {
      readonly outcome: "lacking";
      readonly noun: Noun;
      readonly count: number;
      readonly since: bigint;
    }
  /** `own` has no expiries. */
  | { readonly outcome: "equal"; readonly compared: Counts; readonly own: Counts };

const pageRows = 1000;
const tables = { account: "Accounts", transfer: "Transfers" } as const;
const advice =
  "check --from and --addresses, and keep the old cluster until a move into a new one has finished";

/** @throws {UserError} if the sides contradict each other. */
export async function checkMove(
  sides: Pick<Pass, "source" | "target" | "compareSince" | "bar">,
): Promise<Checked> {
  const { source, target, compareSince = 0n, bar } = sides;
  const accounts = await tailOf("account", source, target);
  const transfers = await tailOf("transfer", source, target);
  const laterAccounts = await countAfter("account", target, accounts.border);
  const laterTransfers = await countAfter("transfer", target, transfers.border);
  if (accounts.border === 0n && laterAccounts > 0) {
    throw new UserError(`no account of the new cluster was moved from the old one; ${advice}.`);
  }
  const untouched = transfers.border === 0n && laterAccounts + laterTransfers === 0;
  if (untouched && accounts.lacking + transfers.lacking > 0) return { outcome: "unfinished" };
  checkCompareSince(compareSince, transfers.border);

  const copied = { since: compareSince, until: transfers.border };
  const compared = {
    accounts: await compareRows(
      "account",
      asCreated(source, accounts.border),
      asCreated(target, accounts.border),
      advice,
    ),
    transfers: await compareRows(
      "transfer",
      metered(bar, "comparing", historyPages(source, copied), copied.until),
      historyPages(target, copied),
      advice,
    ),
  };
  const borders = { account: accounts.border, transfer: transfers.border };
  if (!(await wasMovedTo(sides, borders, laterAccounts + laterTransfers > 0))) {
    throw new UserError(
      "the cluster at --addresses has not received a move from the one at --from; give the old cluster as --from and the new one as --addresses.",
    );
  }
  const [noun, { lacking, since }] =
    accounts.lacking > 0 ? (["account", accounts] as const) : (["transfer", transfers] as const);
  if (lacking > 0) return { outcome: "lacking", noun, count: lacking, since };
  const own = {
    accounts: laterAccounts - accounts.carried,
    transfers: laterTransfers - transfers.carried,
  };
  return { outcome: "equal", compared, own };
}

/** Searches backwards for the border. @throws {UserError} if the target has a row with other values. */
async function tailOf(noun: Noun, source: ExtendedClient, target: ExtendedClient): Promise<Tail> {
  const tail = { border: 0n, carried: 0, lacking: 0, since: 0n };
  const filter = { limit: pageRows, flags: QueryFilterFlags.reversed, timestamp_max: 0n };
  do {
    const rows = await source[`query${tables[noun]}`](filter);
    if (rows.length === 0) break;
    const found = await target[`lookup${tables[noun]}`](rows.map(({ id }) => id));
    const copies = new Map(found.map((copy) => [copy.id, copy]));
    for (const row of rows) {
      const copy = copies.get(row.id);
      if (copy === undefined) {
        tail.lacking += 1;
        tail.since = row.timestamp;
      } else if (valuesOf(copy) !== valuesOf(row)) {
        throw new UserError(
          `both clusters have ${noun} ${row.id}, but with different values; compare them in 'pacioli repl'.`,
        );
      } else if (copy.timestamp === row.timestamp) return { ...tail, border: row.timestamp };
      else tail.carried += 1;
    }
    filter.timestamp_max = rows.at(-1)!.timestamp - 1n;
  } while (filter.timestamp_max > 0n);
  return tail;
}

async function countAfter(noun: Noun, side: ExtendedClient, border: bigint): Promise<number> {
  const read = (filter: TimeFilter): Promise<Page> =>
    callRaw((raw) => side[`query${tables[noun]}`](filter, raw), copyPage);
  let count = 0;
  for await (const page of pages(read, {
    since: border + 1n,
    until: await latestTimestamp(side),
  })) {
    count += page.length;
  }
  return count;
}

async function* asCreated(side: ExtendedClient, until: bigint): AsyncGenerator<Page> {
  for await (const page of rawAccountPages(side, { since: 0n, until }, 0)) {
    await resetAccounts(side, page);
    yield page;
  }
}

/** Without what changes later, or when a row is submitted again. */
function valuesOf(row: Account | Transfer): string {
  const common = [row.ledger, row.code, row.user_data_128, row.user_data_64, row.user_data_32];
  if (!("amount" in row)) {
    const { imported, linked, closed } = AccountFlags;
    return [...common, row.flags & ~(imported | linked | closed)].join();
  }
  const { debit_account_id, credit_account_id, amount, pending_id, timeout } = row;
  const flags = row.flags & ~(TransferFlags.imported | TransferFlags.linked);
  return [
    ...common,
    debit_account_id,
    credit_account_id,
    amount,
    pending_id,
    timeout,
    flags,
  ].join();
}
