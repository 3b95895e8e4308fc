/**
 * What the workload knows of the ledger, so that most of its events can succeed: it follows the
 * reference ledger of the checkers, which stands at the newest op that any replica has executed.
 * Lists grow only; `live` holds the pending transfers that can still be posted or voided.
 */
import type { ReferenceLedger } from "../../reference/ledger.ts";
import {
  type Account,
  AccountFlag,
  ChangeEventType,
  type Transfer,
} from "../../reference/records.ts";

export class Knowledge {
  /** As created; for what changes, ask the ledger. */
  readonly accounts: Account[] = [];
  readonly byLedger = new Map<number, Account[]>();
  readonly transfers: Transfer[] = [];
  readonly live: Transfer[] = [];
  /** Ids of pending transfers that were posted or voided, or have expired. */
  readonly settled: bigint[] = [];
  /** Ids of transfers that failed for good. */
  readonly usedUp: bigint[] = [];
  accountTimestampMax = 0n;
  transferTimestampMax = 0n;
  private readonly liveAt = new Map<bigint, number>();
  private changes = 0;
  private accountsSeen = 0;

  constructor(private readonly ledger: ReferenceLedger) {}

  /** Catches up with the ledger. */
  learn(): void {
    const { accounts, usedUpIds, changes } = this.ledger;
    if (accounts.size > this.accountsSeen) this.learnAccounts();
    if (usedUpIds.size > this.usedUp.length) this.learnUsedUp();
    for (; this.changes < changes.length; this.changes += 1) {
      const { type, transfer } = changes[this.changes]!;
      if (type === ChangeEventType.expired) {
        this.settle(transfer.id);
        continue;
      }
      this.transfers.push(transfer);
      this.transferTimestampMax = transfer.timestamp;
      if (type === ChangeEventType.pending) {
        this.liveAt.set(transfer.id, this.live.length);
        this.live.push(transfer);
      } else if (type !== ChangeEventType.singlePhase) {
        this.settle(transfer.pending_id);
      }
    }
  }

  private learnAccounts(): void {
    let index = 0;
    const known = this.accountsSeen;
    this.accountsSeen = this.ledger.accounts.size;
    for (const account of this.ledger.accounts.values()) {
      index += 1;
      if (index <= known) continue;
      this.accountTimestampMax = account.timestamp;
      // Books have so many closed accounts that few plain events would succeed.
      if (
        this.ledger.books.claimedLedgers.has(account.ledger) &&
        (this.byLedger.get(account.ledger)?.length ?? 0) >= 2
      )
        continue;
      this.accounts.push(account);
      const peers = this.byLedger.get(account.ledger);
      if (peers === undefined) this.byLedger.set(account.ledger, [account]);
      else peers.push(account);
    }
  }

  private learnUsedUp(): void {
    let index = 0;
    const known = this.usedUp.length;
    for (const id of this.ledger.usedUpIds) {
      index += 1;
      if (index > known) this.usedUp.push(id);
    }
  }

  private settle(id: bigint): void {
    const at = this.liveAt.get(id);
    if (at === undefined) return;
    const last = this.live.pop()!;
    this.liveAt.delete(id);
    this.settled.push(id);
    if (last.id === id) return;
    this.live[at] = last;
    this.liveAt.set(last.id, at);
  }

  knows(id: bigint): boolean {
    return this.ledger.accounts.has(id);
  }

  /** An account as it is now. */
  account(id: bigint): Account {
    return this.ledger.accounts.get(id)!;
  }

  transfer(id: bigint): Transfer | undefined {
    return this.ledger.transfers.get(id);
  }

  /** The first account of a ledger with this flag, which may have been set since; or null. */
  accountWith(ledger: number, flag: number): bigint | null {
    const found = this.byLedger
      .get(ledger)
      ?.find(({ id }) => (this.account(id).flags & flag) !== 0);
    return found?.id ?? null;
  }

  isClosed(id: bigint): boolean {
    return (this.account(id).flags & AccountFlag.closed) !== 0;
  }

  /** Accounts that take transfers. */
  get open(): number {
    let open = 0;
    for (const { id } of this.accounts) if (!this.isClosed(id)) open += 1;
    return open;
  }

  /** The largest timestamp of an account or a transfer. */
  get timestampMax(): bigint {
    if (this.accountTimestampMax > this.transferTimestampMax) return this.accountTimestampMax;
    return this.transferTimestampMax;
  }
}
