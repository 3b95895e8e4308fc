/** Requests without items. They change no book, so their errors have the outcome "none". */
import type { SendRequest } from "../client/raw-requests.ts";
import { checkReply, readerOf } from "../protocol/books/content.ts";
import {
  envelopeHeadWordsMax,
  noPoster,
  type Poster,
  posterCells,
  writeEnvelopeHead,
} from "../protocol/books/envelope.ts";
import { bookLimits, cellWords, posterVerified } from "../protocol/books/format.ts";
import { allocateWords, textAt, WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import { withOutcome } from "./lane.ts";

function sendEmpty(
  send: SendRequest,
  operation: number,
  book: string,
  poster: Poster,
): Promise<Uint32Array> {
  const head = new WordWriter().open(allocateWords(envelopeHeadWordsMax + cellWords));
  writeEnvelopeHead(head, { rows: posterCells, items: 0, book, poster });
  const cells = Math.ceil(head.at / cellWords);
  return send({
    operation,
    events: cells,
    results: posterCells,
    // A server puts the caller's name only into the reply to a read that is alone.
    sections:
      operation === Operation.readBook ? undefined : [{ operation, cells, rows: posterCells }],
    write: ({ words }, at) => words.set(head.memory.words.subarray(0, cells * cellWords), at),
    read: ({ words }, at, count) => words.slice(at, at + count * cellWords),
  }).catch((error: unknown) => {
    throw withOutcome(error, "none");
  });
}

/** The name under which the server has verified this client (server/access/book-rules.ts), or null. */
export async function askVerifiedName(send: SendRequest, book: string): Promise<string | null> {
  const words = await sendEmpty(send, Operation.readBook, book, noPoster);
  const memory = { words, bytes: new Uint8Array(words.buffer) };
  const reader = readerOf({ memory, at: 0, end: words.length });
  reader.word(0);
  const at = reader.text(bookLimits.posterBytes, posterVerified);
  checkReply(reader.sound, "none");
  return (words[at]! & posterVerified) === 0 ? null : textAt(memory, at);
}

/** Adds an op of this session to the log. */
export async function postNothing(send: SendRequest, book: string, poster: Poster): Promise<void> {
  await sendEmpty(send, Operation.postEntries, book, poster);
}
