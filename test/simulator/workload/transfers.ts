/**
 * Events of create_transfers: mostly such that they succeed on the ledger as it is known, on a few
 * hot accounts more often than on others; some repeat a transfer that exists, some are wrong.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { makeAccount, makeSettling, makeTransfer } from "../../reference/make.ts";
import {
  type Account,
  AccountFlag,
  type Transfer,
  TransferFlag,
  u128Max,
} from "../../reference/records.ts";
import { latestTimeout, lookalike, roomOf, vastAmount } from "./amounts.ts";
import { Identifiers } from "./identifiers.ts";
import type { Knowledge } from "./knowledge.ts";
import { anyOf, type Mix, TransferKind } from "./mix.ts";
import { rareUserData128 } from "./palette.ts";
import { misplaceTransfer, spoilTransfer } from "./wrong-transfers.ts";

/** A clock that shows so few times that one can guess them. */
export interface CoarseClock {
  /** Between two times that it shows. Nanoseconds. */
  readonly stepNs: bigint;
  /** About what it would show if it were not coarse. */
  now(): bigint;
}

export class TransferMaker {
  private readonly ids: Identifiers;
  private importAt = 0n;
  private rareInBatch = false;
  /** Pending transfers that this batch settles already. */
  private readonly settled = new Set<bigint>();

  constructor(
    readonly random: Prng,
    private readonly mix: Mix,
    readonly knowledge: Knowledge,
    /** Null if the time at which a request will execute cannot be predicted. */
    private readonly coarseClock: CoarseClock | null,
  ) {
    this.ids = new Identifiers(mix.idPattern, 1n << 21n, random);
  }

  /**
   * The events of one sub-batch.
   * @param before - Events of the request that come before it.
   */
  batch(count: number, before: number): Transfer[] {
    const { random, mix, knowledge } = this;
    // Accounts are younger than the last transfer: only now can one be imported between the two.
    const younger = knowledge.accountTimestampMax > knowledge.transferTimestampMax;
    const imported = random.chance(younger ? 0.4 : mix.importShare);
    this.importAt = knowledge.timestampMax;
    this.settled.clear();
    this.rareInBatch = false;
    const events: Transfer[] = [];
    for (let index = 0; index < count; index += 1) events.push(this.event(imported));
    if (imported && younger && count > 0 && random.chance(0.5)) misplaceTransfer(events[0]!, this);
    if (!imported && this.coarseClock !== null) this.meetExpiries(this.coarseClock, events, before);
    return events;
  }

  private event(imported: boolean): Transfer {
    const { random, mix } = this;
    if (random.chance(mix.repeatShare)) {
      const repeated = this.repeated(imported);
      if (repeated !== null) return repeated;
    }
    const kind = mix.transferKinds.pick(random);
    const settles = kind === TransferKind.post || kind === TransferKind.void;
    const settling = settles ? this.settling(kind === TransferKind.post) : null;
    const transfer = settling ?? this.moving(kind, imported);
    if (imported) {
      transfer.flags |= TransferFlag.imported;
      this.importAt += BigInt(random.range(1, 3));
      transfer.timestamp = this.importAt;
    }
    // There are more ways to do these wrong, and fewer of them.
    const rare = imported || settling !== null;
    if (random.chance(rare ? 4 * mix.badShare : mix.badShare)) spoilTransfer(transfer, this);
    if (imported && random.chance(0.1)) misplaceTransfer(transfer, this);
    const { usedUp } = this.knowledge;
    if (usedUp.length > 0 && random.chance(mix.usedUpShare)) {
      transfer.id = usedUp[random.below(usedUp.length)]!;
    }
    return transfer;
  }

