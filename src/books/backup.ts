/** `books.backup()`: the backup of the embedded ledger below the book, with its result as plain data. */
import { momentText } from "../protocol/books/texts.ts";
import type { Books } from "./types.ts";

type Arguments = Parameters<Books["backup"]>;

/** What an embedded ledger has, and a client lacks. */
interface Embedded {
  backup?(...given: Arguments): Promise<{ timestamp: bigint; writtenBytes: number }>;
}

export async function backUp(ledger: Embedded, ...given: Arguments): ReturnType<Books["backup"]> {
  if (ledger.backup === undefined) {
    throw new Error(
      "books on a server cannot be backed up through a client; run 'pacioli backup --addresses=ADDRESSES DIR'",
    );
  }
  const { timestamp, writtenBytes } = await ledger.backup(...given);
  return { timestamp: momentText(timestamp), writtenBytes };
}
