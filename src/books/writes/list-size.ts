/**
 * Says what an atomic list has too much of (docs/operating/limits.md). The ledger only answers `too_large`, at the entry
 * where it noticed. The library knows the entries' own lines, accounts and bytes, but not what the ledger adds to them.
 *
 * Invariant: a bound is named only if the list does exceed it.
 */

import { itemHeadWords, roomMax, writeReplyCellsMax } from "../../protocol/books/envelope.ts";
import { cellWords, recordHeadWords } from "../../protocol/books/format.ts";
import { bookedHead, movedAccount } from "../../protocol/books/items.ts";
import type { EncodedEntry } from "./encode-entry.ts";
import type { Refusal } from "./refusals.ts";

function sizeOf({ content, lines, accounts, names }: EncodedEntry) {
  // The poster takes at least one word.
  const cells = Math.ceil((recordHeadWords + content.end - content.at + 1) / cellWords);
  return { lines, accounts, moved: names.length, cells };
}

export function listTooLarge(entries: readonly EncodedEntry[]): Refusal {
  const message = `an atomic list must fit one request, but ${excessOf(entries)}; divide it`;
  return { code: "too_large", message };
}

function excessOf(entries: readonly EncodedEntry[]): string {
  const sizes = entries.map(sizeOf);
  const replyWords =
    writeReplyCellsMax * cellWords - 1 - entries.length * (itemHeadWords + bookedHead.words);
  const bounds = [
    ["lines", roomMax, "lines"],
    ["moved", Math.floor(replyWords / movedAccount.words), "accounts in their lines"],
    ["accounts", roomMax, "accounts in their lines and guards"],
    ["cells", roomMax, `cells of ${4 * cellWords} bytes`],
  ] as const;
  for (const [field, max, what] of bounds) {
    const sum = sizes.reduce((total, size) => total + size[field], 0);
    if (sum > max) return `its entries add up to ${sum} ${what}, and ${max} fit`;
  }
  return "from this entry on it has no room for the accounts that it opens or backdates, the entries that it settles or reverses, or its guards and upTo";
}