  /**
   * Posts or voids what expires at the very time of the event, or right beside it. Where clocks show whole seconds, the
   * events of the first request after a tick follow right upon it; so do those with which a transfer began that expires
   * whole seconds later.
   */
  private meetExpiries({ stepNs, now }: CoarseClock, events: Transfer[], before: number): void {
    const { random, knowledge } = this;
    const present = now();
    for (const p of knowledge.live) {
      if (p.timeout === 0 || this.settled.has(p.id)) continue;
      const expiresAt = p.timestamp + BigInt(p.timeout) * 1_000_000_000n;
      const off = expiresAt - present;
      if (off > stepNs || off < -stepNs) continue;
      // Event i of a request has the time tick + 1 + i.
      const exact = Number(expiresAt % stepNs) - 1 - before;
      const index = exact + (random.chance(0.4) ? 0 : random.range(0, 2) - 1);
      if (index < 0 || index >= events.length) continue;
      events[index] = this.settle(p, random.chance(0.5));
    }
  }

  /** Anything but a post or a void. */
  private moving(kind: number, imported: boolean): Transfer {
    const { random, mix, knowledge } = this;
    const { palette } = mix;
    const vast = random.chance(mix.vastShare) ? this.vastAccounts() : null;
    const [debit, credit] = vast ?? this.accounts();
    const amount = vast === null ? this.amount(debit, credit) : vastAmount(random, ...vast);
    const transfer = makeTransfer(this.ids.next(), debit.id, credit.id, amount, {
      user_data_128: anyOf(random, palette.userData128),
      user_data_64: anyOf(random, palette.userData64),
      user_data_32: anyOf(random, palette.userData32),
      ledger: debit.ledger,
      code: anyOf(random, palette.codes),
    });
    if (random.chance(0.05) && this.takesRare(transfer)) transfer.user_data_128 = rareUserData128;
    // Many have the first value in one of the two fields, and none in both: see `ReadMaker`.
    const first = transfer.user_data_64 === palette.userData64[1];
    if (first && transfer.user_data_32 === palette.userData32[1]) transfer.user_data_32 = 0;
    if (kind === TransferKind.balancing) {
      const { balancingDebit, balancingCredit } = TransferFlag;
      const both = balancingDebit | balancingCredit;
      transfer.flags = [balancingDebit, balancingCredit, both][random.below(3)]!;
      if (random.chance(0.4)) transfer.amount = u128Max;
      if (random.chance(0.2)) transfer.flags |= TransferFlag.pending;
    }
    // What is pending fills an account as well, and leaves it again.
    if (vast !== null && random.chance(0.4)) transfer.flags |= TransferFlag.pending;
    // So many expire that one does at nearly every second.
    const meets = this.coarseClock !== null && !imported && random.chance(0.4);
    const closing = kind === TransferKind.closing;
    if (closing) {
      const { closingDebit, closingCredit } = TransferFlag;
      transfer.flags |= random.chance(0.5) ? closingDebit : closingCredit;
    }
    if (closing || meets || kind === TransferKind.pending) {
      transfer.flags |= TransferFlag.pending;
      // The workload loses an account that is never reopened.
      if (!imported && random.chance(closing || meets ? 0.9 : mix.timeoutShare)) {
        transfer.timeout = random.range(1, mix.timeoutMax);
        // The last time that there is: clocks of some seeds are that far.
        const latest = latestTimeout(knowledge.timestampMax);
        if (latest < 0xffff_ffff && !closing && random.chance(0.3)) {
          transfer.timeout = latest - random.below(2);
        }
      }
    }
    return transfer;
  }

  /** Two transfers with different codes: a scan drops a condition that matches 64 times as many rows as another. */
  private takesRare({ code }: Transfer): boolean {
    const rare = this.knowledge.transfers.filter((one) => one.user_data_128 === rareUserData128);
    if (this.rareInBatch || rare.length >= 2 || rare[0]?.code === code) return false;
    this.rareInBatch = true;
    return true;
  }

  /** Posts or voids something that is pending. */
  private settling(posts: boolean): Transfer | null {
    const { random, mix } = this;
    const { live } = this.knowledge;
    if (live.length === 0) return null;
    const p = live[random.below(live.length)]!;
    if (this.settled.has(p.id) && !random.chance(mix.badShare)) return null;
    return this.settle(p, posts);
  }

