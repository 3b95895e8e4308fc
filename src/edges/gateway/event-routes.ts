/**
 * The feed as server-sent events. An event's SSE id is its cursor, so a reader continues on any gateway.
 *
 * Invariants:
 * - A stream holds one page, and reads the next only when that has left. The cluster checks the rights for each page.
 * - An error before the first page has its own status. A later one is the event `problem`.
 * - An outage does not end a stream, because an `EventSource` gives up for good if its next attempt gets a 503.
 */
import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { readWithBalances } from "../../books/reads/event-balances.ts";
import { bookEventOf } from "../../books/reads/events.ts";
import { onAbort } from "../../client/abort.ts";
import { parseCursor } from "../../client/feed/cursor.ts";
import { followPages, type ReadEvents } from "../../client/feed/events.ts";
import type { FeedEvent, FeedPage } from "../../client/feed/types.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";
import { book } from "./book-routes.ts";
import { jsonOf } from "./plain-routes.ts";
import { malformed, problemOf, unavailable } from "./problem.ts";
import { type Call, type Route, route } from "./route.ts";
import { flag, optional, text } from "./schemas.ts";
import { beginStream, written } from "./streams.ts";

const streamType = "text/event-stream";
/** The second keeps nginx from collecting the events. */
const headers = { "content-type": streamType, "x-accel-buffering": "no" };
const pageEvents = 500;
/** Text is written in pieces of about this length, because JSON can be twenty times as long as a record. */
const pieceLength = 65_536;
/** Proxies close a silent connection. */
const heartbeatMs = 15_000;
const retryMs = 1000;

type StreamCall = Call<unknown, { after?: string; balances?: boolean }, unknown>;

class EventStream {
  private response: ServerResponse | undefined;
  private after: string | undefined;
  private writtenAtMs = 0;
  private readonly ending = new AbortController();

  constructor(
    private readonly call: StreamCall,
    private readonly book?: string,
  ) {
    // A reader that reconnects repeats its first URL, so the header is newer.
    this.after = call.reply.request.headers["last-event-id"]?.toString() || call.query.after;
    try {
      if (this.after !== undefined && this.after !== "now") parseCursor(this.after, book ?? "");
    } catch {
      throw malformed('after and Last-Event-ID must be "now" or a cursor of this feed');
    }
  }

  async run(): Promise<void> {
    const { stopping, reply, visit } = this.call;
    const { signal } = this.ending;
    if (stopping.aborted) throw unavailable;
    const end = (): void => {
      this.ending.abort();
      // A reader that lags must not hold up the stop. It drops an incomplete event.
      if (reply.raw.writableLength > 0) reply.raw.req.socket.destroy();
    };
    visit.signal.addEventListener("abort", () => this.ending.abort());
    const stopListening = onAbort(stopping, end);
    try {
      while (await this.follow()) await sleep(retryMs, undefined, { signal }).catch(() => {});
    } finally {
      stopListening();
    }
    if (this.response === undefined) throw unavailable;
    this.response.end();
  }

  /** Returns whether to try again. */
  private async follow(): Promise<boolean> {
    const { book, after, call, ending } = this;
    const read: ReadEvents = (options) =>
      call.caller.withClient((client) =>
        (call.query.balances ? readWithBalances(client) : client.readEvents)(options),
      );
    try {
      for await (const page of followPages(read, {
        ...(book !== undefined && { book }),
        after,
        limit: pageEvents,
        signal: ending.signal,
      }))
        await this.send(page);
      return false;
    } catch (error) {
      const problem = problemOf(error, false);
      if (problem === null || this.response === undefined) throw error;
      await this.write(`event: problem\ndata: ${JSON.stringify(problem)}\n\n`);
      return problem.status === 503;
    }
  }

  private async send({ events, cursor }: FeedPage): Promise<void> {
    const isFirst = this.response === undefined;
    // Only now, so that a stranger takes no place.
    if (isFirst) this.call.visit.placeForStream();
    this.response ??= beginStream(this.call.reply, headers);
    const beginsNow = this.after === "now";
    this.after = cursor;
    let piece = isFirst ? `retry: ${retryMs}\n` : "";
    // A reader that began "now" needs a place to come back to, and some keep an id only if it comes with data.
    if (events.length === 0 && beginsNow)
      piece += `event: position\nid: ${cursor}\ndata: ${JSON.stringify({ type: "position", cursor })}\n\n`;
    else if (
      events.length === 0 &&
      (isFirst || performance.now() - this.writtenAtMs >= heartbeatMs)
    )
      piece += `id: ${cursor}\n\n`;
    for (const event of events) {
      piece += `id: ${event.cursor}\ndata: ${JSON.stringify(this.shown(event))}\n\n`;
      if (piece.length < pieceLength) continue;
      await this.write(piece);
      piece = "";
    }
    if (piece !== "") await this.write(piece);
  }

  private shown(event: FeedEvent): object {
    if (event.type === "record" && this.book !== undefined) return bookEventOf(event);
    const data = event.type === "record" ? event.data : jsonOf(event.data);
    return { ...event, timestamp: formatTimestamp(event.timestamp), data };
  }

  private async write(piece: string): Promise<void> {
    if (this.ending.signal.aborted || !(await written(this.response!, piece))) this.ending.abort();
    this.writtenAtMs = performance.now();
  }
}

const common = {
  method: "GET",
  streams: streamType,
  description:
    "Server-sent events without an end. Each is JSON with type, id, cursor, timestamp and data. " +
    "`listContinues` says that more events of the same atomic list follow. " +
    "A stream from `now` begins with the event `position`, which has its cursor. " +
    "The event `problem` reports an error, and ends the stream unless its status is 503.",
  query: {
    after: optional(
      text(
        'A cursor, or "now". Default: the beginning. The header Last-Event-ID overrides it.',
        "now",
      ),
    ),
    balances: optional(
      flag("Gives each entry the `balances` that it left, as its PUT answered them."),
    ),
  },
} as const;

export const eventRoutes: readonly Route[] = [
  route(
    {
      ...common,
      id: "followBook",
      path: "/v1/books/{book}/events",
      tag: "Books",
      summary: "Follow the records of a book",
      params: { book },
    },
    (call) => new EventStream(call, call.params.book).run(),
  ),
  route(
    {
      ...common,
      id: "followLedger",
      path: "/v1/events",
      tag: "Plain records",
      summary: "Follow all accounts, transfers, expiries and records",
    },
    (call) => new EventStream(call).run(),
  ),
];
