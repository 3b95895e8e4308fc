/** The interface of the feed (docs/feeds.md). */
import type { BookRecord, Posted } from "../../protocol/books/values.ts";
import type { CallOptions } from "../call.ts";
import type { Account, Transfer } from "../records.ts";

interface EventOf<Type, Data> {
  type: Type;
  /** The same for every reader and every delivery. Use it to recognize a repeated event. */
  id: string;
  /** Pass it as `after` to continue behind this event. */
  cursor: string;
  /** Nanoseconds since 1970. An imported event has the time that it was given. */
  timestamp: bigint;
  data: Data;
  /** More events of the same atomic list follow. To see lists whole, commit only behind an event without it. */
  listContinues?: true;
}

export type FeedEvent =
  /** Without what changes later: its balances are zero, and `closed` is not set. */
  | EventOf<"account", Account>
  | EventOf<"transfer", Transfer>
  /** `data` is the pending transfer that has expired. */
  | EventOf<"expiry", Transfer>
  /** An entry follows the plain accounts and transfers that it has made. Only feeds that are asked to add `balances`. */
  | (EventOf<"record", BookRecord> & { book: string; balances?: Posted["balances"] });

export interface FeedOptions extends CallOptions {
  /** A cursor, or `"now"` to leave out the past. Default: the ledger's beginning. */
  readonly after?: string | undefined;
  /** Only the records of this book, for which the right to read it suffices. Its cursors fit no other feed. */
  readonly book?: string;
  /** Most events of a page, up to 8,000, which is the default. `readEvents` takes 0, to measure the lag. */
  readonly limit?: number | undefined;
}

export interface FeedPage {
  /** A page may be short although more events wait. It exceeds `limit` only to hold one atomic list whole. */
  events: FeedEvent[];
  /** Where the next page begins. */
  cursor: string;
  /** At most so many events follow, and 0 exactly if none does. Records of books count once for every 128 bytes. */
  remaining: number;
  /** The timestamp of the event that follows, if there is one. */
  nextTimestamp: bigint | undefined;
}
