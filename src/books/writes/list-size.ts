/**
 * Says what an atomic list has too much of (docs/operating/limits.md). The ledger only answers `too_large`, at the entry
 * where it noticed. The library knows the entries' own lines, accounts and bytes, but not what the ledger adds to them.
 *
 * Invariant: a bound is named only if the list does exceed it.
 *
 * The exact rules follow. A *target* is the entry that is settled or reversed. An account is *backdated* if the entry
 * posts to it with a date before that of its latest posting.
 *
 * An entry's *size* is 44 bytes, plus its key, memo, data and target's key. Each text is rounded up to 4 bytes. Each
 * named account adds 8 bytes and its name, each line 20, each guard 48, and each tag 4 and its text. Memos of lines,
 * `upTo`, `force`, `action` or `side` add their texts, and up to 48 for each line, 8 for each forced account, 4 for
 * each guard and 64 in all. *Booked lines* take 8 bytes, plus those of their lines and accounts, including the target's
 * accounts.
 *
 * - Lines include those that the ledger works out. An entry that ends a hold adds the hold's lines, and a part adds
 *   them twice.
 * - Named accounts include those in the lines of a target.
 * - New rows are the accounts that open, and the shared branches that get their first account in a currency. With four
 *   depths in `shared`, an account in new branches takes five rows, so one entry can open 1,638 of those.
 * - The reply also has the accounts that an entry releases. An entry with a target or `upTo` adds its booked lines.
 * - Storage is each entry's size, its poster's name and 68 bytes, rounded up to cells. An entry with a target adds its
 *   booked lines, 16 bytes for each line of the target, and 4 for a part. An account that opens takes 2 cells, or 4 if
 *   its name has over 48 bytes, or 6 over 176. A backdated account takes 6.
 * - Reads count for all entries but the last. A branch in a guard or `upTo` takes one, and one for each of its accounts
 *   unless it is shared. A target takes its cells and accounts, and the cells of its last reversal or part. An unopened
 *   account takes the cells of its settings. After a freeze of a branch, each open account takes the parts of its name,
 *   once.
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
