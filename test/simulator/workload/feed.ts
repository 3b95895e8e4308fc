/** Reads of the feed: from any position that the ledger has, from its end, and now and then from one that it lacks. */
import type { Prng } from "../../../src/core/prng.ts";
import { encodeBookRequest, rowsMax } from "../../reference/books/wire.ts";
import { FeedStart, feedLimitMax, feedQuery, readFeed, tablesOf } from "../../reference/feed.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { anyOf } from "./mix.ts";
import type { GeneratedRequest } from "./workload.ts";

export function feedRequest(random: Prng, ledger: ReferenceLedger): GeneratedRequest {
  const { books } = ledger;
  const book = random.chance(0.7) ? "" : anyOf(random, [...books.byName.keys(), "unknown"]);
  const tables = tablesOf(ledger, books, books.moment, book) ?? [[], [], [], []];
  // From the beginning, from anywhere, or close to the end.
  const behind = anyOf(random, [Number.POSITIVE_INFINITY, 2000, 100, 5]);
  const place = tables.map(
    (rows) =>
      rows[
        rows.length - 1 - (behind > 2000 ? behind : random.below(Math.min(behind, rows.length + 1)))
      ],
  );
  const limit = anyOf(random, [0, 1, 7, 100, 100, 500, feedLimitMax + random.below(2)]);
  const content = feedQuery(place, limit);
  if (random.chance(0.05)) content[random.below(9)]! += 1;
  const kind = random.chance(0.1) ? FeedStart.atEnd : FeedStart.atPosition;
  const rows = random.chance(0.2) ? random.range(1, 30) : rowsMax;
  const request = { rows, chartVersion: 0, today: 0, book, poster: "", items: [{ kind, content }] };
  return { operation: readFeed, body: encodeBookRequest(request) };
}
