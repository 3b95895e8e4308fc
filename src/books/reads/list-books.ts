/** The books of a ledger. */

import type { SendRequest } from "../../client/raw-requests.ts";
import { levelLatest } from "../../core/format-level.ts";
import { bookLimits, ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Channel, itemsOf } from "../transport/channel.ts";

/** The books that the caller may read. */
export async function listOwnBooks(send: SendRequest): Promise<string[]> {
  return (await listBooks(send, QueryFlag.exact)).names;
}

/**
 * Needs the right to read all books. `names` are in the order of creation. `latest` is the time of the newest record of
 * any book, or 0.
 */
export async function listBooks(
  send: SendRequest,
  flags = 0,
): Promise<{ names: string[]; latest: bigint }> {
  const query = { kind: ItemKind.listBooks, flags, limit: levelLatest.booksMax };
  const page = await new Channel(send, "", "").read(query);
  const names = itemsOf(page, (reader) =>
    textAt(reader.memory, reader.text(bookLimits.bookNameBytes)),
  );
  return { names, latest: page.next.knownAt };
}
