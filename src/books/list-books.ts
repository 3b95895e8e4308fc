/** The books of a ledger, for the commands that handle all of them. */

import type { SendRequest } from "../client/raw-requests.ts";
import { checkReply } from "../protocol/books/content.ts";
import { bookLimits, ItemKind } from "../protocol/books/format.ts";
import { textAt } from "../protocol/books/words.ts";
import { Channel } from "./channel.ts";

/** `names` are in the order of creation. `latest` is the time of the newest record of any book, or 0. */
export async function listBooks(send: SendRequest): Promise<{ names: string[]; latest: bigint }> {
  const page = await new Channel(send, "", "").read({
    kind: ItemKind.listBooks,
    limit: bookLimits.books,
  });
  const reader = page.items();
  const names = Array.from({ length: page.count }, () =>
    textAt(reader.memory, reader.text(bookLimits.bookNameBytes)),
  );
  checkReply(reader.sound);
  return { names, latest: page.next.knownAt };
}
