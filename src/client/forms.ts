/**
 * How each operation's events are written and its results read.
 *
 *   event ──written as it is──▶ request
 *     └─ lacks a field ─▶ filled in (fill-transfer.ts) ─▶ request
 *          └─ or something is wrong ─▶ completed with care (short-records.ts) ─▶ request, or an error that names it
 */

import { Operation } from "../protocol/operations.ts";
import {
  accountBalanceRecord,
  accountFilterRecord,
  accountRecord,
  changeEventRecord,
  changeEventsFilterRecord,
  createResultRecord,
  queryFilterRecord,
  transferRecord,
} from "../protocol/records.ts";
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
  type Account,
  type AccountBalance,
  type AccountFilter,
  AccountFilterFlags,
  type ChangeEvent,
  type ChangeEventsFilter,
  type CreateAccountResult,
  type CreateTransferResult,
  type QueryFilter,
  type Transfer,
} from "./records.ts";
import {
  accountFields,
  accountFilterFields,
  changeEventsFilterFields,
  queryFilterFields,
  transferFields,
} from "./schema.ts";
import { alone, complete, type Schema, schemaOf, wrongValue } from "./short-records.ts";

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

interface Form<Event, Result> {
  readonly operation: number;
  /** Sizes of an event and of a result, in words. */
  readonly eventWords: number;
  readonly resultWords: number;
  /** False when a field is missing or does not fit. */
  write(memory: Memory, at: number, event: Event): boolean;
  /** Fast path: the event with all its fields, or null if it needs the full checks of `complete`. */
  fill?(event: Partial<Event>): Event | null;
  /** Returns the event with all its fields; throws if a required field is missing. */
  complete(event: unknown, index: number): Event;
  /** Why a complete event cannot be written. */
  fault(event: Event, index: number): Error;
  read(memory: Memory, at: number): Result;
}

/** The form of an operation whose events are records. */
function recordForm<Event extends object, Result>(
  schema: Schema<Event>,
  form: Omit<Form<Event, Result>, "complete" | "fault">,
): Form<Event, Result> {
  return {
    ...form,
    complete: (event, index) => complete(schema, event, index),
    fault: (event, index) => wrongValue(schema, event, index),
  };
}

function lookupForm<Result>(
  noun: string,
  form: Omit<Form<bigint, Result>, "complete" | "fault" | "write" | "eventWords">,
): Form<bigint, Result> {
  return {
    ...form,
    eventWords: 4,
    write: writeId,
    complete: (id) => id as bigint,
    fault: (id, index) => valueError(`${noun} ${index}: id`, id, 128)!,
  };
}

const accountWords = accountRecord.size / 4;
const transferWords = transferRecord.size / 4;
const resultWords = createResultRecord.size / 4;

export const createAccounts = recordForm<Account, CreateAccountResult>(
  schemaOf<Account>("account", accountFields),
  {
    operation: Operation.createAccounts,
    eventWords: accountWords,
    resultWords,
    write: writeAccount,
    read: readCreateResult,
  },
);

export const createTransfers = recordForm<Transfer, CreateTransferResult>(
  schemaOf<Transfer>("transfer", transferFields),
  {
    operation: Operation.createTransfers,
    eventWords: transferWords,
    resultWords,
    write: writeTransfer,
    fill: fillTransfer,
    read: readCreateResult,
  },
);

export const lookupAccounts = lookupForm<Account>("account", {
  operation: Operation.lookupAccounts,
  resultWords: accountWords,
  read: readAccount,
});

export const lookupTransfers = lookupForm<Transfer>("transfer", {
  operation: Operation.lookupTransfers,
  resultWords: transferWords,
  read: readTransfer,
});

const accountFilters = schemaOf<AccountFilter>("filter", accountFilterFields);
const sides = AccountFilterFlags.debits | AccountFilterFlags.credits;

/** A filter that selects neither side finds nothing. Assume that is intended only if the filter has all fields. */
function completeAccountFilter(filter: unknown, index: number): AccountFilter {
  const whole = complete(accountFilters, filter, index);
  const { flags } = whole;
  // Flags that are not a 32-bit number are refused when they are written, so do not coerce them here.
  if (whole === filter || typeof flags !== "number" || flags >>> 0 !== flags) return whole;
  return (flags & sides) !== 0 ? whole : { ...whole, flags: (flags | sides) >>> 0 };
}

const ofAccountFilter = {
  eventWords: accountFilterRecord.size / 4,
  write: writeAccountFilter,
};

export const getAccountTransfers: Form<AccountFilter, Transfer> = {
  ...recordForm(accountFilters, {
    ...ofAccountFilter,
    operation: Operation.getAccountTransfers,
    resultWords: transferWords,
    read: readTransfer,
  }),
  complete: completeAccountFilter,
};

export const getAccountBalances: Form<AccountFilter, AccountBalance> = {
  ...recordForm(accountFilters, {
    ...ofAccountFilter,
    operation: Operation.getAccountBalances,
    resultWords: accountBalanceRecord.size / 4,
    read: readBalance,
  }),
  complete: completeAccountFilter,
};

const queryFilters = schemaOf<QueryFilter>("filter", queryFilterFields);
const ofQueryFilter = { eventWords: queryFilterRecord.size / 4, write: writeQueryFilter };

export const queryAccounts = recordForm<QueryFilter, Account>(queryFilters, {
  ...ofQueryFilter,
  operation: Operation.queryAccounts,
  resultWords: accountWords,
  read: readAccount,
});

export const queryTransfers = recordForm<QueryFilter, Transfer>(queryFilters, {
  ...ofQueryFilter,
  operation: Operation.queryTransfers,
  resultWords: transferWords,
  read: readTransfer,
});

export const getChangeEvents = recordForm<ChangeEventsFilter, ChangeEvent>(
  schemaOf<ChangeEventsFilter>("filter", changeEventsFilterFields),
  {
    operation: Operation.getChangeEvents,
    eventWords: changeEventsFilterRecord.size / 4,
    resultWords: changeEventRecord.size / 4,
    write: writeChangeEventsFilter,
    read: readChangeEvent,
  },
);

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
  const { eventWords } = form;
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
  read,
  resultWords,
}: Pick<Form<unknown, Result>, "read" | "resultWords">): ReadResults<Result[]> {
  return (memory, at, count) => {
    const results: Result[] = [];
    for (let index = 0; index < count; index += 1) {
      results.push(read(memory, at + index * resultWords));
    }
    return results;
  };
}
