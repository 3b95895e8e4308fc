/**
 * The records that a client sends and receives. Names, types and numbers match tigerbeetle-node 0.17.9, so migrating
 * only takes a changed import. Sources: docs/protocol/operations.md §5 and §8 to §14.
 *
 * Integers of 64 and 128 bits are bigints; smaller ones are numbers. Timestamps are nanoseconds since the Unix epoch.
 *
 * Records are type aliases, not interfaces, because only aliases are assignable to `Record<string, …>`.
 */

import type { CreateAccountStatus, CreateTransferStatus } from "./statuses.ts";

export { CreateAccountStatus, CreateTransferStatus } from "./statuses.ts";

/** The largest amount. In a balancing or posting transfer it means "as much as is available". */
export const amount_max: bigint = 2n ** 128n - 1n;

/** Bits of `Account.flags`, joined with `|`. */
export enum AccountFlags {
  none = 0,
  /**
   * Links this account to the next one in the batch: both are created, or neither. The last account of a batch must not
   * have this flag.
   */
  linked = 1,
  /**
   * Refuses transfers that would overdraw the account: `debits_pending + debits_posted` never exceeds `credits_posted`.
   * For accounts that grow by credits, such as wallets.
   */
  debits_must_not_exceed_credits = 2,
  /**
   * Refuses transfers that would credit the account more than it was debited: `credits_pending + credits_posted` never
   * exceeds `debits_posted`.
   */
  credits_must_not_exceed_debits = 4,
  /** Makes the balances after each transfer available to `getAccountBalances`. It cannot be added later. */
  history = 8,
  /**
   * The account comes from another system and keeps its original `timestamp`. Either all accounts of a batch are
   * imported or none. Each timestamp must be in the past and later than that of every existing account, so import
   * before anything else, oldest first.
   */
  imported = 16,
  /**
   * The account accepts no transfers. A closing transfer sets this flag; voiding or expiry of that transfer clears it.
   * An account created with this flag stays closed forever.
   */
  closed = 32,
}

/** Bits of `Transfer.flags`, joined with `|`. */
export enum TransferFlags {
  none = 0,
  /**
   * Links this transfer to the next one in the batch: both succeed, or neither. The last transfer of a batch must not
   * have this flag.
   */
  linked = 1,
  /**
   * Reserves the amount: it is added to `debits_pending` and `credits_pending` until the transfer is posted,
   * voided or expires.
   */
  pending = 2,
  /** Posts all or part of the pending transfer `pending_id`, once. Combines only with `linked` and `imported`. */
  post_pending_transfer = 4,
  /** Releases the amount reserved by `pending_id`. Combines only with `linked` and `imported`. */
  void_pending_transfer = 8,
  /**
   * Lowers the amount to what the debit account has: `credits_posted − debits_posted − debits_pending`, or 0
   * if that is negative. The transfer is created even if nothing is left to move.
   */
  balancing_debit = 16,
  /**
   * Lowers the amount to what the credit account lacks: `debits_posted − credits_posted − credits_pending`,
   * or 0 if that is negative. With both flags the lower amount counts.
   */
  balancing_credit = 32,
  /** Closes the debit account until this transfer is voided or expires. Requires `pending`. */
  closing_debit = 64,
  /** Closes the credit account until this transfer is voided or expires. Requires `pending`. */
  closing_credit = 128,
  /**
   * The transfer comes from another system and keeps its original `timestamp`. Either all transfers of a batch are
   * imported or none. Each timestamp must be in the past, and later than those of every existing transfer and of both
   * accounts. `timeout` must be 0.
   */
  imported = 256,
}

/** Bits of `AccountFilter.flags`, joined with `|`: at least one of `debits` and `credits`. */
export enum AccountFilterFlags {
  none = 0,
  /** Transfers that debit the account. */
  debits = 1,
  /** Transfers that credit the account. */
  credits = 2,
  /** Newest first. */
  reversed = 4,
}

/** Bits of `QueryFilter.flags`. */
export enum QueryFilterFlags {
  none = 0,
  /** Newest first. */
  reversed = 1,
}

