/**
 * Runs long queries alongside ops. Such a query leaves the *line* (the ordered execution of ops) where it began to
 * run. Only its reply is outstanding.
 *
 *   executor ─ left ─▶ waiting ─ one of a few places ─▶ slices, one per loop turn ─▶ reply
 *                                                         │ ▲
 *                                          needs accounts ▼ │
 *                                                  between two ops (execution.ts)
 *
 * Queries run round-robin, one slice at a time. Those that read from disk or wait for the line are skipped. They get
 * the line one at a time, in the order in which they asked.
 *
 * Replies are not guaranteed: a client that gets none retries. A query is therefore dropped silently when its session
 * has ended or its lane has advanced, when its client is gone, or when the view changes. A repeated request joins the query that is
 * already running.
 *
 * Invariant: nothing here changes replicated state (ledger, sessions, log).
 */

import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords, messageSizeMax, queriesRunningMax } from "../../core/limits.ts";
import { u128Equal } from "../../core/u128.ts";
import type { QueryRun } from "../../ledger/query-run.ts";
import type { Request } from "../../ledger/request.ts";
import { Progress } from "../../ledger/slice.ts";
import type { StateMachine } from "../../ledger/state-machine.ts";
import { sealHeader } from "../../wire/build.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import type { ClientSessions } from "./client-sessions.ts";

/** Memory limit for the filters of waiting queries. Further queries are dropped, and their clients retry. Bytes. */
const waitingBytesMax = 4 * 1024 * 1024;

/** A query keeps running for this many slices after its client disconnects, so the client can reconnect and retry. */
export const awaySlicesMax = 4096;

interface OpenQueriesOptions {
  readonly stateMachine: StateMachine;
  readonly sessions: ClientSessions;
  readonly replyPool: MessagePool;
  /** As in `ExecutorOptions`. */
  readonly onReply: (reply: Message) => void;
  readonly onStarved: () => void;
  /** Whether an answer would reach the client whose id these words hold. */
  readonly reaches?: (clientWords: Uint32Array, clientAt: number) => boolean;
}

interface OpenQuery {
  /** The reply's header, except for the length of its body. */
  readonly header: Uint32Array;
  readonly request: Request;
  readonly view: number;
  readonly lane: number;
}

/** A slot that runs one query at a time. Allocated on first use, then reused. */
class Place {
  readonly run: QueryRun;
  readonly words = new Uint32Array(messageSizeMax / 4);
  readonly bytes = new Uint8Array(this.words.buffer);
  query: OpenQuery | null = null;
  /** Of the answer, once it is complete; otherwise −1. Bytes. */
  bodySize = -1;
  /** There was no message for the answer. */
  starved = false;
  /** Slices since the client had a connection. */
  awaySlices = 0;
  /** The query is reading, waiting for the line, or using it. */
  busy = false;

  constructor(stateMachine: StateMachine, onFetched: (place: Place) => void) {
    this.run = stateMachine.createQueryRun(() => onFetched(this));
  }

  begin(query: OpenQuery): void {
    const { request } = query;
    assert(this.query === null, "a place runs one query at a time");
    this.query = query;
    this.bodySize = -1;
    this.starved = false;
    this.awaySlices = 0;
    request.reply = this.words;
    request.replyBytes = this.bytes;
    this.run.begin(request);
  }
}

export class OpenQueries {
  /** A query needs the line of ops: `visit` is called between two of them. */
  wantsLine = false;
  /** A reply is being delivered. It goes to its client even if this replica is not the primary. */
  answering = false;
  private readonly options: OpenQueriesOptions;
  private state: ReplicaState | null = null;
  private onLine: () => void = () => {};
  private readonly places: Place[] = [];
  /** Index of the place that got the last round-robin slice. */
  private last = 0;
  private readonly waiting: OpenQuery[] = [];
  private waitingBytes = 0;
  /** Places with a query. */
  private running = 0;
  /** Queries that wait for the line. The first may be using it. */
  private readonly visitors: Place[] = [];
  private onVisited: (() => void) | null = null;
  /** A slice has run since the last loop turn. */
  private worked = false;

  constructor(options: OpenQueriesOptions) {
    this.options = options;
  }

  /** Before the first op. @param onLine - `wantsLine` is set; perhaps no op is under way. */
  serve(state: ReplicaState, onLine: () => void): void {
    assert(this.state === null, "open queries serve one replica");
    this.state = state;
    this.onLine = onLine;
  }

  /**
   * A query has left the line.
   * @param header - That of its reply, at the start of these words.
   */
  add(header: Uint32Array, request: Request, lane = 0): void {
    if (this.waitingBytes + request.byteLength > waitingBytesMax) return;
    assert(this.state !== null, "queries leave a replica that serves");
    const { view } = this.state;
    this.waitingBytes += request.byteLength;
    this.waiting.push({ header: header.slice(0, headerWords), request, view, lane });
  }

  /** Whether the same request, sent again, is under way. */
  has(request: Message): boolean {
    if (this.running === 0 && this.waiting.length === 0) return false;
    for (const { query } of this.places) {
      if (query !== null && isOf(query, request) && this.isWanted(query)) return true;
    }
    return this.waiting.some((query) => isOf(query, request) && this.isWanted(query));
  }

  /** Once per loop turn. True when there is more to do at once. */
  flush(): boolean {
    if (this.running === 0 && this.waiting.length === 0) return false;
    this.fillPlaces();
    if (this.worked) this.worked = false;
    else this.goOn();
    // A place that has just become free must not wait for the next event.
    this.fillPlaces();
    return this.places.some(isReady);
  }

