/**
 * The single definition of the records that calls accept: their fields, the field sizes, and when a field may be
 * omitted. Everything else derives from these tables:
 *
 *   transferFields ──▶ type NewTransfer (here) ──▶ what the compiler checks
 *                 └──▶ short-records.ts ─────────▶ what is filled in, and every message about a wrong field
 *
 * A record with all its fields bypasses the tables: codec.ts writes it directly.
 *
 * Defaults must not hide mistakes. A field may be omitted only where 0 is the obvious meaning, or where the ledger
 * takes the value from the pending transfer. An `amount` of 0 posts nothing and releases the rest, so a posting
 * transfer must always give an amount.
 */
import { messageBodySizeMax } from "../core/limits.ts";
import { changeEventRecord, transferRecord } from "../protocol/records.ts";
import {
  type Account,
  type AccountFilter,
  AccountFilterFlags,
  type ChangeEventsFilter,
  type QueryFilter,
  type Transfer,
} from "./records.ts";

/** Maximum accounts or transfers per call, and rows per reply: as many as fit in a message with its trailer. */
export const batchEventsMax: number = Math.floor(messageBodySizeMax / transferRecord.size) - 1;

/** Maximum change events per reply. */
const changeEventsMax: number = Math.floor(messageBodySizeMax / changeEventRecord.size);

/**
 * When a field may be left out:
 * - `never`, `always`
 * - `moving`: by a transfer that neither posts nor voids a pending one
 * - `settling`: by one that does; the ledger then takes the value of the pending transfer
 * - `voiding`: by one that voids
 */
export type LeftOut = "never" | "always" | "moving" | "settling" | "voiding";

/** Fields of 64 bits and more are bigints. */
type Bits<Value> = Value extends bigint ? 64 | 128 : 16 | 32;

/** A field's width in bits, when it may be omitted, and its default if that is not 0. */
export type Field<Value = bigint | number> = readonly [Bits<Value>, LeftOut, Value?];

/** The field table of a record. It must list every field. */
export type FieldsOf<Whole> = { readonly [Name in keyof Whole]-?: Field<Whole[Name]> };

const userData = {
  user_data_128: [128, "always"],
  user_data_64: [64, "always"],
  user_data_32: [32, "always"],
} as const;

/** Fields of `Account` and `NewAccount`. */
export const accountFields = {
  id: [128, "never"],
  debits_pending: [128, "always"],
  debits_posted: [128, "always"],
  credits_pending: [128, "always"],
  credits_posted: [128, "always"],
  ...userData,
  reserved: [32, "always"],
  ledger: [32, "never"],
  code: [16, "never"],
  flags: [16, "always"],
  timestamp: [64, "always"],
} as const satisfies FieldsOf<Account>;

/** Fields of `Transfer` and `NewTransfer`. */
export const transferFields = {
  id: [128, "never"],
  debit_account_id: [128, "settling"],
  credit_account_id: [128, "settling"],
  amount: [128, "voiding"],
  pending_id: [128, "moving"],
  ...userData,
  timeout: [32, "always"],
  ledger: [32, "settling"],
  code: [16, "settling"],
  flags: [16, "moving"],
  timestamp: [64, "always"],
} as const satisfies FieldsOf<Transfer>;

const bothSides = AccountFilterFlags.debits | AccountFilterFlags.credits;

/** Fields of `AccountFilter` and `NewAccountFilter`. */
export const accountFilterFields = {
  account_id: [128, "never"],
  ...userData,
  code: [16, "always"],
  timestamp_min: [64, "always"],
  timestamp_max: [64, "always"],
  limit: [32, "always", batchEventsMax],
  flags: [32, "always", bothSides],
} as const satisfies FieldsOf<AccountFilter>;

/** Fields of `QueryFilter` and `NewQueryFilter`. */
export const queryFilterFields = {
  ...userData,
  ledger: [32, "always"],
  code: [16, "always"],
  timestamp_min: [64, "always"],
  timestamp_max: [64, "always"],
  limit: [32, "always", batchEventsMax],
  flags: [32, "always"],
} as const satisfies FieldsOf<QueryFilter>;

/** Fields of `ChangeEventsFilter` and `NewChangeEventsFilter`. */
export const changeEventsFilterFields = {
  timestamp_min: [64, "always"],
  timestamp_max: [64, "always"],
  limit: [32, "always", changeEventsMax],
} as const satisfies FieldsOf<ChangeEventsFilter>;

/** Names of the fields that may be left out in one of these cases. */
type Optional<Fields, When extends LeftOut> = {
  [Name in keyof Fields]: Fields[Name] extends readonly [unknown, When, ...unknown[]]
    ? Name
    : never;
}[keyof Fields];

/** A record without the fields that may be left out; each keeps its documentation. */
type Short<Whole, Fields, When extends LeftOut> = Without<Whole, Optional<Fields, When>>;
type Without<Whole, Names> = Pick<Whole, Exclude<keyof Whole, Names>> &
  Partial<Pick<Whole, Extract<keyof Whole, Names>>>;

/**
 * An account to create: `{ id: id(), ledger: 1, code: 1 }`. Omitted fields are 0.
 *
 * Omit a field entirely: an explicit `undefined` is refused, and so is an unknown field name.
 */
export type NewAccount = Short<Account, typeof accountFields, "always">;

/**
 * A transfer that moves or reserves an amount. TypeScript 7 sorts union members by name and reports missing fields
 * against the last member, so this type's name must sort last.
 */
type Movement = Short<Transfer, typeof transferFields, "always" | "moving">;
/** A transfer that posts or voids a pending one. */
type Completion = Short<Transfer, typeof transferFields, "always" | "settling" | "voiding">;

/**
 * A transfer to create:
 *
 *     { id: id(), debit_account_id: 1n, credit_account_id: 2n, amount: 10n, ledger: 1, code: 1 }
 *
 * A transfer that posts or voids takes its accounts, ledger and code from the pending transfer:
 *
 *     { id: id(), pending_id, amount: amount_max, flags: TransferFlags.post_pending_transfer }
 *     { id: id(), pending_id, flags: TransferFlags.void_pending_transfer }
 *
 * Other omitted fields are 0. Only a voiding transfer may omit `amount`. An explicit `undefined` is refused, and so is
 * an unknown field name.
 */
export type NewTransfer = Completion | Movement;

/**
 * Selects transfers of one account: `{ account_id }` finds all of them, oldest first, up to 8,189.
 *
 * `limit` defaults to 8,189. Any other omitted field does not filter. `flags` with neither `debits` nor `credits`
 * selects both, unless the filter has all its fields: then it finds nothing, as with the official client.
 */
export type NewAccountFilter = Short<AccountFilter, typeof accountFilterFields, "always">;

/**
 * Selects accounts or transfers: `{}` finds all of them, oldest first, up to 8,189.
 *
 * `limit` defaults to 8,189. Any other omitted field does not filter.
 */
export type NewQueryFilter = Short<QueryFilter, typeof queryFilterFields, "always">;

/** Selects change events: `{}` finds the oldest 2,730. By default, `limit` is 2,730 and the range is unbounded. */
export type NewChangeEventsFilter = Short<
  ChangeEventsFilter,
  typeof changeEventsFilterFields,
  "always"
>;