  private settle(p: Transfer, posts: boolean): Transfer {
    const { random, mix } = this;
    this.settled.add(p.id);
    const flag = posts ? TransferFlag.postPendingTransfer : TransferFlag.voidPendingTransfer;
    let amount = posts ? u128Max : 0n;
    if (random.chance(0.3)) amount = p.amount;
    else if (posts && random.chance(0.2)) amount = p.amount / 2n;
    else if (random.chance(0.05)) amount = lookalike(random, amount);
    const transfer = makeSettling(this.ids.next(), p.id, amount, flag);
    if (random.chance(0.3)) {
      transfer.debit_account_id = p.debit_account_id;
      transfer.credit_account_id = p.credit_account_id;
      transfer.ledger = p.ledger;
      transfer.code = p.code;
    }
    if (random.chance(0.3)) transfer.user_data_64 = anyOf(random, mix.palette.userData64);
    if (random.chance(0.3)) transfer.user_data_32 = anyOf(random, mix.palette.userData32);
    return transfer;
  }

  /** Two accounts of one ledger; made-up ones while there are none. */
  private accounts(): [Account, Account] {
    const { random } = this;
    const { accounts, byLedger } = this.knowledge;
    if (accounts.length < 2) return [makeAccount(1n), makeAccount(2n)];
    let one = this.pick(accounts);
    for (let tries = 0; tries < 4 && byLedger.get(one.ledger)!.length === 1; tries += 1) {
      one = this.pick(accounts);
    }
    const peers = byLedger.get(one.ledger)!;
    let other = this.pick(peers);
    for (let tries = 0; tries < 8; tries += 1) {
      if (other.id !== one.id && (tries > 3 || !this.knowledge.isClosed(other.id))) break;
      other = peers[random.below(peers.length)]!;
    }
    // Accounts with a limit have to be given something before they can give.
    const gives = isSet(one, AccountFlag.creditsMustNotExceedDebits);
    const takes = isSet(one, AccountFlag.debitsMustNotExceedCredits);
    if (gives !== takes && random.chance(0.6)) return gives ? [one, other] : [other, one];
    return random.chance(0.5) ? [one, other] : [other, one];
  }

  /** Two accounts, as they are now, of the ledger that nothing else is done in. */
  private vastAccounts(): [Account, Account] | null {
    const { random, mix, knowledge } = this;
    const peers = knowledge.byLedger.get(mix.palette.vastLedger) ?? [];
    if (peers.length < 2) return null;
    // Few, so that they fill up. There will be younger ones.
    const youngest = peers.slice(-4);
    const any = (): Account => knowledge.account(anyOf(random, youngest).id);
    const [debit, credit] = [any(), any()];
    // One side may be full and the other empty: each has checks of its own.
    const [fuller, emptier] = [any(), any()];
    const debits = ({ debits_pending, debits_posted }: Account) => debits_pending + debits_posted;
    const one = debits(emptier) < debits(debit) ? emptier : debit;
    const credits = ({ credits_pending, credits_posted }: Account) =>
      credits_pending + credits_posted;
    const other = credits(fuller) > credits(credit) ? fuller : credit;
    if (one.id === other.id) return null;
    return random.chance(0.7) ? [one, other] : [other, one];
  }

  /** Mostly one that is open; a hot one more often than others. */
  private pick(accounts: readonly Account[]): Account {
    const { random, mix, knowledge } = this;
    const hot = random.chance(mix.hotShare);
    const among = hot ? Math.min(mix.hotAccounts, accounts.length) : accounts.length;
    let account = accounts[random.below(among)]!;
    const { vastLedger } = mix.palette;
    for (let tries = 0; tries < 4; tries += 1) {
      if (account.ledger !== vastLedger) {
        if (!knowledge.isClosed(account.id) || random.chance(mix.badShare)) break;
      }
      account = accounts[random.below(accounts.length)]!;
    }
    return account;
  }

