/**
 * Batches of transfers for kernels.test.ts. Most events are valid and plain. Each fault changes one thing about such an
 * event, so that a fast path that lacks one check accepts it.
 */
import type { Prng } from "../../src/core/prng.ts";
import { AccountFlag, TransferFlag } from "../../src/protocol/records.ts";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import type { Transfer } from "../reference/records.ts";
import { collidingId } from "./colliding-id.ts";

export const max = 2n ** 128n - 1n;
const { linked, pending, postPendingTransfer, voidPendingTransfer } = TransferFlag;
const { balancingDebit, balancingCredit, closingDebit, closingCredit, imported } = TransferFlag;
const { debitsMustNotExceedCredits, creditsMustNotExceedDebits } = AccountFlag;
const flagsOf = [0, 0, 0, debitsMustNotExceedCredits, creditsMustNotExceedDebits];

/** Ids that differ in one word only, and a few whose hashes are equal. */
function idOf(number: number): bigint {
  return number % 97 === 0 ? collidingId(number) : BigInt(number) << BigInt(32 * (number % 4));
}

export const accounts = Array.from({ length: 700 }, (_, index) =>
  makeAccount(idOf(index + 1), { flags: flagsOf[index % 5]!, ledger: index === 600 ? 2 : 1 }),
);

export class KernelRequests {
  private next = 1;
  private among = 0;
  /** Pending transfers that were requested, and not yet posted or voided by an event without a fault. */
  private readonly holds: Transfer[] = [];
  private readonly settled: Transfer[] = [];

  constructor(private readonly random: Prng) {}

  batch(count: number): Transfer[] {
    const { random } = this;
    const faultShare = this.pick([0, 0.03, 0.3]);
    const holdShare = this.pick([0, 0.3, 0.3, 0.6]);
    const settleShare = this.pick([0, 0.3, 0.3, 0.6]);
    const otherShare = this.pick([0, 0, 0.02, 0.3]);
    // Few accounts meet their limits exactly. Many touch clean pages.
    this.among = this.pick([12, accounts.length]);
    return Array.from({ length: count }, () => {
      const settles = this.holds.length > 0 && random.chance(settleShare);
      const faulty = random.chance(faultShare);
      let one = settles ? this.settling(faulty) : this.ordinary(random.chance(holdShare));
      if (faulty) one = { ...one, ...this.fault(one) };
      if (random.chance(otherShare)) one = { ...one, flags: one.flags | this.otherFlag(one) };
      if ((one.flags & pending) !== 0) this.holds.push(one);
      return one;
    });
  }

  private pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  private bit(bits: number): bigint {
    return 1n << BigInt(this.random.below(bits));
  }

  private account(): bigint {
    return accounts[this.random.below(this.among)]!.id;
  }

  private earlierId(): bigint {
    return idOf(Math.max(1, this.next - this.random.range(1, this.pick([9, 5000]))));
  }

  private userData(): Partial<Transfer> {
    const { random } = this;
    return {
      user_data_128: random.chance(0.3) ? this.bit(128) : 0n,
      user_data_64: random.chance(0.3) ? this.bit(64) : 0n,
      user_data_32: random.chance(0.3) ? Number(this.bit(32)) : 0,
    };
  }

  private ordinary(holds: boolean): Transfer {
    const { random } = this;
    // Large amounts carry and borrow between all words.
    const amount = random.chance(0.02) ? this.pick([32n, 64n, 96n]) : BigInt(random.below(3));
    return makeTransfer(idOf(this.next++), this.account(), this.account(), 2n ** amount - 1n, {
      ...this.userData(),
      code: this.pick([1, 0x100, 0xffff]),
      flags: holds ? pending : 0,
      timeout: holds ? this.pick([0, 0, 1, 1, 3, 2 ** 31]) : 0,
    });
  }

  private settling(faulty: boolean): Transfer {
    const { random, holds, settled } = this;
    // Of this batch, of a recent one, or of any.
    const back = random.below(Math.min(holds.length, this.pick([3, 300, holds.length])));
    const hold = holds.at(-1 - back)!;
    if (!faulty) settled.push(...holds.splice(-1 - back, 1));
    const voids = random.chance(0.4);
    const amount = this.pick(voids ? [0n, hold.amount] : [max, hold.amount, hold.amount / 2n, 0n]);
    const flags = voids ? voidPendingTransfer : postPendingTransfer;
    return makeSettling(idOf(this.next++), hold.id, amount, flags, {
      ...this.userData(),
      debit_account_id: this.pick([0n, hold.debit_account_id]),
      credit_account_id: this.pick([0n, hold.credit_account_id]),
      ledger: this.pick([0, hold.ledger]),
      code: this.pick([0, hold.code]),
    });
  }

  /** A link, or a flag that leaves the fast path. Few of the accounts are ever closed. */
  private otherFlag(one: Transfer): number {
    const closable = (id: bigint): boolean => (one.flags & pending) !== 0 && id % 7n === 0n;
    if (this.random.chance(0.2) && closable(one.debit_account_id)) return closingDebit;
    if (this.random.chance(0.2) && closable(one.credit_account_id)) return closingCredit;
    return this.pick([linked, linked, linked, balancingDebit, balancingCredit]);
  }

  private fault(one: Transfer): Partial<Transfer> {
    const { random } = this;
    const flags = [pending, postPendingTransfer, voidPendingTransfer, imported, 0x200, 0x8000];
    return this.pick<() => Partial<Transfer>>([
      () => ({ id: this.earlierId() }),
      () => ({ id: this.pick([0n, max, one.pending_id]) }),
      () => ({ debit_account_id: this.pick([0n, collidingId(5), this.account()]) }),
      () => ({ credit_account_id: this.pick([99_999n, one.debit_account_id, this.account()]) }),
      () => ({ pending_id: this.pick([0n, max, this.bit(128), this.earlierId()]) }),
      () => ({ pending_id: this.settled.at(-random.range(1, this.pick([3, 300])))?.id ?? 1n }),
      () => ({ timestamp: this.bit(63) }),
      () => ({ timeout: 1 }),
      () => ({ code: this.pick([0, 2]) }),
      () => ({ ledger: this.pick([0, 2]) }),
      () => ({ flags: one.flags | this.pick(flags) }),
      () => ({ amount: this.pick([1n, (one.amount + 1n) & max, max - this.bit(128)]) }),
      // Sums near the largest amount. They take an account off the fast path for good, so they spare the busy ones.
      () => (this.among > 12 ? { amount: this.pick([max, max - 2n, 2n ** 125n]) } : {}),
    ])();
  }
}
