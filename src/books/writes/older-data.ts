/**
 * Release 0.2.0 ignored `toJSON` in an entry's `data`, and stored the object's own fields. The retry of such an entry
 * must still find it.
 *
 * Invariant: the own fields are sent only if the ledger has them already, because `toJSON` may hide them on purpose.
 */
import type { Content } from "../../protocol/books/content.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { textAt, textWords } from "../../protocol/books/words.ts";
import { canonicalJson } from "../input.ts";
import { findEntry } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { contentOf } from "../transport/item.ts";

function jsonOf(data: unknown, callsToJson: boolean): string | null {
  try {
    return canonicalJson("data", data, bookLimits.dataBytes, callsToJson);
  } catch (error) {
    if (error instanceof Refused) return null;
    throw error;
  }
}

/** For an entry whose key has other content: the content as 0.2.0 wrote it, if the stored one has that data. */
export async function withOlderData(
  channel: ReadChannel,
  key: string,
  { memory, at, end }: Content,
  data: unknown,
): Promise<Content | null> {
  const view = new EntryView();
  view.open(memory, at, end);
  const sent = textAt(memory, view.dataAt);
  const older = jsonOf(data, false);
  // The caller may have changed the object since the call.
  if (older === null || older === sent || jsonOf(data, true) !== sent) return null;
  if (jsonOf((await findEntry(channel, key))?.data, false) !== older) return null;
  const restAt = view.dataAt + textWords(memory.words, view.dataAt);
  return contentOf(bookLimits.entryBytes, (writer) => {
    writer.copy(memory.words, at, view.dataAt - at);
    writer.text(older);
    writer.copy(memory.words, restAt, end - restAt);
  });
}
