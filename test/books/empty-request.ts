/** The body of a request without items. It is valid for all operations of books, and for the feed. */
import { type Poster, writePoster } from "../../src/protocol/books/envelope.ts";
import { cellWords } from "../../src/protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../src/protocol/books/words.ts";

export function emptyRequest(
  poster: Poster = { by: "", verified: false },
  book = "main",
): Uint8Array {
  const writer = new WordWriter().open(allocateWords(cellWords));
  for (const word of [1, 0, 0, 0]) writer.word(word);
  writer.text(book);
  writePoster(writer, poster);
  return writer.memory.bytes;
}