/** An account as lookups and queries return it. To create one, most fields may be left out: see `NewAccount`. */
export type Account = {
  /** 128 bits, unique among accounts, neither 0 nor 2^128 − 1. `id()` generates one. */
  id: bigint;
  /** Total debits reserved by pending transfers. 0 in a new account. */
  debits_pending: bigint;
  /** Total posted debits. 0 in a new account. */
  debits_posted: bigint;
  /** Total credits reserved by pending transfers. 0 in a new account. */
  credits_pending: bigint;
  /** Total posted credits. 0 in a new account. */
  credits_posted: bigint;
  /** Application-defined, 128 bits. Example: a customer id. */
  user_data_128: bigint;
  /** Application-defined, 64 bits. Example: a time or a shorter id. */
  user_data_64: bigint;
  /** Application-defined, 32 bits. Example: a region or a category. */
  user_data_32: number;
  /** Must be 0. */
  reserved: number;
  /**
   * What the account counts, such as a currency. Application-defined, 32 bits, not 0. Both accounts of a transfer must
   * have the same ledger.
   */
  ledger: number;
  /** The kind of account. Application-defined, 16 bits, not 0. */
  code: number;
  /** `AccountFlags`, joined with `|`. */
  flags: number;
  /** Creation time in nanoseconds since 1970, set by the server. 0 in a new account, unless it is imported. */
  timestamp: bigint;
};

/** A transfer as lookups and queries return it. To create one, most fields may be left out: see `NewTransfer`. */
export type Transfer = {
  /** 128 bits, unique among transfers, neither 0 nor 2^128 − 1. `id()` generates one; keep it until the reply. */
  id: bigint;
  /** The account to debit: the source of the amount. */
  debit_account_id: bigint;
  /** The account to credit: the destination of the amount. */
  credit_account_id: bigint;
  /**
   * In the ledger's smallest unit. `parseAmount("12.50", 2)` converts text to an amount.
   *
   * In a posting transfer, the part of the pending amount to post: `amount_max` posts all of it, and **0 posts
   * nothing**. In a balancing transfer, the most to move. In a stored transfer, the amount that actually moved.
   */
  amount: bigint;
  /** The pending transfer that this one posts or voids; otherwise 0. */
  pending_id: bigint;
  /** Application-defined, 128 bits. Example: an order or invoice id. */
  user_data_128: bigint;
  /** Application-defined, 64 bits. Example: when the event happened outside the ledger. */
  user_data_64: bigint;
  /** Application-defined, 32 bits. Example: a location or a category. */
  user_data_32: number;
  /** Seconds until a pending transfer expires and releases its amount. 0 means never. */
  timeout: number;
  /** The ledger of both accounts. */
  ledger: number;
  /** The reason for the transfer, such as payment, fee or correction. Application-defined, 16 bits, not 0. */
  code: number;
  /** `TransferFlags`, joined with `|`. */
  flags: number;
  /** Creation time in nanoseconds since 1970, set by the server. 0 in a new transfer, unless it is imported. */
  timestamp: bigint;
};

/** The result for one account. Results are in the order of the call's accounts. */
export type CreateAccountResult = {
  /** When the account was created or refused. Nanoseconds since 1970. */
  timestamp: bigint;
  /** `created`, `exists` if an earlier call created the same account, or the reason for the refusal. */
  status: CreateAccountStatus;
};

/** The result for one transfer. Results are in the order of the call's transfers. */
export type CreateTransferResult = {
  /** When the transfer was created or refused. Nanoseconds since 1970. */
  timestamp: bigint;
  /** `created`, `exists` if an earlier call created the same transfer, or the reason for the refusal. */
  status: CreateTransferStatus;
};

/** Selects transfers of one account. All fields are required; to omit some, see `NewAccountFilter`. */
export type AccountFilter = {
  /** The account whose transfers to select. */
  account_id: bigint;
  /** Only transfers with this value; 0 for any. */
  user_data_128: bigint;
  /** Only transfers with this value; 0 for any. */
  user_data_64: bigint;
  /** Only transfers with this value; 0 for any. */
  user_data_32: number;
  /** Only transfers with this code; 0 for any. */
  code: number;
  /** Earliest `timestamp`, inclusive; 0 for no bound. */
  timestamp_min: bigint;
  /** Latest `timestamp`, inclusive; 0 for no bound. */
  timestamp_max: bigint;
  /** Maximum number of results: 1 to 8,189. */
  limit: number;
  /** `AccountFilterFlags`, joined with `|`. */
  flags: number;
};

/** Selects accounts or transfers. All fields are required; to omit some, see `NewQueryFilter`. */
export type QueryFilter = {
  /** Only records with this value; 0 for any. */
  user_data_128: bigint;
  /** Only records with this value; 0 for any. */
  user_data_64: bigint;
  /** Only records with this value; 0 for any. */
  user_data_32: number;
  /** Only records of this ledger; 0 for any. */
  ledger: number;
  /** Only records with this code; 0 for any. */
  code: number;
  /** Earliest `timestamp`, inclusive; 0 for no bound. */
  timestamp_min: bigint;
  /** Latest `timestamp`, inclusive; 0 for no bound. */
  timestamp_max: bigint;
  /** Maximum number of results: 1 to 8,189. */
  limit: number;
  /** `QueryFilterFlags`. */
  flags: number;
};

