/**
 * What can be wrong with an account, in the order in which it is checked (docs/protocol/operations.md §10). An event
 * mostly has several mistakes that are checked one soon after the other: the first one has to decide.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { type Account, AccountFlag, timestampMax, u128Max } from "../../reference/records.ts";
import type { Knowledge } from "./knowledge.ts";
import { spoil } from "./wrong.ts";

interface Context {
  readonly random: Prng;
  readonly knowledge: Knowledge;
}

type Mistake = (account: Account, context: Context) => void;

const { debitsMustNotExceedCredits, creditsMustNotExceedDebits, imported } = AccountFlag;

const mistakes: readonly Mistake[] = [
  (account) => {
    account.flags ^= imported;
  },
  (account, { random }) => {
    // Not the time to bring, out of range, or later than the request.
    account.timestamp = [0n, 1n, 1n << 63n, (1n << 63n) - 1n][random.below(4)]!;
  },
  (account) => {
    account.reserved = 1;
  },
  (account, { random }) => {
    account.flags |= 1 << random.range(6, 15);
  },
  (account) => {
    account.id = 0n;
  },
  (account) => {
    account.id = u128Max;
  },
  (account, { random, knowledge: { accounts } }) => {
    if (accounts.length > 0) account.id = accounts[random.below(accounts.length)]!.id;
  },
  (account) => {
    account.flags |= debitsMustNotExceedCredits | creditsMustNotExceedDebits;
  },
  (account, { random }) => {
    account.debits_pending = anyAmount(random);
  },
  (account, { random }) => {
    account.debits_posted = anyAmount(random);
  },
  (account, { random }) => {
    account.credits_pending = anyAmount(random);
  },
  (account, { random }) => {
    account.credits_posted = anyAmount(random);
  },
  (account) => {
    account.ledger = 0;
  },
  (account) => {
    account.code = 0;
  },
  misplaceAccount,
];

/** Imports an account at the time of a transfer or of another account, or right beside it; or in the future. */
export function misplaceAccount(account: Account, { random, knowledge }: Context): void {
  if ((account.flags & imported) === 0) return;
  const { accountTimestampMax, transferTimestampMax } = knowledge;
  const known = [transferTimestampMax, transferTimestampMax, accountTimestampMax];
  const time = known[random.below(3)]!;
  if (time > 0n) account.timestamp = random.chance(0.8) ? time : time + 1n;
  if (random.chance(0.2)) account.timestamp = timestampMax;
}

/** In one word of the four. */
function anyAmount(random: Prng): bigint {
  return 1n << BigInt(random.below(128));
}

export function spoilAccount(account: Account, context: Context): void {
  spoil(mistakes, account, context);
}
