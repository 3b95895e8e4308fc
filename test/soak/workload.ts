/**
 * The requests of a soak. Most touch a few accounts and the newest records, also those still in flight, so that results
 * depend on the order of calls and a stale answer differs from a fresh one.
 *
 * Invariant: every write ends with its witness (history.ts).
 */
import type { Prng } from "../../src/core/prng.ts";
import {
  makeAccount,
  makeAccountFilter,
  makeQueryFilter,
  makeSettling,
  makeTransfer,
} from "../reference/make.ts";
import {
  type Account,
  AccountFlag,
  type Transfer,
  TransferFlag,
  u128Max,
} from "../reference/records.ts";
import { pick } from "./draw.ts";
import type { Read, ReadMethod, Write } from "./history.ts";

/** Witnesses move money between the first two, which have no limits and never close. */
const hotAccounts = [1n, 2n, 3n, 4n, 5n, 6n, 7n, 8n];
const accountFlags = [
  AccountFlag.history,
  0,
  AccountFlag.debitsMustNotExceedCredits | AccountFlag.history,
  AccountFlag.creditsMustNotExceedDebits,
];

export class Workload {
  /** The timestamp of the write that was answered last. */
  timestamp = 0n;
  private serial = 100n;
  private readonly accounts: Account[] = [];
  private readonly transfers: Transfer[] = [];
  private readonly holds: bigint[] = [];

  constructor(private readonly random: Prng) {}

  /** To execute in order, before all other requests. */
  opening(): Write[] {
    const hot = hotAccounts.map((id, at) => makeAccount(id, { flags: accountFlags[at % 4]! }));
    const transfers = [this.hold(), this.transfer(), this.witness()];
    return [
      { method: "createAccounts", argument: [...hot, this.account(), makeAccount(this.id())] },
      { method: "createTransfers", argument: transfers },
    ];
  }

  /** @param mayImport - Only for a client that always gets its answer: an import refuses its witness. */
  write(mayImport: boolean): Write {
    const { random } = this;
    if (random.chance(0.12)) {
      const accounts = this.some(3, () =>
        random.chance(0.2) ? this.recent(this.accounts) : this.account(),
      );
      return { method: "createAccounts", argument: [...accounts, makeAccount(this.id())] };
    }
    let events: Transfer[];
    if (mayImport && random.chance(0.1)) {
      // It is created only if no other transfer comes first.
      events = [
        { ...this.witness(), flags: TransferFlag.imported, timestamp: this.timestamp + 1n },
      ];
    } else if (random.chance(0.005)) {
      events = this.some(2000, () => this.transfer());
    } else {
      events = this.some(6, () => this.event());
      for (const event of events.slice(0, -1)) {
        if (random.chance(0.2)) event.flags |= TransferFlag.linked;
      }
    }
    return { method: "createTransfers", argument: [...events, this.witness()] };
  }

  read(method: ReadMethod): Read {
    const { random } = this;
    const limit = random.range(1, 20);
    const backNs =
      BigInt(random.chance(0.8) ? random.below(500) : random.below(600_000)) * 1_000_000n;
    const range = { timestamp_min: this.timestamp - backNs, timestamp_max: 0n, limit };
    const filter = { ...range, ...(random.chance(0.3) && this.tags()) };
    const reversed = random.chance(0.7);
    switch (method) {
      case "lookupAccounts":
        if (random.chance(0.7)) return { method, argument: hotAccounts };
        return { method, argument: this.some(8, () => this.recent(this.accounts).id) };
      case "lookupTransfers":
        return { method, argument: this.some(12, () => this.recent(this.transfers).id) };
      case "getAccountTransfers":
      case "getAccountBalances": {
        const flags = random.range(1, 3) | (reversed ? 4 : 0);
        const account_id = pick(random, hotAccounts);
        return { method, argument: makeAccountFilter({ ...filter, account_id, flags }) };
      }
      case "queryAccounts":
        return {
          method,
          argument: makeQueryFilter({ ...filter, timestamp_min: 0n, flags: +reversed }),
        };
      case "queryTransfers":
        return { method, argument: makeQueryFilter({ ...filter, flags: +reversed }) };
      case "getChangeEvents":
        return { method, argument: range };
    }
  }

  private event(): Transfer {
    const { random } = this;
    const roll = random.below(100);
    if (roll < 40) return this.transfer();
    if (roll < 60) return this.hold();
    if (roll < 72) {
      const amount = random.chance(0.5) ? u128Max : BigInt(random.below(60));
      return makeSettling(
        this.id(),
        this.recent(this.holds),
        amount,
        TransferFlag.postPendingTransfer,
      );
    }
    if (roll < 80) {
      return makeSettling(this.id(), this.recent(this.holds), 0n, TransferFlag.voidPendingTransfer);
    }
    if (roll < 88) {
      const flags = pick(random, [TransferFlag.balancingDebit, TransferFlag.balancingCredit]);
      return this.transfer({ flags });
    }
    if (roll < 90) {
      const flags = TransferFlag.pending | TransferFlag.closingDebit;
      return this.hold({ flags, debit_account_id: hotAccounts.at(-1)!, timeout: 1 });
    }
    // A retry: it finds the transfer or a used-up id, or overtakes the first attempt.
    return { ...this.recent(this.transfers) };
  }

  private hold(fields: Partial<Transfer> = {}): Transfer {
    const timeout = pick(this.random, [0, 1, 1, 3, 30]);
    const hold = this.transfer({ flags: TransferFlag.pending, timeout, ...fields });
    this.holds.push(hold.id);
    return hold;
  }

  private transfer(fields: Partial<Transfer> = {}): Transfer {
    const amount = BigInt(this.random.range(1, 100));
    const transfer = makeTransfer(this.id(), this.party(), this.party(), amount, {
      ...this.tags(),
      ...fields,
    });
    this.transfers.push(transfer);
    return { ...transfer };
  }

  private witness(): Transfer {
    return makeTransfer(this.id(), 1n, 2n, 1n);
  }

  private account(): Account {
    const flags = pick(this.random, accountFlags);
    const ledger = this.random.chance(0.1) ? 2 : 1;
    this.accounts.push(makeAccount(this.id(), { ...this.tags(), flags, ledger }));
    return this.accounts.at(-1)!;
  }

  private party(): bigint {
    const hot = this.accounts.length === 0 || this.random.chance(0.8);
    return hot ? pick(this.random, hotAccounts) : this.recent(this.accounts).id;
  }

  private tags() {
    const { random } = this;
    return {
      user_data_128: BigInt(random.below(2)) << 100n,
      user_data_64: BigInt(random.below(2)),
      user_data_32: random.below(2),
      code: random.range(1, 2),
    };
  }

  /** Half of the ids ascend, and half are scattered. */
  private id(): bigint {
    this.serial += 1n;
    return this.serial | (this.random.chance(0.5) ? BigInt(this.random.below(2 ** 30)) << 90n : 0n);
  }

  private recent<T>(list: readonly T[]): T {
    return pick(this.random, this.random.chance(0.8) ? list.slice(-12) : list);
  }

  private some<T>(countMax: number, make: () => T): T[] {
    return Array.from({ length: this.random.range(1, countMax) }, make);
  }
}
