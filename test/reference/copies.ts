/**
 * `copy_accounts` and `copy_transfers` for the reference ledger (docs/protocol/operations.md §16). Their own checks come first;
 * then the ordinary rules decide, at the record's timestamp.
 */
import type { Outcome, ReferenceLedger } from "./ledger.ts";
import {
  type Account,
  AccountStatus,
  ChangeEventType,
  type CreateResult,
  created,
  linkedEventFailed,
  type Transfer,
  TransferFlag,
  TransferStatus,
} from "./records.ts";

export const CopyOperation = { accounts: 244, transfers: 245 } as const;

/** A copied expiry may precede its deadline by the length of a pulse. Nanoseconds. */
export const earlyMax = 8190n;

export const isExpiry = ({ id, flags }: Transfer): boolean =>
  id === 0n && flags === TransferFlag.voidPendingTransfer;

export const deadlineOf = ({ timestamp, timeout }: Transfer): bigint =>
  timestamp + BigInt(timeout) * 1_000_000_000n;

type Batches<Event> = readonly (readonly Event[])[];

export class Copies {
  /** Pulses expire no plain transfer. */
  unfinished = false;

  constructor(private readonly ledger: ReferenceLedger) {}

  accounts(batches: Batches<Account>, timestamp: bigint): CreateResult[][] {
    const slots = slotsOf(batches, timestamp);
    return batches.map((batch) =>
      copyBatch(batch, slots, AccountStatus, (event) => this.account(event)),
    );
  }

  transfers(batches: Batches<Transfer>, timestamp: bigint): CreateResult[][] {
    const slots = slotsOf(batches, timestamp);
    return batches.map((batch) => {
      if (batch.length === 0) this.unfinished = false;
      return copyBatch(batch, slots, TransferStatus, (event) =>
        isExpiry(event) ? { status: this.expiry(event) } : this.transfer(event),
      );
    });
  }

  /** 0 without one. */
  get lastExpiry(): bigint {
    const last = this.ledger.changes.findLast(({ type }) => type === ChangeEventType.expired);
    return last?.timestamp ?? 0n;
  }

  private account(event: Account): Outcome {
    const { ledger } = this;
    if (!ledger.accounts.has(event.id) && ledger.accountRegresses(event.timestamp)) {
      return { status: AccountStatus.imported_event_timestamp_must_not_regress };
    }
    return ledger.createAccount(event, event.timestamp);
  }

  private transfer(event: Transfer): Outcome {
    const { ledger } = this;
    const isKnown = ledger.transfers.has(event.id) || ledger.usedUpIds.has(event.id);
    const refusal = isKnown ? null : this.timeRefusal(event);
    if (refusal !== null) return { status: refusal };
    const outcome = ledger.createTransfer(event, event.timestamp);
    if (outcome.status === created) this.unfinished = true;
    return outcome;
  }

  private timeRefusal(event: Transfer): number | null {
    const { ledger } = this;
    const { flags, timestamp } = event;
    const S = TransferStatus;
    const followsExpiries = (flags & TransferFlag.imported) !== 0 || timestamp > this.lastExpiry;
    if (!followsExpiries || ledger.transferRegresses(timestamp)) {
      return S.imported_event_timestamp_must_not_regress;
    }
    if (flags & (TransferFlag.postPendingTransfer | TransferFlag.voidPendingTransfer)) return null;
    const predates = (id: bigint) => timestamp <= (ledger.accounts.get(id)?.timestamp ?? -1n);
    if (predates(event.debit_account_id)) {
      return S.imported_event_timestamp_must_postdate_debit_account;
    }
    return predates(event.credit_account_id)
      ? S.imported_event_timestamp_must_postdate_credit_account
      : null;
  }

  private expiry({ pending_id, timestamp }: Transfer): number {
    const { ledger } = this;
    const S = TransferStatus;
    const hold = ledger.transfers.get(pending_id);
    if (hold === undefined) return S.pending_transfer_not_found;
    if (hold.timeout === 0 || ledger.books.claimedLedgers.has(hold.ledger)) {
      return S.pending_transfer_not_pending;
    }
    const state = ledger.pendingStates.get(pending_id);
    if (state === "expired") return S.exists;
    if (state === "posted") return S.pending_transfer_already_posted;
    if (state === "voided") return S.pending_transfer_already_voided;
    if (
      timestamp < ledger.transferTimestampMax ||
      timestamp <= this.lastExpiry ||
      timestamp < deadlineOf(hold) - earlyMax
    ) {
      return S.imported_event_timestamp_must_not_regress;
    }
    ledger.expire(hold, timestamp);
    return created;
  }
}

/** Returns the time of each event in the log, in turn. The last has the operation's. */
function slotsOf(batches: Batches<unknown>, timestamp: bigint): () => bigint {
  let slot = timestamp - BigInt(batches.flat().length);
  return () => ++slot;
}

function copyBatch<Event extends { readonly timestamp: bigint }>(
  events: readonly Event[],
  nextSlot: () => bigint,
  statuses: typeof AccountStatus | typeof TransferStatus,
  copy: (event: Event) => Outcome,
): CreateResult[] {
  let stopped = false;
  return events.map((event) => {
    const advances = event.timestamp >= nextSlot();
    const { status, objectTimestamp = event.timestamp }: Outcome = stopped
      ? { status: linkedEventFailed }
      : advances
        ? { status: statuses.imported_event_timestamp_must_not_advance }
        : copy(event);
    stopped = status !== created && status !== statuses.exists;
    return { timestamp: objectTimestamp, status, reserved: 0 };
  });
}
