/** `books.backup()`: the backup of the embedded ledger below the book, with its result as plain data. */
import { isObject } from "../protocol/books/chart.ts";
import { momentText } from "../protocol/books/texts.ts";
import { checkOptions } from "./input.ts";
import type { CallLimits } from "./transport/call-limits.ts";
import type { Books } from "./types.ts";

type Arguments = Parameters<Books["backup"]>;

/** What an embedded ledger has, and a client lacks. */
interface Embedded {
  backup?(
    path: Arguments[0],
    options: Arguments[1],
    stop: AbortSignal,
  ): Promise<{ timestamp: bigint; writtenBytes: number }>;
}

export async function backUp(
  ledger: Embedded,
  limits: CallLimits,
  ...[path, options]: Arguments
): ReturnType<Books["backup"]> {
  if (ledger.backup === undefined) {
    throw new Error(
      "books on a server cannot be backed up through a client; run 'pacioli backup --addresses=ADDRESSES DIR'",
    );
  }
  if (isObject(options)) checkOptions("the options", options, ["keep"]);
  const stop = new AbortController();
  try {
    const { timestamp, writtenBytes } = await limits.race(
      ledger.backup(
        path,
        isObject(options) ? { keep: options.keep ?? undefined } : options,
        stop.signal,
      ),
    );
    return { timestamp: momentText(timestamp), writtenBytes };
  } finally {
    stop.abort();
  }
}
