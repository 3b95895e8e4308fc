/**
 * The *expiry step* of an op, from format level 7 (docs/protocol/books.md §4.2). Before the op's requests, the ledger ends
 * the holds of books that are due at the step's *cutoff*. If one of them stays open, the op executes no entry.
 *
 *     cutoff ── 8,190 ns for expiries ── 1,000 ns ── the op's requests
 *
 * These are the times of a pulse right before the op. So a step without rows can rely on such a pulse, and an undo can
 * move a step into one. A pulse that has a step does nothing else, and its cutoff is its own beginning.
 *
 * A byte of the prepare's header states the rows that the step may add to each table. They count towards the op's rows.
 */
import { assert } from "../core/assert.ts";
import { eventsMax, Operation, pulseExpiryMax } from "../protocol/operations.ts";
import { prepareHeader } from "./header.ts";

/** In place of rows. */
export const noExpiry = -1;

/** From the cutoff to the beginning of the op's requests. It decides results. */
export const expiryLeadNs = pulseExpiryMax + 1000;

const rowsUnit = 63;
assert(eventsMax % rowsUnit === 0, "a step can have all rows of an op");
export const expiryByteMax = 1 + eventsMax / rowsUnit;

/** Of the prepare at the start of `bytes`, or `noExpiry`. */
export function expiryRows(bytes: Uint8Array): number {
  const byte = bytes[prepareHeader.at.expiry]!;
  return byte === 0 ? noExpiry : (byte - 1) * rowsUnit;
}

/** For an unsealed header. It rounds the rows down. */
export function writeExpiryRows(bytes: Uint8Array, rows: number): void {
  assert(rows <= eventsMax, "a step has at most the rows of an op");
  bytes[prepareHeader.at.expiry] = rows === noExpiry ? 0 : 1 + Math.floor(rows / rowsUnit);
}

/** The prepare is a pulse that only ends holds of books. */
export function isExpiryPulse(bytes: Uint8Array): boolean {
  return bytes[prepareHeader.at.operation] === Operation.pulse && expiryRows(bytes) !== noExpiry;
}
