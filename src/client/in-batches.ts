/** Splits a list that is too long for one call, without dropping events or breaking a linked chain. */
import { ErrorCodes, RequestError } from "../core/request-error.ts";
import { AccountFlags, TransferFlags } from "./records.ts";
import { batchEventsMax } from "./schema.ts";

/** An event that may be linked: an account or a transfer, with or without all its fields. */
type Linkable = object & { readonly flags?: number };

/**
 * Splits a snapshot of the list into batches of one call each, in order. Linked events stay together, because they
 * succeed or fail together. Each call executes separately: other events may run in between, and an executed batch is
 * not undone when a later one fails.
 *
 * @param size - Maximum events per batch, 1 to 8,189.
 * @throws {RangeError} when `size` is not an integer in that range.
 * @throws {RequestError} `ERR_TOO_MUCH_DATA`, during iteration, when a chain is longer than a batch.
 */
export function inBatches<Event extends Linkable>(
  events: readonly Event[],
  size: number = batchEventsMax,
): Generator<Event[]> {
  if (!Number.isInteger(size) || size < 1 || size > batchEventsMax) {
    throw new RangeError(`a batch has 1 to ${batchEventsMax} events, not ${size}`);
  }
  // Copy the list, because the application may change it between two batches.
  return cut(events.slice(), size);
}

function* cut<Event extends Linkable>(events: readonly Event[], size: number): Generator<Event[]> {
  for (let from = 0; from < events.length;) {
    let end = Math.min(events.length, from + size);
    // The last event of a chain is the first that is not linked to the next.
    if (end < events.length) while (end > from && isLinked(events[end - 1]!)) end -= 1;
    if (end === from) throw new RequestError(ErrorCodes.ERR_TOO_MUCH_DATA);
    yield events.slice(from, end);
    from = end;
  }
}

/** Accounts and transfers use the same bit. */
function isLinked({ flags = 0 }: Linkable): boolean {
  return (flags & (AccountFlags.linked | TransferFlags.linked)) !== 0;
}
