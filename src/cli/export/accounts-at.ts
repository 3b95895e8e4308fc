/**
 * Accounts as they were at one timestamp T, although a query shows only their current state.
 *
 *   1. Copy the accounts to a temporary file. Each page shows some moment after T.
 *   2. Read the change events from T to now. An account's first event after T, undone, gives its state at T.
 *   3. Yield the copies. An account without such an event has not changed since T.
 *
 * Step 2 begins when step 1 has ended, so it has a fixed end even if the ledger is written faster than it can be read.
 * Memory grows only with the accounts that changed after T.
 */
import type { FileHandle } from "node:fs/promises";
import { readAccount, writeAccount } from "../../client/codec.ts";
import { read128 } from "../../client/fields.ts";
import {
  AccountFlags,
  type ChangeEvent,
  ChangeEventType,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { batchEventsMax } from "../../client/schema.ts";
import { assert } from "../../core/assert.ts";
import { type Balances, balanceNames, isClosed } from "./columns.ts";
import { IdMap } from "./id-map.ts";
import { Meter, type ProgressBar } from "./meter.ts";
import { newPage, type Page, partOf, recordSize, recordWords } from "./page.ts";
import {
  eventPages,
  latestTimestamp,
  type Range,
  rawAccountPages,
  type Source,
} from "./snapshot.ts";

type State = Balances & { closed: boolean };
type Side = "debit" | "credit";
const sides = ["debit", "credit"] as const;

export interface Selection extends Range {
  /** 0: all. */
  readonly ledger: number;
}

/** Yields the accounts created in the range, in their state at its end. @param spool - An empty file. */
export async function* accountsAt(
  source: Source,
  selection: Selection,
  spool: FileHandle,
  bar: ProgressBar | undefined,
): AsyncGenerator<Page> {
  let count = 0;
  const reading = new Meter(bar, "reading");
  for await (const page of rawAccountPages(source, selection, selection.ledger)) {
    await spool.writeFile(page.bytes);
    count += page.length;
    reading.addPage(page, selection.until);
  }

  const earlier = await statesOfChanged(source, selection, count, bar);

  const writing = new Meter(bar, "writing");
  for (let done = 0; done < count; ) {
    const room = newPage(batchEventsMax);
    const { bytesRead } = await spool.read(room.bytes, 0, room.bytes.length, done * recordSize);
    const page = partOf(room, 0, Math.floor(bytesRead / recordSize));
    assert(page.length > 0, "the spool holds every account");
    if (earlier.size > 0) rewind(page, earlier);
    done += page.length;
    writing.add(page.length, done, count);
    yield page;
  }
}

function rewind(page: Page, earlier: IdMap<State>): void {
  for (let at = 0; at < page.words.length; at += recordWords) {
    const state = earlier.get(read128(page.wide, at / 2));
    if (state === undefined) continue;
    const account = readAccount(page, at);
    for (const name of balanceNames) account[name] = state[name];
    account.flags =
      (account.flags & ~AccountFlags.closed) | (state.closed ? AccountFlags.closed : 0);
    writeAccount(page, at, account);
  }
}

/** The states at `until` of the selected accounts that have changed since. @param count - Of selected accounts. */
async function statesOfChanged(
  source: Source,
  { since, until, ledger }: Selection,
  count: number,
  bar: ProgressBar | undefined,
): Promise<IdMap<State>> {
  const states = new IdMap<State>();
  const later = { since: until + 1n, until: await latestTimestamp(source) };
  const meter = new Meter(bar, "rewinding");
  for await (const page of eventPages(source, later)) {
    const settlements: { state: State; event: ChangeEvent; side: Side }[] = [];
    for (const event of page) {
      if (ledger !== 0 && event.ledger !== ledger) continue;
      for (const side of sides) {
        const debit = side === "debit";
        const created = debit ? event.debit_account_timestamp : event.credit_account_timestamp;
        const id = debit ? event.debit_account_id : event.credit_account_id;
        if (created < since || created > until || states.get(id) !== undefined) continue;
        const state = stateAfter(event, side);
        states.set(id, state);
        if (event.transfer_pending_id === 0n) undo(state, event, side, undefined);
        else settlements.push({ state, event, side });
      }
    }
    if (settlements.length > 0) {
      const holds = await source.lookupTransfers(
        settlements.map(({ event }) => event.transfer_pending_id),
      );
      assert(holds.length === settlements.length, "a posted or voided transfer exists");
      for (const [index, { state, event, side }] of settlements.entries()) {
        undo(state, event, side, holds[index]);
      }
    }
    if (states.size === count) break;
    meter.addPage(page, later.until);
  }
  return states;
}

function stateAfter(event: ChangeEvent, side: Side): State {
  return side === "debit"
    ? {
        debits_pending: event.debit_account_debits_pending,
        debits_posted: event.debit_account_debits_posted,
        credits_pending: event.debit_account_credits_pending,
        credits_posted: event.debit_account_credits_posted,
        closed: isClosed(event.debit_account_flags),
      }
    : {
        debits_pending: event.credit_account_debits_pending,
        debits_posted: event.credit_account_debits_posted,
        credits_pending: event.credit_account_credits_pending,
        credits_posted: event.credit_account_credits_posted,
        closed: isClosed(event.credit_account_flags),
      };
}

/** Reverses docs/protocol/semantics.md §4.1, §4.4 and §5.2. @param hold - The transfer that the event posts or voids. */
function undo(state: State, event: ChangeEvent, side: Side, hold: Transfer | undefined): void {
  const debit = side === "debit";
  const pending = debit ? "debits_pending" : "credits_pending";
  const posted = debit ? "debits_posted" : "credits_posted";
  const closing = debit ? TransferFlags.closing_debit : TransferFlags.closing_credit;
  const amount = event.transfer_amount;
  switch (event.type) {
    case ChangeEventType.single_phase:
      state[posted] -= amount;
      break;
    case ChangeEventType.two_phase_pending:
      state[pending] -= amount;
      state.closed = false;
      break;
    case ChangeEventType.two_phase_posted:
      state[posted] -= amount;
      state[pending] += hold!.amount;
      break;
    case ChangeEventType.two_phase_voided:
    case ChangeEventType.two_phase_expired:
      // An expiry carries the fields of its pending transfer.
      state[pending] += hold?.amount ?? amount;
      state.closed ||= ((hold?.flags ?? event.transfer_flags) & closing) !== 0;
      break;
  }
  assert(state[pending] >= 0n, "the event added what is taken back from the pending amount");
  assert(state[posted] >= 0n, "the event added what is taken back from the posted amount");
}
