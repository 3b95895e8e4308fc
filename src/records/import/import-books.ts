/**
 * The second pass of an import: creates all accounts, then all transfers, then books, and verifies the result.
 *
 * The cluster executes the transfers in their original order with their original amounts, so limits, balancing
 * transfers and closed accounts behave as they did. Imported transfers cannot have a timeout: a void at the time of the
 * expiry takes its place.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ExtendedClient } from "../../client/client.ts";
import { senderOf } from "../../client/raw-requests.ts";
import {
  type Account,
  AccountFlags,
  CreateAccountStatus,
  CreateTransferStatus,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { assert } from "../../core/assert.ts";
import { UserError } from "../../core/user-error.ts";
import { balanceNames, isClosed } from "../../history/balances.ts";
import { IdMap } from "../../history/id-map.ts";
import { Meter, type ProgressBar } from "../../history/meter.ts";
import { accountPages, timestampMax, transferPages } from "../../history/snapshot.ts";
import { isBookRow, withoutBookRows } from "../books/book-rows.ts";
import { copyBooks } from "../books/copy-books.ts";
import type { Books } from "./books.ts";
import type { Checked, CheckedFile } from "./check-files.ts";
import { Copier, otherBooks, type Target } from "./copier.ts";
import type { AccountRow, TransferRow } from "./records.ts";
import { transferOf } from "./row-transfer.ts";

const always = { since: 0n, until: timestampMax };

/** Resolves with the number of records that the cluster had already. @throws {UserError | RequestError} */
export async function importBooks(
  client: ExtendedClient,
  { accounts, transfers, books, booksFile }: Checked,
  bar?: ProgressBar,
): Promise<number> {
  // The check lets a time pass that is slightly ahead of the clock. The cluster would not.
  for (const { contents } of [accounts, transfers]) {
    const aheadMs = Number(contents.timestamp / 1_000_000n) + 2 - Date.now();
    if (aheadMs > 0) await sleep(aheadMs);
  }
  const skippedAccounts = await copy(
    accounts,
    (row) => accountCopy(row, books),
    new Meter(bar, "accounts"),
    {
      existing: withoutBookRows(accountPages(client, always)),
      isSame: (existing, wanted) =>
        isSame(existing, wanted, accountFields, AccountFlags.linked | AccountFlags.closed),
      create: (batch) => client.createAccounts(batch),
      statuses: CreateAccountStatus,
    },
  );
  const holds = new IdMap<UserData>();
  const copyOf = (row: TransferRow): Transfer => inherit(transferCopy(row), holds);
  const skippedTransfers = await copy(transfers, copyOf, new Meter(bar, "transfers"), {
    existing: withoutBookRows(transferPages(client, always)),
    isSame: (existing, wanted) => isSame(existing, wanted, transferFields, TransferFlags.linked),
    create: (batch) => client.createTransfers(batch),
    statuses: CreateTransferStatus,
  });
  await verify(client, books, new Meter(bar, "verifying"));
  // Entries get today's timestamps, and no plain row could be imported after them.
  if (booksFile !== null) await copyBooks(senderOf(client)!, booksFile, bar);
  return skippedAccounts + skippedTransfers;
}

async function copy<Row extends AccountRow | TransferRow, Copy extends Account | Transfer>(
  { file, contents }: CheckedFile<Row>,
  copyOf: (row: Row) => Copy,
  meter: Meter,
  target: Target<Copy>,
): Promise<number> {
  const copier = new Copier(file.table, target);
  const { digest } = await file.read(
    meter,
    (row, line) => {
      if (!isBookRow(row)) copier.add(copyOf(row), line);
    },
    () => copier.drain(),
  );
  if (digest !== contents.digest) {
    throw new UserError(
      `'${file.table.path}' changed during the import; import it again, into a new cluster.`,
    );
  }
  await copier.finish();
  return copier.skipped;
}

function accountCopy({ stated: _, ...account }: AccountRow, books: Books): Account {
  for (const name of balanceNames) account[name] = 0n;
  // An account that was created closed cannot have transfers. Any other is closed again by its transfer.
  if (books.accounts.get(account.id)?.hasTransfers) account.flags &= ~AccountFlags.closed;
  account.flags |= AccountFlags.imported;
  return account;
}

function transferCopy(row: TransferRow): Transfer {
  const transfer = transferOf(row);
  transfer.timeout = 0;
  transfer.flags |= TransferFlags.imported;
  return transfer;
}

type UserData = Pick<Transfer, (typeof userData)[number]>;

/**
 * Gives a post or void the user data of its hold where it has none, as the cluster does. Otherwise `--resume` would not
 * recognize it. @param holds - The open holds that have user data.
 */
function inherit(transfer: Transfer, holds: IdMap<UserData>): Transfer {
  const { user_data_128, user_data_64, user_data_32 } = transfer;
  if (transfer.pending_id !== 0n) {
    const hold = holds.get(transfer.pending_id);
    if (hold === undefined) return transfer;
    holds.delete(transfer.pending_id);
    transfer.user_data_128 ||= hold.user_data_128;
    transfer.user_data_64 ||= hold.user_data_64;
    transfer.user_data_32 ||= hold.user_data_32;
  } else if (transfer.flags & TransferFlags.pending && userData.some((name) => transfer[name])) {
    holds.set(transfer.id, { user_data_128, user_data_64, user_data_32 });
  }
  return transfer;
}

const userData = ["user_data_128", "user_data_64", "user_data_32"] as const;
const accountFields = ["id", "timestamp", "ledger", "code", ...userData] as const;
const transferFields = [
  ...accountFields,
  ...(["debit_account_id", "credit_account_id", "amount", "pending_id"] as const),
];

function isSame<Row extends { readonly flags: number }>(
  a: Row,
  b: Row,
  fields: readonly (keyof Row)[],
  ignoredFlags: number,
): boolean {
  return ((a.flags ^ b.flags) & ~ignoredFlags) === 0 && fields.every((name) => a[name] === b[name]);
}

async function verify(client: ExtendedClient, books: Books, meter: Meter): Promise<void> {
  let count = 0;
  for await (const page of withoutBookRows(accountPages(client, always))) {
    for (const account of page) {
      const expected = books.accounts.get(account.id);
      if (expected === undefined) throw otherBooks(account.id);
      const isRight =
        balanceNames.every((name) => account[name] === expected[name]) &&
        isClosed(account.flags) === isClosed(expected.flags);
      if (isRight) continue;
      throw new UserError(
        `after the import, account ${account.id} has other balances than in the files; import into a new cluster that nothing else writes to.`,
      );
    }
    count += page.length;
    meter.add(page.length, count, books.accounts.size);
  }
  assert(count === books.accounts.size, "every account was created or found");
}
