/**
 * Lists, whose entries were booked all or none, in a file of books. Their lines follow each other, and each has the
 * field `list`.
 */
import { isObject } from "../../../protocol/books/chart.ts";
import { bookLimits } from "../../../protocol/books/format.ts";
import type { ListPlace } from "../../../protocol/books/values.ts";

interface Line {
  readonly book: string;
  readonly type: string;
  readonly list?: ListPlace;
}

export const listContinues = ({ list }: Line): boolean =>
  list !== undefined && list.position < list.size - 1;

/** Whether the untrusted line continues the list of the line before it, or else is in no list or begins one. */
export function keepsListsWhole(before: Line | undefined, { book, type, list }: Line): boolean {
  const open = before !== undefined && listContinues(before) ? before.list : undefined;
  if (list === undefined) return open === undefined;
  if (!isObject(list) || type !== "entry") return false;
  const { position, size } = list;
  if (open !== undefined)
    return book === before?.book && size === open.size && position === open.position + 1;
  return position === 0 && Number.isInteger(size) && size > 1 && size <= bookLimits.listEntries;
}
