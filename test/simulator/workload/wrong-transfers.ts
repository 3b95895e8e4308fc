/**
 * What can be wrong with a transfer, in the order in which it is checked (docs/protocol/operations.md §11.1 and §11.4). An
 * event mostly has several mistakes that are checked one soon after the other: the first one has to decide.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { AccountFlag, type Transfer, TransferFlag, u128Max } from "../../reference/records.ts";
import { latestTimeout } from "./amounts.ts";
import type { Knowledge } from "./knowledge.ts";
import { spoil } from "./wrong.ts";

interface Context {
  readonly random: Prng;
  readonly knowledge: Knowledge;
}

type Mistake = (transfer: Transfer, context: Context) => void;

const F = TransferFlag;
const unknown = 1n << 100n;

function anyOf<T>(random: Prng, list: readonly T[]): T | undefined {
  return list[random.below(Math.max(1, list.length))];
}

/** Of all transfers. */
const first: readonly Mistake[] = [
  (transfer) => {
    transfer.flags ^= F.imported;
  },
  (transfer, { random }) => {
    // Not the time to bring, out of range, or later than the request.
    transfer.timestamp = [0n, 1n, 1n << 63n, (1n << 63n) - 1n][random.below(4)]!;
  },
  (transfer, { random }) => {
    transfer.flags |= 1 << random.range(9, 15);
  },
  (transfer) => {
    transfer.id = 0n;
  },
  (transfer) => {
    transfer.id = u128Max;
  },
  (transfer, { random, knowledge }) => {
    transfer.id = anyOf(random, knowledge.transfers)?.id ?? transfer.id;
  },
  (transfer, { random, knowledge }) => {
    transfer.id = anyOf(random, knowledge.usedUp) ?? transfer.id;
  },
];

/** Imports a transfer at the time of another one, or of an account, or between an older and a younger account; or with a timeout. */
function misplace(transfer: Transfer, { random, knowledge }: Context): void {
  const { transferTimestampMax: last, accountTimestampMax, accounts, byLedger } = knowledge;
  if ((transfer.flags & F.imported) === 0 || accounts.length === 0) return;
  if (random.chance(0.2)) {
    transfer.flags |= F.pending;
    transfer.timeout = 1;
    return;
  }
  transfer.timestamp = random.chance(0.5) ? last : accountTimestampMax;
  if (random.chance(0.3)) return;
  // Those of one request have times without a gap.
  const follows = (index: number): boolean =>
    accounts[index]!.timestamp - accounts[index - 1]!.timestamp === 1n;
  let first = accounts.length - 1;
  while (first > 0 && follows(first)) first -= 1;
  const time = accounts[first]!.timestamp - 1n;
  const peers = byLedger.get(transfer.ledger) ?? [];
  const younger = peers.at(-1);
  if (time <= last || younger === undefined || younger.timestamp < time) return;
  transfer.timestamp = time;
  const older = anyOf(random, peers)!;
  const [debit, credit] = random.chance(0.5) ? [younger, older] : [older, younger];
  transfer.debit_account_id = debit.id;
  transfer.credit_account_id = credit.id;
}

const ordinary: readonly Mistake[] = [
  ...first,
  (transfer) => {
    transfer.debit_account_id = 0n;
  },
  (transfer) => {
    transfer.debit_account_id = u128Max;
  },
  (transfer) => {
    transfer.credit_account_id = 0n;
  },
  (transfer) => {
    transfer.credit_account_id = u128Max;
  },
  (transfer) => {
    transfer.credit_account_id = transfer.debit_account_id;
  },
  (transfer, { random }) => {
    transfer.pending_id = 1n << BigInt(random.below(128));
  },
  (transfer) => {
    transfer.flags &= ~F.pending;
    transfer.timeout = 1;
  },
  (transfer, { random }) => {
    transfer.flags &= ~F.pending;
    transfer.flags |= random.chance(0.5) ? F.closingDebit : F.closingCredit;
  },
  (transfer) => {
    transfer.ledger = 0;
  },
  (transfer) => {
    transfer.code = 0;
  },
  (transfer) => {
    transfer.debit_account_id ^= unknown;
  },
  (transfer) => {
    transfer.credit_account_id ^= unknown;
  },
  (transfer, { random, knowledge }) => {
    const { accounts } = knowledge;
    const other = accounts.find(({ ledger }) => ledger !== transfer.ledger);
    if (other === undefined) return;
    if (random.chance(0.5)) transfer.debit_account_id = other.id;
    else transfer.credit_account_id = other.id;
  },
  (transfer) => {
    transfer.ledger += transfer.ledger === 0xffff_ffff ? -1 : 1;
  },
  misplace,
  (transfer) => {
    transfer.flags |= F.pending;
    transfer.timeout = 1;
  },
  (transfer, { random, knowledge }) => {
    const closed = knowledge.accountWith(transfer.ledger, AccountFlag.closed);
    if (closed === null) return;
    if (random.chance(0.5)) transfer.debit_account_id = closed;
    else transfer.credit_account_id = closed;
  },
  (transfer) => {
    transfer.amount = u128Max;
  },
  (transfer, { random, knowledge }) => {
    transfer.flags |= F.pending;
    transfer.timeout = latestTimeout(knowledge.timestampMax) + random.range(0, 2);
    if (transfer.timeout > 0xffff_ffff) transfer.timeout = 0xffff_ffff;
  },
  (transfer, { knowledge }) => {
    const limited = knowledge.accountWith(transfer.ledger, AccountFlag.debitsMustNotExceedCredits);
    if (limited !== null) transfer.debit_account_id = limited;
    transfer.amount |= 1n << 80n;
  },
  (transfer, { knowledge }) => {
    const limited = knowledge.accountWith(transfer.ledger, AccountFlag.creditsMustNotExceedDebits);
    if (limited !== null) transfer.credit_account_id = limited;
    transfer.amount |= 1n << 80n;
  },
];

