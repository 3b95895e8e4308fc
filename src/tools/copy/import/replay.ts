/**
 * Replays the files in memory by the rules of docs/protocol/operations.md, so that a row that the cluster would refuse is
 * found before anything is written. It holds the accounts and the open holds, but no other transfers. Finding a
 * transfer id that appears twice takes repeated-ids.ts.
 */
import {
  AccountFlags,
  amount_max,
  ChangeEventType,
  TransferFlags,
} from "../../../client/records.ts";
import { CellError } from "../../../formats/tables/table.ts";
import { type Balances, isClosed } from "../history/balances.ts";
import { IdMap } from "../history/id-map.ts";
import type { AccountRow, TransferRow } from "./records.ts";

export interface BookAccount extends Balances {
  readonly timestamp: bigint;
  readonly ledger: number;
  readonly flags: number;
  /** A pending transfer has closed it. */
  closed: boolean;
  hasTransfers: boolean;
}

type Hold = Pick<
  TransferRow,
  "id" | "debit_account_id" | "credit_account_id" | "amount" | "code" | "flags" | "timeout"
>;

const { debits_must_not_exceed_credits: debitLimit, credits_must_not_exceed_debits: creditLimit } =
  AccountFlags;
const { balancing_debit, balancing_credit, closing_debit, closing_credit } = TransferFlags;

export class RuleError extends CellError {
  /** @param status - The cluster's name for the rule. */
  constructor(
    column: string,
    readonly status: string,
  ) {
    super(
      column,
      `the cluster would refuse this row with ${status}; correct it, or export both files again with the same --until and --ledger.`,
    );
  }
}

function need(ok: boolean, column: string, status: string): asserts ok {
  if (!ok) throw new RuleError(column, status);
}

function checkCommon({ id, ledger, code }: AccountRow | TransferRow, hasId: boolean): void {
  need(id !== 0n || !hasId, "id", "id_must_not_be_zero");
  need(id !== amount_max, "id", "id_must_not_be_int_max");
  need(ledger !== 0, "ledger", "ledger_must_not_be_zero");
  need(code !== 0, "code", "code_must_not_be_zero");
}

export class Replay {
  readonly accounts = new IdMap<BookAccount>();
  readonly holds = new IdMap<Hold>();
  /** How many balances `checkAccount` has compared. */
  balancesCompared = 0;
  /** Of the accounts, ascending, and the first that is not before the latest transfer. */
  readonly timestamps: bigint[] = [];
  private timestampIndex = 0;

  /** @throws {CellError} */
  addAccount(row: AccountRow): void {
    const { id, timestamp, ledger, flags } = row;
    checkCommon(row, true);
    need(this.accounts.get(id) === undefined, "id", "exists");
    need(!(flags & debitLimit && flags & creditLimit), "flags", "flags_are_mutually_exclusive");
    this.timestamps.push(timestamp);
    this.accounts.set(id, {
      timestamp,
      ledger,
      flags,
      closed: false,
      hasTransfers: false,
      debits_pending: 0n,
      debits_posted: 0n,
      credits_pending: 0n,
      credits_posted: 0n,
    });
  }

  openedFor(row: TransferRow): bigint {
    const debit = this.accounts.get(row.debit_account_id)?.timestamp ?? 0n;
    const credit = this.accounts.get(row.credit_account_id)?.timestamp ?? 0n;
    return debit > credit ? debit : credit;
  }

  /** Call it in the order of time, after all accounts. @throws {CellError} */
  addTransfer(row: TransferRow): void {
    const { timestamps } = this;
    checkCommon(row, row.type !== ChangeEventType.two_phase_expired);
    while ((timestamps[this.timestampIndex] ?? row.timestamp) < row.timestamp) {
      this.timestampIndex += 1;
    }
    const isUnique = timestamps[this.timestampIndex] !== row.timestamp;
    need(isUnique, "timestamp", "imported_event_timestamp_must_not_regress");
    const debit = this.accountOf(row, "debit", row.debit_account_id);
    const credit = this.accountOf(row, "credit", row.credit_account_id);
    need(debit !== credit, "credit_account_id", "accounts_must_be_different");
    if (
      row.type === ChangeEventType.single_phase ||
      row.type === ChangeEventType.two_phase_pending
    ) {
      this.move(row, debit, credit);
    } else {
      this.settle(row, debit, credit);
    }
  }

