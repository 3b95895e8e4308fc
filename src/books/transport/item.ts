/** An *item* is one thing that the library asks of a book: an entry, a change or a read. The ledger gives each a result. */
import type { LastReply } from "../../client/raw-requests.ts";
import type { Content } from "../../protocol/books/content.ts";
import { type EnvelopeHead, envelopeHeadWordsMax, roomMax } from "../../protocol/books/envelope.ts";
import { cellWords } from "../../protocol/books/format.ts";
import { allocateWords, type Words, WordWriter } from "../../protocol/books/words.ts";
import type { KnownChart } from "../charts/known-chart.ts";

export interface Result extends Content {
  readonly status: number;
  /** Undefined if the sender is no real client. */
  readonly reply: LastReply | undefined;
  /** For an item with `parts`. The other fields are then those of the first. */
  readonly parts?: readonly Result[];
}

export interface Item {
  readonly operation: number;
  readonly kind: number;
  /** Precedes the content. */
  readonly padding?: Uint32Array | undefined;
  readonly content: Content;
  /** The rows that it will probably add, which fill a request, and those that it may need. */
  readonly rows: number;
  readonly rowsMax: number;
  /** It depends on today's date, and so on the chart's zone. */
  readonly dated: boolean;
  /** It needs the right `force`. */
  readonly forces?: boolean;
  /** Of an entry: the chart in which its content finds its currencies. */
  chart?: KnownChart;
  /** Of the reply that showed the version which it expects. */
  readonly epoch?: number | undefined;
  /** Of a read whose caller learns nothing but the balances at and below this name. */
  readonly balanceOf?: string | undefined;
  /** The entries of a list, which are sent in its place. The ledger executes all or none of them. */
  readonly parts?: readonly Item[];
}

/** The start of a request, apart from what the lane counts itself. */
export type RequestHead = Omit<EnvelopeHead, "rows" | "items">;

/** What a request has for its items and their heads. */
export const itemWordsMax = roomMax * cellWords - envelopeHeadWordsMax;

/** It is a class, because it lives until the reply: see ../writes/entry-item.ts. */
class Span implements Content {
  constructor(
    readonly memory: Words,
    readonly at: number,
    readonly end: number,
  ) {}
}

/** Contents share their memory, because an array for each would cost more than the rest of a call. */
const slabWords = 2 ** 14;
const slab = new WordWriter();

/**
 * Null if the content has more than `bytesMax`.
 * @param write - May be called again with more room. It runs no code of the application.
 */
export function contentOf(bytesMax: number, write: (writer: WordWriter) => void): Content | null {
  for (let attempt = 0; attempt < 3; attempt += 1) {
    if (attempt > 0) slab.open(allocateWords(attempt === 1 ? slabWords : bytesMax / 4));
    const { memory, at } = slab;
    write(slab);
    if (!slab.full) return 4 * (slab.at - at) > bytesMax ? null : new Span(memory, at, slab.at);
  }
  return null;
}