const settling: readonly Mistake[] = [
  // The checks before are those of all transfers.
  ...first.slice(-2),
  (transfer, { random }) => {
    const others = [
      F.pending,
      F.balancingDebit,
      F.balancingCredit,
      F.closingDebit,
      F.closingCredit,
    ];
    const both = F.postPendingTransfer | F.voidPendingTransfer;
    transfer.flags |= random.chance(0.3) ? both : others[random.below(5)]!;
  },
  (transfer) => {
    transfer.pending_id = 0n;
  },
  (transfer) => {
    transfer.pending_id = u128Max;
  },
  (transfer) => {
    transfer.pending_id = transfer.id;
  },
  (transfer) => {
    transfer.timeout = 1;
  },
  (transfer) => {
    transfer.pending_id ^= unknown;
  },
  (transfer, { random, knowledge }) => {
    transfer.pending_id = anyOf(random, knowledge.transfers)?.id ?? transfer.pending_id;
  },
  (transfer, { random, knowledge }) => {
    transfer.debit_account_id = anyOf(random, knowledge.accounts)?.id ?? 1n;
  },
  (transfer, { random, knowledge }) => {
    transfer.credit_account_id = anyOf(random, knowledge.accounts)?.id ?? 1n;
  },
  (transfer) => {
    transfer.ledger = (transfer.ledger ^ 1) >>> 0;
  },
  (transfer) => {
    transfer.code ^= 1;
  },
  (transfer, { knowledge }) => {
    // One more than there is; or one less, which only a void may not have.
    const p = knowledge.transfer(transfer.pending_id);
    if (p !== undefined && p.amount < u128Max) transfer.amount = p.amount + 1n;
  },
  (transfer, { knowledge }) => {
    const p = knowledge.transfer(transfer.pending_id);
    if (p === undefined || p.amount < 2n) return;
    transfer.amount = p.amount - 1n;
    transfer.flags &= ~F.postPendingTransfer;
    transfer.flags |= F.voidPendingTransfer;
  },
  (transfer, { random, knowledge }) => {
    // Posted, voided or expired before.
    transfer.pending_id = anyOf(random, knowledge.settled) ?? transfer.pending_id;
  },
  (transfer, { random, knowledge }) => {
    // Of an account that has been closed since. An earlier check must not decide, so the other fields are left out.
    const holds = random.chance(0.5) ? knowledge.settled : knowledge.live.map(({ id }) => id);
    const closed = holds.filter((id) => {
      const { debit_account_id, credit_account_id } = knowledge.transfer(id)!;
      return knowledge.isClosed(debit_account_id) || knowledge.isClosed(credit_account_id);
    });
    const pending_id = anyOf(random, closed);
    if (pending_id === undefined) return;
    const left = { debit_account_id: 0n, credit_account_id: 0n, amount: 0n, ledger: 0, code: 0 };
    Object.assign(transfer, { pending_id, ...left });
  },
];

export const misplaceTransfer: Mistake = misplace;

export function spoilTransfer(transfer: Transfer, context: Context): void {
  const settles = (transfer.flags & (F.postPendingTransfer | F.voidPendingTransfer)) !== 0;
  spoil(settles ? settling : ordinary, transfer, context);
}
