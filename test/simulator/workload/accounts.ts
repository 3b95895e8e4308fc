/** Events of create_accounts: mostly new accounts, some that exist, some that are wrong. */
import type { Prng } from "../../../src/core/prng.ts";
import { makeAccount } from "../../reference/make.ts";
import { type Account, AccountFlag } from "../../reference/records.ts";
import { Identifiers } from "./identifiers.ts";
import type { Knowledge } from "./knowledge.ts";
import { anyOf, type Mix } from "./mix.ts";
import { misplaceAccount, spoilAccount } from "./wrong-accounts.ts";

export class AccountMaker {
  private readonly ids: Identifiers;
  private importAt = 0n;
  private badShare = 0;

  constructor(
    readonly random: Prng,
    private readonly mix: Mix,
    readonly knowledge: Knowledge,
  ) {
    this.ids = new Identifiers(mix.idPattern, 1n << 20n, random);
  }

  /**
   * The events of one sub-batch.
   * @param enough - There are as many accounts as are needed: what is wrong with others can be seen.
   */
  batch(count: number, enough: boolean): Account[] {
    const { random, mix, knowledge } = this;
    const imported = random.chance(3 * mix.importShare);
    this.importAt = knowledge.timestampMax;
    this.badShare = enough ? 0.3 : 1.5 * mix.badShare;
    const events: Account[] = [];
    for (let index = 0; index < count; index += 1) events.push(this.event(imported));
    return events;
  }

  private event(imported: boolean): Account {
    const { random, mix } = this;
    const { palette } = mix;
    if (random.chance(2 * mix.repeatShare)) {
      const repeated = this.repeated(imported);
      if (repeated !== null) return repeated;
    }
    const account = makeAccount(this.ids.next(), {
      flags: mix.accountFlags.pick(random) | (imported ? AccountFlag.imported : 0),
      user_data_128: anyOf(random, palette.userData128),
      user_data_64: anyOf(random, palette.userData64),
      user_data_32: anyOf(random, palette.userData32),
      ledger: random.chance(mix.vastShare) ? palette.vastLedger : anyOf(random, palette.ledgers),
      code: anyOf(random, palette.codes),
      timestamp: imported ? this.importTime() : 0n,
    });
    if (random.chance(this.badShare)) spoilAccount(account, this);
    if (imported && random.chance(0.2)) misplaceAccount(account, this);
    return account;
  }

  /** Above everything that exists, and below the time of the request. */
  private importTime(): bigint {
    this.importAt += BigInt(this.random.range(1, 3));
    return this.importAt;
  }

  /** One that exists, at times with some fields changed. */
  private repeated(imported: boolean): Account | null {
    const { random } = this;
    const { accounts } = this.knowledge;
    if (accounts.length === 0) return null;
    const stored = accounts[random.below(accounts.length)]!;
    const account = makeAccount(stored.id, {
      flags: stored.flags,
      user_data_128: stored.user_data_128,
      user_data_64: stored.user_data_64,
      user_data_32: stored.user_data_32,
      ledger: stored.ledger,
      code: stored.code,
      timestamp: imported ? this.importTime() : 0n,
    });
    // The flag is checked before anything else.
    if (imported) account.flags |= AccountFlag.imported;
    if (random.chance(0.3)) return account;
    // Mostly a late one: an earlier difference hides it.
    const first = Math.max(random.below(differences.length), random.below(differences.length));
    differences[first]!(account, random);
    if (random.chance(0.5)) {
      differences[(first + random.range(1, 2)) % differences.length]!(account, random);
    }
    return account;
  }
}

/** The fields that may differ from an existing account, in the order of comparison. */
const differences: readonly ((account: Account, random: Prng) => void)[] = [
  (account) => {
    account.flags ^= AccountFlag.history;
  },
  (account, random) => {
    account.user_data_128 ^= 1n << BigInt(random.below(128));
  },
  (account, random) => {
    account.user_data_64 ^= 1n << BigInt(random.below(64));
  },
  (account) => {
    account.user_data_32 = (account.user_data_32 ^ 1) >>> 0;
  },
  (account) => {
    account.ledger = (account.ledger ^ 1) >>> 0;
  },
  (account) => {
    account.code ^= 1;
  },
];