  private fillPlaces(): void {
    while (this.waiting.length > 0 && this.running < queriesRunningMax) {
      const query = this.waiting.shift()!;
      this.waitingBytes -= query.request.byteLength;
      if (!this.isWanted(query)) continue;
      let place = this.places.find((one) => one.query === null);
      if (place === undefined) {
        place = new Place(this.options.stateMachine, this.onFetched);
        this.places.push(place);
      }
      place.begin(query);
      this.running += 1;
    }
  }

  /** The next query gets a slice. */
  private goOn(): void {
    for (let count = 0; count < this.places.length; count += 1) {
      this.last = this.last + 1 >= this.places.length ? 0 : this.last + 1;
      const place = this.places[this.last]!;
      if (place.query === null || place.busy) continue;
      this.slice(place);
      return;
    }
  }

  private slice(place: Place): void {
    assert(!place.busy, "a query waits for its read");
    const { query } = place;
    if (query === null || !this.isWanted(query) || this.isForNobody(place, query)) {
      this.leave(place);
      return;
    }
    if (place.bodySize >= 0) {
      this.deliver(place, query);
      return;
    }
    const progress = place.run.step();
    if (progress === Progress.done) {
      this.finish(place);
    } else if (progress !== Progress.more) {
      place.busy = true;
      if (progress !== Progress.line) return;
      if (this.visitors.push(place) > 1) return;
      this.wantsLine = true;
      this.onLine();
    }
  }

  /** A read of this query has ended. */
  private readonly onFetched = (place: Place): void => {
    assert(place.busy, "the query was reading");
    const { onVisited } = this;
    if (onVisited !== null && this.visitors[0] === place) {
      if (!this.options.stateMachine.visit(place.run)) return;
      this.onVisited = null;
      this.endVisit(place);
      onVisited();
      return;
    }
    // Run at once, while the data that was read is still in memory.
    place.busy = false;
    this.worked = true;
    this.slice(place);
  };

  /** Between two ops. True when the line is free again; otherwise `onVisited` is called later. */
  visit(onVisited: () => void): boolean {
    assert(this.onVisited === null, "one query reads accounts at a time");
    const place = this.visitors[0];
    assert(this.wantsLine && place !== undefined, "a query has asked for the line");
    this.wantsLine = false;
    const { query } = place;
    if (query === null || !this.isWanted(query)) {
      this.leaveLine(place);
      this.leave(place);
      return true;
    }
    if (!this.options.stateMachine.visit(place.run)) {
      this.onVisited = onVisited;
      return false;
    }
    this.endVisit(place);
    return true;
  }

  private leaveLine(place: Place): void {
    assert(this.visitors.shift() === place, "the query that began the visit ends it");
    place.busy = false;
    this.wantsLine = this.visitors.length > 0;
  }

  private endVisit(place: Place): void {
    this.leaveLine(place);
    if (place.run.endsInLine) this.finish(place);
  }

  private finish(place: Place): void {
    const { query } = place;
    assert(query !== null, "a query was answered");
    place.bodySize = place.run.finish();
    this.deliver(place, query);
  }

  /** Delivers the reply. If no message is free, it retries on this query's next slice. */
  private deliver(place: Place, query: OpenQuery): void {
    const { replyPool, onReply, onStarved } = this.options;
    assert(place.bodySize >= 0, "only a finished query is answered");
    assert(place.query === query, "the answer belongs to this query");
    if (this.isWanted(query)) {
      const size = headerSize + place.bodySize;
      const reply = replyPool.get(size);
      if (reply === null) {
        // Only once: a slow reader must release its messages, which takes a while.
        if (!place.starved) onStarved();
        place.starved = true;
        return;
      }
      reply.words.set(query.header);
      reply.bytes.set(place.bytes.subarray(0, place.bodySize), headerSize);
      reply.words[frame.word.size] = size;
      sealHeader(reply.bytes, reply.words, 0);
      this.answering = true;
      onReply(reply);
      this.answering = false;
      replyPool.unref(reply);
    }
    this.leave(place);
  }

  private leave(place: Place): void {
    if (place.query !== null) this.running -= 1;
    place.query = null;
  }

  /** The client disconnected long ago. */
  private isForNobody(place: Place, { header }: OpenQuery): boolean {
    const { reaches } = this.options;
    if (reaches === undefined || reaches(header, replyHeader.word.client)) place.awaySlices = 0;
    else place.awaySlices += 1;
    return place.awaySlices > awaySlicesMax;
  }

  /** True if the client still waits for this reply, as far as this replica can tell. */
  private isWanted({ header, view, lane }: OpenQuery): boolean {
    const { state } = this;
    const { sessions } = this.options;
    if (state === null || state.status !== Status.normal || state.view !== view) return false;
    const slot = sessions.find(header, replyHeader.word.client);
    if (slot === -1) return false;
    const { readers } = sessions;
    if (readers.requests[readers.placeOf(slot, lane)]! > header[replyHeader.word.request]!)
      return false;
    if (lane !== 0) return true;
    // Every logged request gives the session a new context.
    const at = sessions.headerAt(slot) + replyHeader.word.context;
    return u128Equal(sessions.headerWordsOf, at, header, replyHeader.word.context);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.running >= 0, "a query leaves its place once");
    assert(this.running <= queriesRunningMax, "running queries are bounded");
    assert(this.waitingBytes <= waitingBytesMax, "waiting queries are bounded");
    assert(!this.wantsLine || this.visitors.length > 0, "ops pause only for a query that waits");
  }
}

function isOf({ header }: OpenQuery, request: Message): boolean {
  return u128Equal(header, replyHeader.word.requestChecksum, request.words, frame.word.checksum);
}

function isReady({ query, bodySize, busy }: Place): boolean {
  return query !== null && bodySize < 0 && !busy;
}
