/**
 * One pass of a move: copies what a running cluster has gained since the last pass, and compares both sides.
 *
 * The target is the only record of progress. It holds a prefix of the source's accounts and a prefix of its history, so
 * a pass continues after the target's newest rows, whatever ended the pass before. The source never changes. The target
 * expires no hold until a pass that `finishes` has found both sides equal.
 */
import { randomUUID } from "node:crypto";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ExtendedClient } from "../../../client/client.ts";
import { read128 } from "../../../client/fields.ts";
import {
  AccountFlags,
  CreateAccountStatus,
  CreateTransferStatus,
  QueryFilterFlags,
} from "../../../client/records.ts";
import { batchEventsMax } from "../../../client/schema.ts";
import { UserError } from "../../../core/user-error.ts";
import { withTemporary } from "../../../formats/output-file.ts";
import { isBookRowAt } from "../../../protocol/books/plain-ids.ts";
import { Operation } from "../../../protocol/operations.ts";
import { accountRecord, balanceWords } from "../../../protocol/records.ts";
import { accountsAt } from "../history/accounts-at.ts";
import { historyPages } from "../history/history.ts";
import { Meter, type ProgressBar } from "../history/meter.ts";
import { type Page, partOf, recordWords } from "../history/page.ts";
import { latestTimestamp, rawAccountPages, timestampMax } from "../history/snapshot.ts";
import { compareRows, difference, type Noun, rowText } from "./compare.ts";
import { endCopies, sendCopies } from "./copies.ts";
import { leaveReceipt } from "./receipts.ts";

export interface Pass {
  readonly source: ExtendedClient;
  readonly target: ExtendedClient;
  /** Nothing writes to the source any more. */
  readonly finishes?: boolean;
  /** The source must stay unchanged at least so long, or a short pass could fit between two writes. */
  readonly quietMs?: number;
  /** Before the comparison, which may fail. */
  readonly onCopied?: (copied: Counts) => void;
  /** The `comparedUntil` of an earlier pass. Older transfers and expiries never change, and are not read again. */
  readonly compareSince?: bigint | undefined;
  readonly bar?: ProgressBar;
}

export interface Counts {
  readonly accounts: number;
  /** With expiries. */
  readonly transfers: number;
}

export interface Moved {
  readonly copied: Counts;
  readonly compared: Counts;
  /** The newest transfer's timestamp. Not even an imported one can be added before it. */
  readonly comparedUntil: bigint;
}

/** The source's clock may be this far ahead of the target's: 10 s. */
const clockWaitMs = 100;
const clockWaitsMax = 100;

const closedBit = AccountFlags.closed << 16;

/** Resolves only if both sides are equal. @throws {UserError | RequestError} */
export async function movePass(pass: Pass): Promise<Moved> {
  const { source, target, compareSince = 0n, bar } = pass;
  const had = await newestRows(target);
  await refuseForeign(source, had);
  checkCompareSince(compareSince, had.transfer.timestamp);
  const until = await latestTimestamp(source);
  const quietUntilMs = performance.now() + (pass.quietMs ?? 0);

  const copied = { accounts: 0, transfers: 0 };
  const accounts = rawAccountPages(source, { since: had.account.timestamp + 1n, until }, 0);
  for await (const page of metered(bar, "accounts", accounts, until)) {
    await resetAccounts(source, page);
    copied.accounts += await copyRows(target, "account", page);
  }
  // An expiry may share the last transfer's timestamp. Rows that arrive again answer `exists`.
  const history = historyPages(source, { since: had.transfer.timestamp, until });
  for await (const page of metered(bar, "transfers", history, until)) {
    copied.transfers += await copyRows(target, "transfer", page);
  }
  pass.onCopied?.(copied);

  const compared = {
    transfers: await compareRows(
      "transfer",
      metered(bar, "comparing", historyPages(source, { since: compareSince, until }), until),
      historyPages(target, { since: compareSince, until: timestampMax }),
    ),
    accounts: await compareAccounts(pass, until),
  };
  const has = await newestRows(target);
  if (pass.finishes || copied.accounts + copied.transfers > 0)
    await leaveReceipt(pass, { account: has.account.timestamp, transfer: has.transfer.timestamp });
  if (pass.finishes) {
    await sleep(Math.max(0, quietUntilMs - performance.now()));
    // Later expiries do not count: the target makes the same ones by itself.
    const { account, transfer } = await newestRows(source);
    if (account.id !== has.account.id || transfer.id !== has.transfer.id) {
      throw new UserError(
        "the old cluster is still being written; stop all applications, and repeat the command.",
      );
    }
    await endCopies(target);
  }
  return { copied, compared, comparedUntil: has.transfer.timestamp };
}

