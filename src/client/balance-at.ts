/**
 * An account's balances at a past moment, from ordinary queries, so it works with TigerBeetle too.
 *
 * The change event of the account's last transfer has its balances then. Only expiries can have changed them since, and
 * those have no index by account. If one page has all events up to the moment, it shows them. Otherwise the account's
 * transfers are read backwards until its open holds are known, and each is looked for at its deadline.
 *
 * The balances of an imported transfer may already lack holds that expired at a later timestamp
 * (tools/copy/history/accounts-at.ts). Its pending amounts are therefore summed from all transfers of the account.
 */
import { pulseExpiryMax } from "../protocol/operations.ts";
import type { CallOptions } from "./call.ts";
import type { ExtendedClient } from "./client.ts";
import { valueError } from "./fields.ts";
import {
  type AccountBalance,
  AccountFilterFlags,
  type ChangeEvent,
  ChangeEventType,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "./records.ts";

const timestampMax = 2n ** 63n - 1n;
const pageRows = 1000;
const newestOfAccount =
  AccountFilterFlags.debits | AccountFilterFlags.credits | AccountFilterFlags.reversed;

const isExpiry = ({ type }: ChangeEvent): boolean => type === ChangeEventType.two_phase_expired;
const deadlineOf = (created: bigint, seconds: number): bigint =>
  created + BigInt(seconds) * 1_000_000_000n;
/** Holds expire in the order of this number. */
const rankOf = (created: bigint, seconds: number): bigint =>
  (deadlineOf(created, seconds) << 64n) | created;

/** Yields rows from `until` back. The first page is short, because most callers need one row. */
async function* backwards(
  until: bigint,
  read: (filter: { timestamp_max: bigint; limit: number }) => Promise<Transfer[]>,
): AsyncGenerator<Transfer, undefined> {
  for (let timestamp_max = until, limit = 1; timestamp_max > 0n; limit = pageRows) {
    const page = await read({ timestamp_max, limit });
    yield* page;
    timestamp_max = (page.at(-1)?.timestamp ?? 0n) - 1n;
  }
}

class PastAccount {
  /** The ledger's last transfer up to the moment. One after it was created during the call, and ends what counts. */
  private newest = 0n;

  constructor(
    private readonly client: ExtendedClient,
    private readonly id: bigint,
    private readonly options: CallOptions | undefined,
  ) {}

  async read(wanted: bigint): Promise<AccountBalance | undefined> {
    const { client, id, options } = this;
    const [account] = await client.lookupAccounts([id], options);
    if (account === undefined || account.timestamp > wanted) return undefined;
    const timestamp = await this.outsideChains(wanted);
    const balance = {
      debits_pending: 0n,
      debits_posted: 0n,
      credits_pending: 0n,
      credits_posted: 0n,
      timestamp,
    };
    const last = (await this.transfers(this.newest).next()).value;
    if (last === undefined) return balance;
    const filter = { timestamp_min: last.timestamp, timestamp_max: last.timestamp };
    const event = (await client.getChangeEvents(filter, options))[0]!;
    const side = last.debit_account_id === id ? "debit" : "credit";
    balance.debits_posted = event[`${side}_account_debits_posted`];
    balance.credits_posted = event[`${side}_account_credits_posted`];
    if ((last.flags & TransferFlags.imported) !== 0) return this.addHolds(balance, last, null);
    const debits_pending = event[`${side}_account_debits_pending`];
    const credits_pending = event[`${side}_account_credits_pending`];
    if (debits_pending + credits_pending === 0n) return balance;
    return (
      (await this.subtractExpiries({ ...balance, debits_pending, credits_pending }, last)) ??
      this.addHolds(balance, last, debits_pending + credits_pending)
    );
  }

  private async outsideChains(wanted: bigint): Promise<bigint> {
    const flags = QueryFilterFlags.reversed;
    let until = wanted;
    for await (const row of backwards(wanted, (filter) =>
      this.client.queryTransfers({ ...filter, flags }, this.options),
    )) {
      if ((row.flags & TransferFlags.linked) === 0) {
        this.newest = row.timestamp;
        break;
      }
      until = row.timestamp - 1n;
    }
    return until;
  }

  private transfers(until: bigint): AsyncGenerator<Transfer, undefined> {
    return backwards(until, (filter) =>
      this.client.getAccountTransfers(
        { ...filter, account_id: this.id, flags: newestOfAccount },
        this.options,
      ),
    );
  }

  /** Yields each expiry once, and each transfer at least once. */
  private async *events(since: bigint, timestamp_max: bigint): AsyncGenerator<ChangeEvent> {
    for (let timestamp_min = since; timestamp_min <= timestamp_max;) {
      const page = await this.client.getChangeEvents(
        { timestamp_min, timestamp_max, limit: pageRows },
        this.options,
      );
      for (const event of page) {
        if (!isExpiry(event) && event.timestamp > this.newest) return;
        yield event;
      }
      const last = page.at(-1);
      if (last === undefined) return;
      // An expiry may follow an imported transfer with the same timestamp.
      timestamp_min = last.timestamp + (isExpiry(last) || page.length === 1 ? 1n : 0n);
    }
  }

  /** Null if too much has happened in the ledger since the account's last transfer. */
  private async subtractExpiries(
    balance: AccountBalance,
    last: Transfer,
  ): Promise<AccountBalance | null> {
    let count = 0;
    for await (const event of this.events(last.timestamp + 1n, balance.timestamp)) {
      count += 1;
      if (count === pageRows) return null;
      if (!isExpiry(event)) continue;
      if (event.debit_account_id === this.id) balance.debits_pending -= event.transfer_amount;
      if (event.credit_account_id === this.id) balance.credits_pending -= event.transfer_amount;
    }
    return balance;
  }

  /** @param held - The sum of the holds that were open after `last`, if it is known. */
  private async addHolds(
    balance: AccountBalance,
    last: Transfer,
    held: bigint | null,
  ): Promise<AccountBalance> {
    const hadExpired = this.expiriesUntil(last.timestamp);
    const hasExpired = this.expiriesUntil(balance.timestamp);
    // Text, because a Set hashes only the low 64 bits of a bigint.
    const settled = new Set<string>();
    let found = 0n;
    for await (const transfer of this.transfers(last.timestamp)) {
      const { id, pending_id, flags, amount, debit_account_id } = transfer;
      if (pending_id !== 0n) settled.add(String(pending_id));
      if ((flags & TransferFlags.pending) === 0 || settled.delete(String(id))) continue;
      if (await hadExpired(transfer)) continue;
      if (!(await hasExpired(transfer)))
        balance[debit_account_id === this.id ? "debits_pending" : "credits_pending"] += amount;
      found += amount;
      if (found === held) break;
    }
    return balance;
  }

  /** Tells whether a hold that was not settled by then had expired. A pulse soon follows a deadline, so few are read. */
  private expiriesUntil(until: bigint): (hold: Transfer) => Promise<boolean> {
    let rankMax = 0n;
    let unreadUntil = until;
    return async ({ timestamp, timeout }) => {
      if (timeout === 0) return false;
      const rank = rankOf(timestamp, timeout);
      if (rank <= rankMax) return true;
      const earliest = deadlineOf(timestamp, timeout) - BigInt(pulseExpiryMax);
      for await (const event of this.events(earliest, unreadUntil)) {
        const other = isExpiry(event)
          ? rankOf(event.transfer_timestamp, event.transfer_timeout)
          : 0n;
        if (other > rankMax) rankMax = other;
        if (rank <= rankMax) return true;
      }
      if (earliest <= unreadUntil) unreadUntil = earliest - 1n;
      return false;
    };
  }
}

export async function getBalanceAt(
  client: ExtendedClient,
  id: bigint,
  timestamp: bigint,
  options: CallOptions | undefined,
): Promise<AccountBalance | undefined> {
  const error = valueError("account_id", id, 128) ?? valueError("timestamp", timestamp, 64);
  if (error !== undefined) throw error;
  return new PastAccount(client, id, options).read(
    timestamp < timestampMax ? timestamp : timestampMax,
  );
}
