/**
 * Rows as they travel through an export: accounts or transfers in their wire layout. An object with bigints per row
 * would cost several times as much as all other work.
 */
import { type Memory, memoryOf } from "../../../client/fields.ts";
import { assert } from "../../../core/assert.ts";
import { accountRecord, transferRecord } from "../../../protocol/records.ts";

export const recordSize = transferRecord.size;
export const recordWords = recordSize / 4;
const timestampAt = transferRecord.word.timestamp;
assert(accountRecord.size === recordSize, "accounts and transfers have the same size");
assert(accountRecord.word.timestamp === timestampAt, "their timestamps are in the same place");

export interface Page extends Memory {
  /** Rows. */
  readonly length: number;
}

export function newPage(length: number): Page {
  return { ...memoryOf(new ArrayBuffer(length * recordSize), 0, length * recordSize), length };
}

/** Rows `first` to `end` − 1, in the same memory. */
export function partOf({ bytes }: Page, first: number, end: number): Page {
  const at = bytes.byteOffset + first * recordSize;
  const length = end - first;
  return { ...memoryOf(bytes.buffer as ArrayBuffer, at, length * recordSize), length };
}

/** A reply, as a page or as objects. */
export type Rows = Page | readonly { readonly timestamp: bigint }[];

export function timestampOf(page: Rows, row: number): bigint {
  if (!("wide" in page)) return page[row]!.timestamp;
  return page.wide[(row * recordWords + timestampAt) / 2]!;
}

/** Removes rows in place. @param keep - Gets the position of a row, in words. */
export function filterPage(page: Page, keep: (at: number) => boolean): Page {
  let end = 0;
  for (let at = 0; at < page.words.length; at += recordWords) {
    if (!keep(at)) continue;
    if (end < at) page.words.copyWithin(end, at, at + recordWords);
    end += recordWords;
  }
  return partOf(page, 0, end / recordWords);
}

/** Copies the records of a reply. */
export function copyPage({ words }: Memory, at: number, count: number): Page {
  const page = newPage(count);
  page.words.set(words.subarray(at, at + count * recordWords));
  return page;
}
