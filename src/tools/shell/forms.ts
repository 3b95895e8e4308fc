/**
 * The table of shell operations: the fields of each operation's objects, and how they become a client call. The parser,
 * completion and help read this table. Operations, fields and flags use the protocol's names
 * (docs/protocol/operations.md), so statements written for the reference system's shell also work.
 */
import type { ExtendedClient } from "../../client/client.ts";
import { id } from "../../client/id.ts";
import {
  type Account,
  type AccountFilter,
  AccountFilterFlags,
  AccountFlags,
  amount_max,
  type ChangeEvent,
  ChangeEventType,
  type CreateAccountResult,
  CreateAccountStatus,
  type CreateTransferResult,
  CreateTransferStatus,
  type QueryFilter,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { messageBodySizeMax } from "../../core/limits.ts";
import { Operation, resultMax } from "../../protocol/operations.ts";

/** The largest value of a field, or the flags by name. */
type FieldRule = bigint | Readonly<Record<string, number>>;

/** Fields as they were written; what was not is 0, or the form's default. */
export class Fields {
  private readonly given = new Map<string, bigint>();
  private readonly negative = new Set<string>();

  get isEmpty(): boolean {
    return this.given.size === 0;
  }

  get names(): readonly string[] {
    return [...this.given.keys()];
  }

  has(name: string): boolean {
    return this.given.has(name);
  }

  /** @param isNegative - It was written with a minus, and counts down from the largest value. */
  set(name: string, value: bigint, isNegative = false): void {
    this.given.set(name, value);
    if (isNegative) this.negative.add(name);
  }

  /** `-0` stands for the largest value itself, and is not. */
  isNegative(name: string): boolean {
    return this.negative.has(name);
  }

  wide(name: string, otherwise = 0n): bigint {
    return this.given.get(name) ?? otherwise;
  }

  /** Of fields of at most 32 bits. */
  small(name: string, otherwise = 0): number {
    return Number(this.given.get(name) ?? otherwise);
  }
}

/** Rows are shown with their fields in this order. */
export type Row = Readonly<Record<string, bigint | number | string | readonly string[]>>;

export interface Answer {
  readonly rows: readonly Row[];
  /** Events that neither were created nor existed already. */
  readonly refused: number;
}

export interface Form {
  readonly fields: Readonly<Record<string, FieldRule>>;
  /** Objects of one statement: a filter stands alone. */
  readonly many: boolean;
  /** Must be written in every object. */
  readonly required: readonly string[];
  /** An object with none of these has been cut off from another one by a comma. */
  readonly subjects?: readonly string[];
  readonly example: string;
  /** What is missing in an object that the server would take, and do something else than was meant. */
  slip?(fields: Fields): string | undefined;
  run(client: ExtendedClient, objects: readonly Fields[]): Promise<Answer>;
}

const u128 = (1n << 128n) - 1n;
const u64 = (1n << 64n) - 1n;
const u32 = (1n << 32n) - 1n;
const u16 = (1n << 16n) - 1n;

/** Default limits of filters: as many rows as fit in a reply. */
const limitMax = resultMax(Operation.queryTransfers, messageBodySizeMax);
const changeEventsMax = resultMax(Operation.getChangeEvents, messageBodySizeMax);

/** The names of an enum of flags, without its zero. */
function flagsOf(flags: Readonly<Record<string, string | number>>): Record<string, number> {
  const named = Object.entries(flags).filter(
    (entry): entry is [string, number] => typeof entry[1] === "number" && entry[1] !== 0,
  );
  return Object.fromEntries(named);
}

const accountFlags = flagsOf(AccountFlags);
const transferFlags = flagsOf(TransferFlags);

const userData = { user_data_128: u128, user_data_64: u64, user_data_32: u32 };
const balances = {
  debits_pending: u128,
  debits_posted: u128,
  credits_pending: u128,
  credits_posted: u128,
};
const times = { timestamp_min: u64, timestamp_max: u64 };

const accountFields = {
  id: u128,
  ...balances,
  ...userData,
  ledger: u32,
  code: u16,
  flags: accountFlags,
  timestamp: u64,
};

const transferFields = {
  id: u128,
  debit_account_id: u128,
  credit_account_id: u128,
  amount: u128,
  pending_id: u128,
  ...userData,
  timeout: u32,
  ledger: u32,
  code: u16,
  flags: transferFlags,
  timestamp: u64,
};

const accountFilterFields = {
  account_id: u128,
  ...userData,
  code: u16,
  ...times,
  limit: u32,
  flags: flagsOf(AccountFilterFlags),
};

const queryFilterFields = {
  ...userData,
  ledger: u32,
  code: u16,
  ...times,
  limit: u32,
  flags: flagsOf(QueryFilterFlags),
};

const readUserData = (fields: Fields) => ({
  user_data_128: fields.wide("user_data_128"),
  user_data_64: fields.wide("user_data_64"),
  user_data_32: fields.small("user_data_32"),
});

const readTimes = (fields: Fields) => ({
  timestamp_min: fields.wide("timestamp_min"),
  timestamp_max: fields.wide("timestamp_max"),
});

const readAccount = (fields: Fields): Account => ({
  id: fields.wide("id"),
  debits_pending: fields.wide("debits_pending"),
  debits_posted: fields.wide("debits_posted"),
  credits_pending: fields.wide("credits_pending"),
  credits_posted: fields.wide("credits_posted"),
  ...readUserData(fields),
  reserved: 0,
  ledger: fields.small("ledger"),
  code: fields.small("code"),
  flags: fields.small("flags"),
  timestamp: fields.wide("timestamp"),
});

const readTransfer = (fields: Fields): Transfer => ({
  id: fields.wide("id"),
  debit_account_id: fields.wide("debit_account_id"),
  credit_account_id: fields.wide("credit_account_id"),
  amount: fields.wide("amount"),
  pending_id: fields.wide("pending_id"),
  ...readUserData(fields),
  timeout: fields.small("timeout"),
  ledger: fields.small("ledger"),
  code: fields.small("code"),
  flags: fields.small("flags"),
  timestamp: fields.wide("timestamp"),
});

const readAccountFilter = (fields: Fields): AccountFilter => ({
  account_id: fields.wide("account_id"),
  ...readUserData(fields),
  code: fields.small("code"),
  ...readTimes(fields),
  limit: fields.small("limit", limitMax),
  flags: bothSides(fields.small("flags")),
});

const readQueryFilter = (fields: Fields): QueryFilter => ({
  ...readUserData(fields),
  ledger: fields.small("ledger"),
  code: fields.small("code"),
  ...readTimes(fields),
  limit: fields.small("limit", limitMax),
  flags: fields.small("flags"),
});

/** Flags with neither `debits` nor `credits` select both. */
function bothSides(flags: number): number {
  const sides = AccountFilterFlags.debits | AccountFilterFlags.credits;
  return (flags & sides) === 0 ? flags | sides : flags;
}

function flagNames(flags: number, names: Readonly<Record<string, number>>): string[] {
  return Object.keys(names).filter((name) => (flags & names[name]!) !== 0);
}

const accountRow = ({ reserved: _, ...account }: Account): Row => ({
  ...account,
  flags: flagNames(account.flags, accountFlags),
});

const transferRow = (transfer: Transfer): Row => ({
  ...transfer,
  flags: flagNames(transfer.flags, transferFlags),
});

const changeEventRow = (event: ChangeEvent): Row => ({
  ...event,
  type: ChangeEventType[event.type],
  transfer_flags: flagNames(event.transfer_flags, transferFlags),
  debit_account_flags: flagNames(event.debit_account_flags, accountFlags),
  credit_account_flags: flagNames(event.credit_account_flags, accountFlags),
});

const found = (rows: readonly Row[]): Answer => ({ rows, refused: 0 });

/** Results come in the order of the events. */
function created(
  events: readonly { readonly id: bigint }[],
  results: readonly (CreateAccountResult | CreateTransferResult)[],
  names: Readonly<Record<number, string>>,
): Answer {
  const rows = results.map(({ status, timestamp }, index) => ({
    id: events[index]!.id,
    status: names[status] ?? String(status),
    timestamp,
  }));
  const accepted = new Set(["created", "exists"]);
  return { rows, refused: rows.filter(({ status }) => !accepted.has(status)).length };
}

/**
 * Catches likely mistakes in a transfer. An omitted amount is 0: posting a hold would then release all of it, and a
 * balancing transfer would move nothing. Both use up the id. An amount of -5 means the largest amount minus 5, so an
 * attempt to move 5 back would exhaust the accounts' counters for good. As a balancing limit it is harmless. A timeout
 * of -60 seconds would last 136 years.
 */
function transferSlip(fields: Fields): string | undefined {
  if (fields.isNegative("timeout")) {
    return "timeout must not be negative; a hold without timeout never expires";
  }
  const flags = fields.small("flags");
  if (fields.has("amount")) {
    const isLimit =
      (flags & (TransferFlags.balancing_debit | TransferFlags.balancing_credit)) !== 0;
    if (isLimit || !fields.isNegative("amount")) return undefined;
    return "amount must not be negative; to move money back, swap the accounts; amount_max is the largest";
  }
  if ((flags & TransferFlags.post_pending_transfer) !== 0) {
    return "posting a hold needs amount; write amount=amount_max to post all of it, or the part to post: the rest is released";
  }
  if ((flags & (TransferFlags.balancing_debit | TransferFlags.balancing_credit)) !== 0) {
    return "a balancing transfer needs amount, the most that it may move; write amount=amount_max for no limit";
  }
  return undefined;
}

const lookup = { fields: { id: u128 }, many: true, required: ["id"] };

export const forms: Readonly<Record<string, Form>> = {
  create_accounts: {
    fields: accountFields,
    many: true,
    required: ["id"],
    example: "create_accounts id=1 ledger=700 code=10 flags=history, id=2 ledger=700 code=10;",
    async run(client, objects) {
      const accounts = objects.map(readAccount);
      return created(accounts, await client.createAccounts(accounts), CreateAccountStatus);
    },
  },
  create_transfers: {
    fields: transferFields,
    many: true,
    required: [],
    subjects: ["debit_account_id", "credit_account_id", "pending_id"],
    example:
      "create_transfers id=1 debit_account_id=1 credit_account_id=2 amount=10 ledger=700 code=10;",
    slip: transferSlip,
    async run(client, objects) {
      // A transfer without an id gets a new one. The id stays on the object, in case the user must retry.
      for (const fields of objects) if (!fields.has("id")) fields.set("id", id());
      const transfers = objects.map(readTransfer);
      return created(transfers, await client.createTransfers(transfers), CreateTransferStatus);
    },
  },
  lookup_accounts: {
    ...lookup,
    example: "lookup_accounts id=1, id=2;",
    async run(client, objects) {
      const accounts = await client.lookupAccounts(objects.map((fields) => fields.wide("id")));
      return found(accounts.map(accountRow));
    },
  },
  lookup_transfers: {
    ...lookup,
    example: "lookup_transfers id=1;",
    async run(client, objects) {
      const transfers = await client.lookupTransfers(objects.map((fields) => fields.wide("id")));
      return found(transfers.map(transferRow));
    },
  },
  get_account_transfers: {
    fields: accountFilterFields,
    many: false,
    required: ["account_id"],
    example: "get_account_transfers account_id=1 flags=debits|reversed limit=10;",
    async run(client, [fields]) {
      const transfers = await client.getAccountTransfers(readAccountFilter(fields!));
      return found(transfers.map(transferRow));
    },
  },
  get_account_balances: {
    fields: accountFilterFields,
    many: false,
    required: ["account_id"],
    example: "get_account_balances account_id=1 limit=10;",
    async run(client, [fields]) {
      const rows = await client.getAccountBalances(readAccountFilter(fields!));
      return found(rows.map((balance) => ({ ...balance })));
    },
  },
  query_accounts: {
    fields: queryFilterFields,
    many: false,
    required: [],
    example: "query_accounts ledger=700 code=10 limit=10;",
    async run(client, [fields]) {
      const accounts = await client.queryAccounts(readQueryFilter(fields!));
      return found(accounts.map(accountRow));
    },
  },
  query_transfers: {
    fields: queryFilterFields,
    many: false,
    required: [],
    example: "query_transfers user_data_64=42 flags=reversed limit=10;",
    async run(client, [fields]) {
      const transfers = await client.queryTransfers(readQueryFilter(fields!));
      return found(transfers.map(transferRow));
    },
  },
  get_change_events: {
    fields: { ...times, limit: u32 },
    many: false,
    required: [],
    example: "get_change_events timestamp_min=1 limit=10;",
    async run(client, [fields]) {
      const limit = fields!.small("limit", changeEventsMax);
      const events = await client.getChangeEvents({ ...readTimes(fields!), limit });
      return found(events.map(changeEventRow));
    },
  },
};

/** Names for numbers that are too long to type. */
export const namedNumbers: Readonly<Record<string, bigint>> = { amount_max };
