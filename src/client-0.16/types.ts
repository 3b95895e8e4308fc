/** The types of tigerbeetle-node 0.16 that differ from those of 0.17. */
import type { ClientInitArgs as OwnInitArgs } from "../client/client.ts";
import type {
  Account,
  AccountBalance,
  AccountFilter,
  AccountID,
  QueryFilter,
  Transfer,
  TransferID,
} from "../client/records.ts";
import type { CreateAccountError, CreateTransferError } from "./errors.ts";

/** An account that was not created. `index` is its position in the call. */
export type CreateAccountsError = { index: number; result: CreateAccountError };
/** A transfer that was not created. `index` is its position in the call. */
export type CreateTransfersError = { index: number; result: CreateTransferError };

export type Result =
  CreateAccountsError | CreateTransfersError | Account | Transfer | AccountBalance;
export type ResultCallback = (error: Error | null, results: Result[] | null) => void;

/** The two options of 0.16, and all others of `pacioli/client`. */
export interface ClientInitArgs extends OwnInitArgs {
  cluster_id: bigint;
  replica_addresses: (string | number)[];
}

/** The client of 0.16. A query returns at most 8,189 results, whatever its `limit`. */
export interface Client {
  /** @returns Only the accounts that were not created, including those that exist already. */
  createAccounts: (batch: Account[]) => Promise<CreateAccountsError[]>;
  /** @returns Only the transfers that were not created, including those that exist already. */
  createTransfers: (batch: Transfer[]) => Promise<CreateTransfersError[]>;
  lookupAccounts: (batch: AccountID[]) => Promise<Account[]>;
  lookupTransfers: (batch: TransferID[]) => Promise<Transfer[]>;
  getAccountTransfers: (filter: AccountFilter) => Promise<Transfer[]>;
  getAccountBalances: (filter: AccountFilter) => Promise<AccountBalance[]>;
  queryAccounts: (filter: QueryFilter) => Promise<Account[]>;
  queryTransfers: (filter: QueryFilter) => Promise<Transfer[]>;
  destroy: () => void;
}

/** The numbers that 0.16 exports. No call takes them. */
export enum Operation {
  pulse = 128,
  get_change_events = 137,
  create_accounts = 138,
  create_transfers = 139,
  lookup_accounts = 140,
  lookup_transfers = 141,
  get_account_transfers = 142,
  get_account_balances = 143,
  query_accounts = 144,
  query_transfers = 145,
}
