/** Requests without items. They change no book, so their errors have the outcome "none". */
import type { SendRequest } from "../../client/raw-requests.ts";
import { checkReply, readerOf } from "../../protocol/books/content.ts";
import { noPoster, type Poster, posterCells } from "../../protocol/books/envelope.ts";
import { bookLimits, posterVerified } from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Operation } from "../../protocol/operations.ts";
import type { RequestHead } from "./item.ts";
import { withOutcome } from "./outcome.ts";
import { ItemSection, type Reply, requestOf } from "./sections.ts";

function sendEmpty(send: SendRequest, operation: number, head: RequestHead): Promise<Reply> {
  const section = new ItemSection(operation, [], head, posterCells);
  // A server puts the caller's name only into the reply to a read that is alone.
  const travelsAlone = operation === Operation.readBook;
  return send(requestOf(send, [section], travelsAlone)).catch((error: unknown) => {
    throw withOutcome(error, "none");
  });
}

/** The name under which the server has verified this client (server/access/book-rules.ts), or null. */
export async function askVerifiedName(send: SendRequest, book: string): Promise<string | null> {
  const memory = await sendEmpty(send, Operation.readBook, { book, poster: noPoster });
  const { words } = memory;
  const reader = readerOf({ memory, at: 0, end: words.length });
  reader.word(0);
  const at = reader.text(bookLimits.posterBytes, posterVerified);
  checkReply(reader.sound, "none");
  return (words[at]! & posterVerified) === 0 ? null : textAt(memory, at);
}

/** Adds an op of this session to the log. */
export async function postNothing(send: SendRequest, book: string, poster: Poster): Promise<void> {
  await sendEmpty(send, Operation.postEntries, { book, poster });
}
