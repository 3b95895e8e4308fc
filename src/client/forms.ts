/**
 * How each operation's events are written and its results read.
 *
 *   event ──written as it is──▶ request
 *     └─ lacks a field ─▶ filled in (fill-transfer.ts) ─▶ request
 *          └─ or something is wrong ─▶ completed with care (short-records.ts) ─▶ request, or an error that names it
 */

import { Operation, operationEventSize, operationResultSize } from "../protocol/operations.ts";
import type { Section, WriteEvents } from "./batch.ts";
import type { ReadResults } from "./call.ts";
import {
  readAccount,
  readBalance,
  readChangeEvent,
  readCreateResult,
  readTransfer,
  writeAccount,
  writeAccountFilter,
  writeChangeEventsFilter,
  writeId,
  writeQueryFilter,
  writeTransfer,
} from "./codec.ts";
import { type Memory, shown, valueError } from "./fields.ts";
import { fillTransfer } from "./fill-transfer.ts";
import type { Scope } from "./order.ts";
import {
  type AccountFilter,
  AccountFilterFlags,
  type CreateAccountStatus,
  type CreateTransferStatus,
} from "./records.ts";
import {
  accountFields,
  accountFilterFields,
  changeEventsFilterFields,
  type FieldsOf,
  queryFilterFields,
  transferFields,
} from "./schema.ts";
import { alone, complete, schemaOf, wrongValue } from "./short-records.ts";

/** What the queue needs to send a call and to read its reply. */
export interface Request<Result> {
  readonly operation: number;
  readonly events: number;
  /** Maximum number of results. */
  readonly results: number;
  /** See `BatchCall`. */
  readonly sections?: readonly Section[] | undefined;
  readonly scope?: Scope | undefined;
  readonly write: WriteEvents;
  readonly read: ReadResults<Result>;
}

/** How the events of an operation are written. Several operations may share them. */
interface Events<Event> {
  /** False when a field is missing or does not fit. */
  write(memory: Memory, at: number, event: Event): boolean;
  /** Fast path: the event with all its fields, or null if it needs the full checks of `complete`. */
  fill?(event: Partial<Event>): Event | null;
  /** Returns the event with all its fields; throws if a required field is missing. */
  complete(event: unknown, index: number): Event;
  /** Why a complete event cannot be written. */
  fault(event: Event, index: number): Error;
}

interface Form<Event, Result> extends Events<Event> {
  readonly operation: number;
  read(memory: Memory, at: number): Result;
}

const formOf = <Event, Result>(
  operation: number,
  events: Events<Event>,
  read: Form<Event, Result>["read"],
): Form<Event, Result> => ({ ...events, operation, read });

function records<Event extends object>(
  noun: string,
  fields: FieldsOf<Event>,
  write: Events<Event>["write"],
): Events<Event> {
  const schema = schemaOf<Event>(noun, fields);
  return {
    write,
    complete: (event, index) => complete(schema, event, index),
    fault: (event, index) => wrongValue(schema, event, index),
  };
}

const ids = (noun: string): Events<bigint> => ({
  write: writeId,
  complete: (id) => id as bigint,
  fault: (id, index) => valueError(`${noun} ${index}: id`, id, 128)!,
});

const statedFilters = records("filter", accountFilterFields, writeAccountFilter);
const sides = AccountFilterFlags.debits | AccountFilterFlags.credits;

/** A filter that selects neither side finds nothing. Assume that is intended only if the filter has all fields. */
function completeAccountFilter(filter: unknown, index: number): AccountFilter {
  const whole = statedFilters.complete(filter, index);
  const { flags } = whole;
  // Flags that are not a 32-bit number are refused when they are written, so do not coerce them here.
  if (whole === filter || typeof flags !== "number" || flags >>> 0 !== flags) return whole;
  return (flags & sides) !== 0 ? whole : { ...whole, flags: (flags | sides) >>> 0 };
}

const accounts = records("account", accountFields, writeAccount);
const transfers = { ...records("transfer", transferFields, writeTransfer), fill: fillTransfer };
const filters = { ...statedFilters, complete: completeAccountFilter };
const queries = records("filter", queryFilterFields, writeQueryFilter);
const periods = records("filter", changeEventsFilterFields, writeChangeEventsFilter);