export async function* metered(
  bar: ProgressBar | undefined,
  what: string,
  pages: AsyncIterable<Page>,
  until: bigint,
): AsyncGenerator<Page> {
  const meter = new Meter(bar, what);
  for await (const page of pages) {
    yield page;
    meter.addPage(page, until);
  }
}

/** @param copiedUntil - The timestamp of the newest transfer that was copied. */
export function checkCompareSince(compareSince: bigint, copiedUntil: bigint): void {
  if (compareSince <= copiedUntil) return;
  throw new UserError(
    "--compare-since is later than what was copied so far; give the time that the last pass printed.",
  );
}

/** Both are 0 without a row. */
type Newest = Record<Noun, { readonly id: bigint; readonly timestamp: bigint }>;

async function newestRows(client: ExtendedClient): Promise<Newest> {
  const filter = { limit: 1, flags: QueryFilterFlags.reversed };
  const none = { id: 0n, timestamp: 0n };
  return {
    account: (await client.queryAccounts(filter))[0] ?? none,
    transfer: (await client.queryTransfers(filter))[0] ?? none,
  };
}

/** Before any write, so that a wrong address never adds to another ledger. */
async function refuseForeign(source: ExtendedClient, newest: Newest): Promise<void> {
  for (const noun of ["account", "transfer"] as const) {
    const { id, timestamp } = newest[noun];
    if (id === 0n) continue;
    const [original] = await source[noun === "account" ? "lookupAccounts" : "lookupTransfers"]([
      id,
    ]);
    if (original?.timestamp !== timestamp) throw difference(`${noun} ${id}`);
  }
}

/** Turns accounts back into what they were at their creation. */
export async function resetAccounts(source: ExtendedClient, { words, wide }: Page): Promise<void> {
  const { debitsPending, code } = accountRecord.word;
  const closed: number[] = [];
  for (let at = 0; at < words.length; at += recordWords) {
    if (isBookRowAt(words, at)) {
      throw new UserError(
        "the old cluster has books, which a move does not copy; use 'pacioli backup' and 'pacioli restore'.",
      );
    }
    words.fill(0, at + debitsPending, at + debitsPending + balanceWords);
    if ((words[at + code]! & closedBit) !== 0) closed.push(at);
  }
  // An account that was created closed cannot have transfers. Any other is closed again by its transfer.
  await Promise.all(
    closed.map(async (at) => {
      const filter = { account_id: read128(wide, at / 2), limit: 1 };
      if ((await source.getAccountTransfers(filter)).length > 0) words[at + code]! &= ~closedBit;
    }),
  );
}

/** Resolves with the number of rows that were new. */
async function copyRows(target: ExtendedClient, noun: Noun, page: Page): Promise<number> {
  const operation = noun === "account" ? Operation.copyAccounts : Operation.copyTransfers;
  const names = noun === "account" ? CreateAccountStatus : CreateTransferStatus;
  let created = 0;
  for (let row = 0, waits = 0; row < page.length;) {
    const batch = partOf(page, row, Math.min(page.length, row + batchEventsMax));
    for (const status of await sendCopies(target, operation, batch)) {
      if (status === names.imported_event_timestamp_must_not_advance) {
        waits += 1;
        if (waits > clockWaitsMax) {
          throw new UserError(
            "the old cluster's clock is ahead of the new one's; correct that, and repeat the command.",
          );
        }
        await sleep(clockWaitMs);
        break;
      }
      if (status === names.created) created += 1;
      else if (status !== names.exists) {
        throw difference(
          `${rowText(noun, page, row)}, which the new one refuses with ${names[status]}`,
        );
      }
      row += 1;
    }
  }
  return created;
}

/** Even without applications, expiries keep changing the source's balances. So they are rewound to `until`. */
function compareAccounts({ source, target, bar }: Pass, until: bigint): Promise<number> {
  return withTemporary(join(tmpdir(), `pacioli-move-${randomUUID()}`), async (path) => {
    const spool = await open(path, "wx+", 0o600);
    try {
      return await compareRows(
        "account",
        accountsAt(source, { since: 0n, until, ledger: 0 }, spool, bar),
        rawAccountPages(target, { since: 0n, until: timestampMax }, 0),
      );
    } finally {
      await spool.close().catch(() => {});
    }
  });
}