  /** Compares an account's row with the result of all transfers. @throws {CellError} */
  checkAccount(row: AccountRow): void {
    const account = this.accounts.get(row.id);
    const advice = "correct the files, or export both with the same --until and --ledger.";
    this.balancesCompared += row.stated.length;
    for (const name of row.stated) {
      if (row[name] === account?.[name]) continue;
      const text = `the transfers add up to ${account?.[name]}, not ${row[name]}; ${advice}`;
      throw new CellError(name, text);
    }
    if (account?.hasTransfers && account.closed !== isClosed(row.flags)) {
      const state = account.closed ? "closed" : "open";
      throw new CellError("flags", `the transfers leave this account ${state}; ${advice}`);
    }
  }

  private accountOf(row: TransferRow, side: "debit" | "credit", id: bigint): BookAccount {
    const account = this.accounts.get(id);
    // The texts are built only for a failure.
    if (account === undefined) need(false, `${side}_account_id`, `${side}_account_not_found`);
    if (account.timestamp > row.timestamp) {
      need(false, "timestamp", `imported_event_timestamp_must_postdate_${side}_account`);
    }
    need(account.ledger === row.ledger, "ledger", "transfer_must_have_the_same_ledger_as_accounts");
    account.hasTransfers = true;
    return account;
  }

  private move(row: TransferRow, debit: BookAccount, credit: BookAccount): void {
    const { id, debit_account_id, credit_account_id, amount, code, flags, timeout } = row;
    const isPending = row.type === ChangeEventType.two_phase_pending;
    const isClosing = (flags & (closing_debit | closing_credit)) !== 0;
    need(row.pending_id === 0n, "pending_id", "pending_id_must_be_zero");
    need(isPending || timeout === 0, "timeout", "timeout_reserved_for_pending_transfer");
    need(isPending || !isClosing, "flags", "closing_transfer_must_be_pending");
    needOpen(debit, credit);
    const debits = debit.debits_pending + debit.debits_posted + amount;
    const credits = credit.credits_pending + credit.credits_posted + amount;
    need(debits <= amount_max, "amount", "overflows_debits");
    need(credits <= amount_max, "amount", "overflows_credits");
    // The cluster would lower the amount of a balancing transfer instead, and the copy would differ from the file.
    if (debit.flags & debitLimit || (flags & balancing_debit && amount > 0n)) {
      need(debits <= debit.credits_posted, "amount", "exceeds_credits");
    }
    if (credit.flags & creditLimit || (flags & balancing_credit && amount > 0n)) {
      need(credits <= credit.debits_posted, "amount", "exceeds_debits");
    }
    if (!isPending) {
      debit.debits_posted += amount;
      credit.credits_posted += amount;
      return;
    }
    need(this.holds.get(id) === undefined, "id", "exists");
    this.holds.set(id, { id, debit_account_id, credit_account_id, amount, code, flags, timeout });
    debit.debits_pending += amount;
    credit.credits_pending += amount;
    if (flags & closing_debit) debit.closed = true;
    if (flags & closing_credit) credit.closed = true;
  }

  private settle(row: TransferRow, debit: BookAccount, credit: BookAccount): void {
    const isPost = row.type === ChangeEventType.two_phase_posted;
    const own = isPost ? TransferFlags.post_pending_transfer : TransferFlags.void_pending_transfer;
    const others = row.flags & ~(own | TransferFlags.linked | TransferFlags.imported);
    need(others === 0, "flags", "flags_are_mutually_exclusive");
    need(row.timeout === 0, "timeout", "timeout_reserved_for_pending_transfer");
    const hold = this.holds.get(row.pending_id);
    need(hold !== undefined, "pending_id", "pending_transfer_not_found");
    for (const name of ["debit_account_id", "credit_account_id", "code"] as const) {
      if (row[name] !== hold[name]) need(false, name, `pending_transfer_has_different_${name}`);
    }
    need(row.amount <= hold.amount, "amount", "exceeds_pending_transfer_amount");
    this.holds.delete(row.pending_id);
    debit.debits_pending -= hold.amount;
    credit.credits_pending -= hold.amount;
    if (isPost) {
      needOpen(debit, credit);
      debit.debits_posted += row.amount;
      credit.credits_posted += row.amount;
      return;
    }
    need(row.amount === hold.amount, "amount", "pending_transfer_has_different_amount");
    if (hold.flags & closing_debit) debit.closed = false;
    if (hold.flags & closing_credit) credit.closed = false;
  }
}

function needOpen(debit: BookAccount, credit: BookAccount): void {
  need(!debit.closed, "debit_account_id", "debit_account_already_closed");
  need(!credit.closed, "credit_account_id", "credit_account_already_closed");
}