/** Balances of an account right after one of its transfers. */
export type AccountBalance = {
  /** Total debits reserved by pending transfers. */
  debits_pending: bigint;
  /** Total posted debits. */
  debits_posted: bigint;
  /** Total credits reserved by pending transfers. */
  credits_pending: bigint;
  /** Total posted credits. */
  credits_posted: bigint;
  /** The transfer's timestamp. */
  timestamp: bigint;
};

/** Selects change events. All fields are required; to omit some, see `NewChangeEventsFilter`. */
export type ChangeEventsFilter = {
  /** Earliest `timestamp`, inclusive; 0 for no bound. For the next page, pass the last event's timestamp plus 1. */
  timestamp_min: bigint;
  /** Latest `timestamp`, inclusive; 0 for no bound. */
  timestamp_max: bigint;
  /** Maximum number of events: 1 to 2,730. */
  limit: number;
};

/** The kind of a change event. `ChangeEventType[type]` gives its name. */
export enum ChangeEventType {
  /** A transfer moved its amount immediately. */
  single_phase = 0,
  /** A pending transfer reserved its amount. */
  two_phase_pending = 1,
  /** A pending transfer was posted, fully or in part. */
  two_phase_posted = 2,
  /** A pending transfer was voided. */
  two_phase_voided = 3,
  /**
   * A pending transfer expired and released its amount. Expiry creates no transfer, so the event shows the pending one.
   */
  two_phase_expired = 4,
}

/**
 * A transfer that was created or expired, with both accounts as they were right afterwards. `transfer_…` are the fields
 * of the `Transfer`; `debit_account_…` and `credit_account_…` are the fields of each `Account`.
 */
export type ChangeEvent = {
  /** When the event happened. Differs from `transfer_timestamp` only for `two_phase_expired`. */
  timestamp: bigint;
  /** `ChangeEventType`. */
  type: ChangeEventType;
  /** The ledger of both accounts. */
  ledger: number;
  transfer_id: bigint;
  /** The amount moved, reserved or released. */
  transfer_amount: bigint;
  transfer_pending_id: bigint;
  transfer_user_data_128: bigint;
  transfer_user_data_64: bigint;
  transfer_user_data_32: number;
  transfer_timeout: number;
  transfer_code: number;
  transfer_flags: number;
  transfer_timestamp: bigint;
  debit_account_id: bigint;
  debit_account_debits_pending: bigint;
  debit_account_debits_posted: bigint;
  debit_account_credits_pending: bigint;
  debit_account_credits_posted: bigint;
  debit_account_user_data_128: bigint;
  debit_account_user_data_64: bigint;
  debit_account_user_data_32: number;
  debit_account_code: number;
  debit_account_flags: number;
  debit_account_timestamp: bigint;
  credit_account_id: bigint;
  credit_account_debits_pending: bigint;
  credit_account_debits_posted: bigint;
  credit_account_credits_pending: bigint;
  credit_account_credits_posted: bigint;
  credit_account_user_data_128: bigint;
  credit_account_user_data_64: bigint;
  credit_account_user_data_32: number;
  credit_account_code: number;
  credit_account_flags: number;
  credit_account_timestamp: bigint;
};

/** `Account.id`. */
export type AccountID = bigint;
/** `Transfer.id`. */
export type TransferID = bigint;

/** Any input element of a call. */
export type Event = Account | Transfer | AccountID | TransferID | AccountFilter | QueryFilter;
/** Any result element of a call. */
export type Result =
  CreateAccountResult | CreateTransferResult | Account | Transfer | AccountBalance;

/** An internal type of the official client, exported for code that refers to it. */
export type Context = object;
/** An internal type of the official client, exported for code that refers to it. */
export type ResultCallback = (error: Error | null, results: Result[] | null) => void;

/** The protocol's operation numbers, as used in `RequestReport`. */
export enum Operation {
  /** Expires pending transfers. Only the cluster itself issues it. */
  pulse = 128,
  /** `getChangeEvents`. */
  get_change_events = 137,
  /** `lookupAccounts`. */
  lookup_accounts = 140,
  /** `lookupTransfers`. */
  lookup_transfers = 141,
  /** `getAccountTransfers`. */
  get_account_transfers = 142,
  /** `getAccountBalances`. */
  get_account_balances = 143,
  /** `queryAccounts`. */
  query_accounts = 144,
  /** `queryTransfers`. */
  query_transfers = 145,
  /** `createAccounts`. */
  create_accounts = 146,
  /** `createTransfers` and `createTransferBatch`. */
  create_transfers = 147,
}