  /** As much as accounts with a limit have, at times, or one more. */
  private amount(debit: Account, credit: Account): bigint {
    const { random, mix } = this;
    const usual = BigInt(random.below(mix.amountMax));
    const limited =
      isSet(debit, AccountFlag.debitsMustNotExceedCredits) ||
      isSet(credit, AccountFlag.creditsMustNotExceedDebits);
    if (!limited || !this.knowledge.knows(debit.id) || !this.knowledge.knows(credit.id)) {
      return usual;
    }
    const room = roomOf(this.knowledge.account(debit.id), this.knowledge.account(credit.id))!;
    if (room < 0n) return usual;
    if (random.chance(0.15)) {
      const more = room + BigInt(random.below(2));
      return more > u128Max ? u128Max : more;
    }
    return usual > room && random.chance(0.8) ? room / 2n : usual;
  }

  /** One that exists, at times with some fields changed. */
  private repeated(imported: boolean): Transfer | null {
    const { random } = this;
    const { transfers } = this.knowledge;
    if (transfers.length === 0) return null;
    const transfer = { ...anyOf(random, transfers) };
    if ((transfer.flags & TransferFlag.imported) === 0 || !imported) transfer.timestamp = 0n;
    const settles = (transfer.flags & settlingFlags) !== 0;
    if (settles && random.chance(0.5)) this.leaveOut(transfer);
    if (random.chance(0.3)) return transfer;
    // Mostly a late one: an earlier difference hides it.
    const first = Math.max(random.below(differences.length), random.below(differences.length));
    differences[first]!(transfer, random);
    if (random.chance(0.5)) {
      differences[(first + random.range(1, 2)) % differences.length]!(transfer, random);
    }
    return transfer;
  }

  /** Fields of a post or void that stand for those of the pending transfer. */
  private leaveOut(transfer: Transfer): void {
    const { random } = this;
    const posts = isSet(transfer, TransferFlag.postPendingTransfer);
    if (random.chance(0.5)) transfer.debit_account_id = 0n;
    if (random.chance(0.5)) transfer.credit_account_id = 0n;
    if (random.chance(0.5)) transfer.ledger = 0;
    if (random.chance(0.5)) transfer.code = 0;
    if (random.chance(0.5)) transfer.amount = posts ? u128Max : 0n;
    if (random.chance(0.5)) transfer.user_data_128 = 0n;
    if (random.chance(0.5)) transfer.user_data_64 = 0n;
    if (random.chance(0.5)) transfer.user_data_32 = 0;
  }
}

const settlingFlags = TransferFlag.postPendingTransfer | TransferFlag.voidPendingTransfer;

/** The fields that may differ from an existing transfer, in the order of comparison. */
const differences: readonly ((transfer: Transfer, random: Prng) => void)[] = [
  (transfer, random) => {
    transfer.flags ^= anyOf(random, [2, 8, 16, 64]);
  },
  (transfer) => {
    transfer.pending_id ^= 1n << 64n;
  },
  (transfer) => {
    transfer.timeout = (transfer.timeout ^ 1) >>> 0;
  },
  (transfer) => {
    transfer.debit_account_id ^= 1n;
  },
  (transfer) => {
    transfer.credit_account_id ^= 1n << 127n;
  },
  (transfer, random) => {
    const moved = transfer.amount + BigInt(random.below(2) * 2 - 1);
    if (moved >= 0n && moved <= u128Max) transfer.amount = moved;
  },
  (transfer, random) => {
    transfer.user_data_128 ^= 1n << BigInt(random.below(128));
  },
  (transfer, random) => {
    transfer.user_data_64 ^= 1n << BigInt(random.below(64));
  },
  (transfer) => {
    transfer.user_data_32 = (transfer.user_data_32 ^ 1) >>> 0;
  },
  (transfer) => {
    transfer.ledger = (transfer.ledger ^ 1) >>> 0;
  },
  (transfer) => {
    transfer.code ^= 1;
  },
];

function isSet({ flags }: { readonly flags: number }, flag: number): boolean {
  return (flags & flag) !== 0;
}
