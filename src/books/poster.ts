/** Asks the server under which name it has verified this client (server/access/book-rules.ts). */

import type { SendRequest } from "../client/raw-requests.ts";
import { checkReply, readerOf } from "../protocol/books/content.ts";
import { posterCells, writeEnvelopeHead } from "../protocol/books/envelope.ts";
import { bookLimits, cellWords, posterVerified } from "../protocol/books/format.ts";
import { textAt, WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import { withOutcome } from "./lane.ts";

/** Null if it has verified none. */
export async function askVerifiedName(send: SendRequest, book: string): Promise<string | null> {
  try {
    const words = await send({
      operation: Operation.readBook,
      events: 1,
      results: posterCells,
      write: (memory, at) => {
        const writer = new WordWriter().open(memory, at);
        writeEnvelopeHead(writer, { rows: posterCells, items: 0, book });
        writer.zeros(at + cellWords - writer.at);
      },
      read: (memory, at, count) => memory.words.slice(at, at + count * cellWords),
    });
    const memory = { words, bytes: new Uint8Array(words.buffer) };
    const reader = readerOf({ memory, at: 0, end: words.length });
    reader.word(0);
    const at = reader.text(bookLimits.posterBytes, posterVerified);
    checkReply(reader.sound);
    return (words[at]! & posterVerified) === 0 ? null : textAt(memory, at);
  } catch (error) {
    throw withOutcome(error, "none");
  }
}
