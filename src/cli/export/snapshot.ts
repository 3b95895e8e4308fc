/**
 * Reads a ledger up to one timestamp while it is being written.
 *
 * Timestamps only increase. Once a record with timestamp T was seen, every later query sees everything up to T, and
 * nothing up to T changes again, except the state of accounts (accounts-at.ts). Imported events are the exception: they
 * arrive with old timestamps, so a ledger that is being imported into has no snapshot.
 */
import type { ExtendedClient } from "../../client/client.ts";
import {
  type Account,
  type ChangeEvent,
  ChangeEventType,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import type { TransferRow } from "./columns.ts";

/** A client or an embedded ledger. */
export type Source = Pick<
  ExtendedClient,
  "queryAccounts" | "queryTransfers" | "lookupTransfers" | "getChangeEvents"
>;

/** Nanoseconds. Both ends are included, and `until` is a real bound even if it is 0. */
export interface Range {
  readonly since: bigint;
  readonly until: bigint;
}

export const timestampMax = 2n ** 63n - 1n;

const newestFirst = QueryFilterFlags.reversed;

/** Yields the pages of a range, oldest first, and none that is empty. The server works on the next one meanwhile. */
async function* pages<Row extends { readonly timestamp: bigint }>(
  read: (filter: { timestamp_min: bigint; timestamp_max: bigint }) => Promise<Row[]>,
  { since, until }: Range,
): AsyncGenerator<Row[]> {
  const ask = (timestamp_min: bigint): Promise<Row[]> => {
    if (until === 0n || timestamp_min > until) return Promise.resolve([]);
    const reply = read({ timestamp_min, timestamp_max: until });
    // The consumer may stop before it awaits this page.
    reply.catch(() => {});
    return reply;
  };
  for (let page = await ask(since); page.length > 0; ) {
    const next = ask(page.at(-1)!.timestamp + 1n);
    // The client sends from the event loop.
    await new Promise(setImmediate);
    yield page;
    page = await next;
  }
}

export function eventPages(source: Source, range: Range): AsyncGenerator<ChangeEvent[]> {
  return pages((filter) => source.getChangeEvents(filter), range);
}

export function transferPages(source: Source, range: Range): AsyncGenerator<Transfer[]> {
  return pages((filter) => source.queryTransfers(filter), range);
}

/** The accounts created in the range, in their current state. @param ledger - 0: all. */
export function accountPages(source: Source, range: Range, ledger = 0): AsyncGenerator<Account[]> {
  return pages((filter) => source.queryAccounts({ ...filter, ledger }), range);
}

/** The timestamp of the newest account, transfer or expiry, which is never inside a chain. 0 in an empty ledger. */
export async function latestTimestamp(source: Source): Promise<bigint> {
  const filter = { limit: 1, flags: newestFirst };
  const account = (await source.queryAccounts(filter))[0]?.timestamp ?? 0n;
  const transfer = (await source.queryTransfers(filter))[0]?.timestamp ?? 0n;
  let latest = account > transfer ? account : transfer;
  // Only change events show expiries, and only oldest first. A transfer among them is newer than this call.
  for await (const page of eventPages(source, { since: latest + 1n, until: timestampMax })) {
    for (const event of page) {
      if (event.type !== ChangeEventType.two_phase_expired) return latest;
      latest = event.timestamp;
    }
  }
  return latest;
}

/** Moves a timestamp back until it splits no linked chain: half of a chain is a state that never existed. */
export async function outsideChains(source: Source, timestamp: bigint): Promise<bigint> {
  let until = timestamp;
  while (until > 0n) {
    const before = until;
    for (const query of ["queryTransfers", "queryAccounts"] as const) {
      if (until === 0n) break;
      for (const row of await source[query]({ timestamp_max: until, flags: newestFirst })) {
        // Accounts use the same bit.
        if ((row.flags & TransferFlags.linked) === 0) break;
        until = row.timestamp - 1n;
      }
    }
    if (until === before) break;
  }
  return until;
}

export function transferRowOf(event: ChangeEvent): TransferRow {
  const expired = event.type === ChangeEventType.two_phase_expired;
  return {
    id: expired ? 0n : event.transfer_id,
    debit_account_id: event.debit_account_id,
    credit_account_id: event.credit_account_id,
    amount: event.transfer_amount,
    pending_id: expired ? event.transfer_id : event.transfer_pending_id,
    user_data_128: event.transfer_user_data_128,
    user_data_64: event.transfer_user_data_64,
    user_data_32: event.transfer_user_data_32,
    timeout: expired ? 0 : event.transfer_timeout,
    ledger: event.ledger,
    code: event.transfer_code,
    flags: expired ? 0 : event.transfer_flags,
    timestamp: event.timestamp,
    type: event.type,
  };
}