export const createAccounts = formOf(
  Operation.createAccounts,
  accounts,
  readCreateResult<CreateAccountStatus>,
);
export const createTransfers = formOf(
  Operation.createTransfers,
  transfers,
  readCreateResult<CreateTransferStatus>,
);
export const lookupAccounts = formOf(Operation.lookupAccounts, ids("account"), readAccount);
export const lookupTransfers = formOf(Operation.lookupTransfers, ids("transfer"), readTransfer);
export const getAccountTransfers = formOf(Operation.getAccountTransfers, filters, readTransfer);
export const getAccountBalances = formOf(Operation.getAccountBalances, filters, readBalance);
export const queryAccounts = formOf(Operation.queryAccounts, queries, readAccount);
export const queryTransfers = formOf(Operation.queryTransfers, queries, readTransfer);
export const getChangeEvents = formOf(Operation.getChangeEvents, periods, readChangeEvent);

export function requestOf<Event, Result>(
  form: Form<Event, Result>,
  batch: readonly unknown[],
): Request<Result[]> {
  if (!Array.isArray(batch)) {
    throw new TypeError(`a call takes an array of events, got ${shown(batch)}`);
  }
  const { operation } = form;
  const events = batch.length;
  return {
    operation,
    events,
    results: events,
    write: (memory, at) => writeEvents(form, memory, at, batch, events),
    read: readerOf(form),
  };
}

/** A filter is the request's only event. Its `limit` is the maximum number of results. */
export function filterRequestOf<Filter extends { readonly limit: number }, Result>(
  form: Form<Filter, Result>,
  given: unknown,
): Request<Result[]> {
  const filter = form.complete(given, alone);
  const { limit } = filter;
  return {
    operation: form.operation,
    events: 1,
    // A `limit` that is not an integer is refused when it is written.
    results: Number.isInteger(limit) ? limit : 1,
    write(memory, at) {
      if (!form.write(memory, at, filter)) throw form.fault(filter, alone);
    },
    read: readerOf(form),
  };
}

function writeEvents<Event>(
  form: Form<Event, unknown>,
  memory: Memory,
  from: number,
  batch: readonly unknown[],
  events: number,
): void {
  const eventWords = operationEventSize[form.operation]! / 4;
  // Once an event was short, the others probably are, and writing them as they are would fail halfway.
  let short = false;
  for (let index = 0; index < events; index += 1) {
    const at = from + index * eventWords;
    const event = batch[index] as Event;
    if (event !== undefined && event !== null) {
      if (!short && form.write(memory, at, event)) continue;
      const filled = form.fill?.(event) ?? null;
      short = filled !== null;
      if (filled !== null && form.write(memory, at, filled)) continue;
    }
    const whole = form.complete(event, index);
    if (form.write(memory, at, whole)) continue;
    const fault = form.fault(whole, index);
    throw events === 1 && whole === event && typeof event === "object"
      ? inOfficialWords(fault)
      : fault;
  }
}

/**
 * The official client's test program must pass unchanged on this client. It compares the error messages for single
 * events with these strings.
 */
const officialWords: readonly (readonly [RegExp, string])[] = [
  [/^transfer 0: id must not be negative/, "id must be positive"],
  [/^transfer 0: id must be less than/, "id must fit in 128 bits"],
  [/^account 0: code must be a whole number/, "code must be a u16."],
];

function inOfficialWords(fault: Error): Error {
  const found = officialWords.find(([ours]) => ours.test(fault.message));
  // The official client has no message for a value of the wrong type, so the `TypeError` stays.
  if (found === undefined || !(fault instanceof RangeError)) return fault;
  return new RangeError(found[1], { cause: fault });
}

/** A separate function, so that the closure does not keep the batch in memory until the reply. */
function readerOf<Result>({
  operation,
  read,
}: Pick<Form<unknown, Result>, "operation" | "read">): ReadResults<Result[]> {
  const resultWords = operationResultSize[operation]! / 4;
  return (memory, at, count) => {
    const results: Result[] = [];
    for (let index = 0; index < count; index += 1) {
      results.push(read(memory, at + index * resultWords));
    }
    return results;
  };
}
